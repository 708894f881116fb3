package amqp10_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

// A lenient is a login source whose server allows everything while it works.
type lenient struct{ broken atomic.Bool }

func (*lenient) Question(c auth.Credentials) []string { return []string{c.User} }

func (*lenient) Authenticate(_ context.Context, c auth.Credentials) (auth.Claims, error) {
	return auth.Claims{User: c.User, Delegated: true}, nil
}

func (*lenient) Questions(c auth.Check) ([][]string, bool) { return [][]string{{c.Name}}, true }

func (l *lenient) Authorize(context.Context, []string) error {
	if l.broken.Load() {
		return errors.New("broken")
	}
	return nil
}

func TestSharedSubscriptionReportsThatItCannotEnd(t *testing.T) {
	c, server := defaults(), new(lenient)
	c.Auth.Sources = []config.LoginSource{{Name: "web"}}
	b := start(t, c)
	b.hub.Authority().SetLoginSources([]*auth.LoginSource{auth.NewLoginSource(c.Auth.Sources[0], server, new(auth.SourceCounts))})
	p := b.dial()
	p.sasl()
	p.send(0, &frame.SASLInit{Mechanism: "PLAIN", InitialResponse: []byte("\x00ann\x00any")})
	expect[*frame.SASLOutcome](p)
	p.enter()
	for _, broken := range []bool{true, false} {
		p.attachTo("s", 0, &frame.Source{Address: "/topic/a", ExpiryPolicy: frame.ExpireNever, Capabilities: []string{"shared"}}, false, nil)
		server.broken.Store(broken)
		b.hub.Authority().DropCache()
		p.send(0, &frame.Detach{Closed: true})
		e := expect[*frame.Detach](p).Error
		if told, stays := e != nil && strings.Contains(e.Description, "try again"), len(b.queues("amqp-shared/")) > 0; told != broken || stays != broken {
			t.Errorf("broken: %t; the queue stays: %t; the error is %v", broken, stays, e)
		}
		server.broken.Store(false)
		b.hub.Authority().DropCache()
	}
}
