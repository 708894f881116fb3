package mqtt_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mqtt"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
)

// pausingLog blocks the goroutine that logs a text until proceed is closed.
type pausingLog struct {
	slog.Handler
	text    string
	proceed chan struct{}
}

func (l pausingLog) Enabled(context.Context, slog.Level) bool { return true }

func (l pausingLog) Handle(_ context.Context, r slog.Record) error {
	if strings.Contains(r.Message, l.text) {
		<-l.proceed
	}
	return nil
}

// TestUserDeletedDuringConnect: the connection ends although the deletion came between the login and CONNACK.
func TestUserDeletedDuringConnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		if err := b.endpoint.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		log := pausingLog{slog.DiscardHandler, "cannot store will", make(chan struct{})}
		b.endpoint = mqtt.New(endpoint.Options{Hub: b.hub, Logger: slog.New(log)})
		b.user("ann", object.UserLimits{})
		p := b.pipe("a")
		defer p.Close() //nolint:errcheck // done with it
		p.send(&packet.Connect{Version: packet.V311, ClientID: "a", Username: []byte("ann"), Password: []byte("ann"), Will: &packet.Will{Topic: "forbidden"}})
		synctest.Wait()
		b.remove(object.KindUser, "ann")
		time.Sleep(2 * time.Second)
		close(log.proceed)
		p.expect("connack 00")
		p.expect("closed")
	})
}

func TestDeletedVirtualHostIsNoTakeover(t *testing.T) {
	b := newBroker(t)
	host := objecttest.New(t, object.KindVirtualHost, "", "v", object.VirtualHostSpec{})
	b.apply(host)
	p := b.dial("c")
	p.version = packet.V5
	p.send(&packet.Connect{Version: packet.V5, ClientID: "c", CleanStart: true, Username: []byte("v:guest"), Password: []byte("guest")})
	p.next()
	b.remove(object.KindVirtualHost, "v")
	if got := p.next(); !strings.HasPrefix(got, "disconnect 87") {
		t.Errorf("got %s, want disconnect 87", got)
	}
}
