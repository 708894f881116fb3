// Package webhook is the target of a link at a web service. It sends one request at a time, which keeps the order of the messages.
// Package link calls it, and tries refused messages again.
//
// A URL's path and query may have a token, and a server may echo a request. So errors have only the scheme and the host of a URL, and
// never bytes of a response.
package webhook

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/template"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
)

const defaultTimeout = 30 * time.Second

// A service is an end.End. Its only open target owns the fields that change.
type service struct {
	end.Options
	settings  *template.Webhook
	transport *http.Transport
	timeout   time.Duration

	next   int     // index of the URL that answered last
	failed attempt // the last request, if it may be tried again
}

// New returns the end at a web service.
func New(o end.Options) (end.End, error) {
	settings, err := template.ParseWebhook(o.End, template.Parse)
	if err != nil {
		return nil, err
	}
	return newService(o, settings), nil
}

func newService(o end.Options, settings *template.Webhook) *service {
	timeout := cmp.Or(time.Duration(o.End.HTTP.TimeoutSeconds)*time.Second, defaultTimeout)
	return &service{Options: o, settings: settings, transport: newTransport(o.Dialer), timeout: timeout}
}

func (s *service) OpenSource(context.Context, *end.Inbox) (end.Source, error) {
	return nil, errors.New("a web service can only be a target")
}

// OpenTarget does not connect: the first request does.
func (s *service) OpenTarget(_ context.Context, outcomes *end.Outcomes) (end.Target, error) {
	return &target{service: s, outcomes: outcomes, now: time.Now}, nil
}

// Close is also the Close of the target.
func (s *service) Close() { s.transport.CloseIdleConnections() }

// sendTimeout is how long one Send goes on with requests. The engine settles the messages only when it has returned.
const sendTimeout = 100 * time.Millisecond

// A target is an end.Target.
type target struct {
	*service
	outcomes *end.Outcomes
	now      func() time.Time
	answered uint64    // the number of the last message that has its answer
	until    time.Time // the current Send begins no request later
}

// Send has answered all messages when it returns nil. Those behind a refused one are skipped, and so are those left after sendTimeout.
func (t *target) Send(ctx context.Context, messages []*message.Message) error {
	last := t.answered + uint64(len(messages))
	t.until = t.now().Add(sendTimeout)
	t.sendAll(ctx, messages, max(t.End.HTTP.BatchSize, 1))
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	t.answer(int(last-t.answered), end.ErrSkipped)
	return nil
}

// sendAll sends messages in requests of at most batchSize, until one is refused. It reports whether all were confirmed.
func (t *target) sendAll(ctx context.Context, messages []*message.Message, batchSize int) bool {
	for len(messages) > 0 {
		r, err := t.gather(messages[:min(len(messages), batchSize)])
		if err != nil {
			t.answer(1, end.Final(err))
			return false
		}
		refusal := t.deliver(ctx, r)
		switch {
		case refusal == nil:
			t.answer(len(r.messages), nil)
		case ctx.Err() != nil: // the link stops, which is no attempt
			return false
		case !refusal.Final || len(r.messages) == 1:
			t.answer(len(r.messages), refusal)
			return false
		case !t.sendAll(ctx, r.messages, 1): // one bad message must not take the others with it
			return false
		}
		if messages = messages[len(r.messages):]; len(messages) > 0 && t.now().After(t.until) {
			return false
		}
	}
	return true
}

// answer records one outcome for the next messages.
func (t *target) answer(messages int, refusal error) {
	t.outcomes.AnswerRange(t.answered+1, t.answered+uint64(messages), refusal)
	t.answered += uint64(messages)
}
