// Package rules has clients that send messages through two rules in a row, and a ledger of what must come out. The soak test and the
// cluster test run them under faults.
//
// The first rule republishes the messages that ask for it, and its error action takes those that are not JSON. The second writes what the
// first has republished to a queue. The clients also change the rules, which then start again.
package rules

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/test/kit/churn/request"
)

const (
	results  = "rule-results"
	maxBurst = 20
	pause    = 100 * time.Millisecond
	// drainTimeout is how long the rules of a healthy broker may take for their messages.
	drainTimeout = 20 * time.Second
)

// Queues are the queues that the rules use.
var Queues = []string{results, object.RuleQueuePrefix + "first", object.RuleQueuePrefix + "second"}

// Counts are the operations of a ledger, by their names.
type Counts map[string]int

// Check returns an error unless messages have come out by both ways.
func (n Counts) Check() error {
	if n["results"] == 0 || n["errors"] == 0 {
		return fmt.Errorf("the rules have done too little: %v", n)
	}
	return nil
}

// A Ledger knows the messages of all clients. It is safe for concurrent use.
type Ledger struct {
	user    string
	onFault func(text string)

	mu       sync.Mutex // guards the rest
	sent     int
	possible map[string]bool // the outputs of the messages that were sent; true when one has come
	owed     map[string]bool // those of confirmed messages that have not come
	counts   Counts
}

// NewLedger returns a ledger whose rules and clients act as a user.
func NewLedger(user string, onFault func(text string)) *Ledger {
	return &Ledger{user: user, onFault: onFault, possible: make(map[string]bool), owed: make(map[string]bool), counts: Counts{}}
}

// Declare stores the rules, and returns when both run.
func (l *Ledger) Declare(ctx context.Context, c *admin.Client) error {
	if err := l.store(ctx, c, ""); err != nil {
		return err
	}
	return await(ctx, func() error {
		all, err := c.Rules(ctx, admin.Query{})
		if err == nil && slices.ContainsFunc(all, func(r admin.Rule) bool { return r.State != admin.RuleRunning }) {
			return notYet{fmt.Errorf("the rules do not run: %+v", all)}
		}
		return err
	})
}

func (l *Ledger) store(ctx context.Context, c *admin.Client, description string) error {
	first := object.RuleSpec{
		User: l.user, Description: description, SQL: `SELECT payload.n AS n, username FROM "ruled/in" WHERE payload.wanted = true`,
		Actions:     []object.RuleAction{{Republish: &object.RuleRepublish{Topic: "ruled/by/${username}"}}},
		ErrorAction: &object.RuleAction{Queue: &object.RuleEnqueue{Name: results, Payload: "error ${payload}"}},
	}
	second := object.RuleSpec{
		User: l.user, Description: description, Grammar: object.GrammarPayload, SQL: `SELECT n FROM 'ruled/by/+'`,
		Actions: []object.RuleAction{{Queue: &object.RuleEnqueue{Name: results, Payload: "result ${n * 2} of ${topic(3)}"}}},
	}
	var changes []object.Change
	add := func(kind object.Kind, name string, spec any) {
		o, _ := object.New(kind, "/", name, spec) // the specs are plain data
		changes = append(changes, object.Change{Object: o})
	}
	add(object.KindQueue, results, object.QueueSpec{Durable: true})
	add(object.KindRule, "first", first)
	add(object.KindRule, "second", second)
	response, err := c.Apply(ctx, admin.ApplyRequest{Changes: changes})
	for _, r := range response.Results {
		if r.Reason != "" {
			err = fmt.Errorf("store %s: %s", r.Key, r.Message)
		}
	}
	return err
}

// next returns the payload of a new message, and what the rules make of it; empty for nothing.
func (l *Ledger) next(random *rand.Rand) (payload, output string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sent++
	switch random.IntN(5) {
	case 0:
		return fmt.Sprintf(`{"n": %d, "wanted": false}`, l.sent), ""
	case 1:
		payload = fmt.Sprintf("<%d>", l.sent)
		output = "error " + payload
	default:
		payload, output = fmt.Sprintf(`{"n": %d, "wanted": true}`, l.sent), fmt.Sprintf("result %d of %s", 2*l.sent, l.user)
	}
	l.possible[output] = false
	return payload, output
}

func (l *Ledger) confirmed(output string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if output != "" && !l.possible[output] {
		l.owed[output] = true
	}
}

func (l *Ledger) arrived(output string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	way, _, _ := strings.Cut(output, " ")
	switch hasCome, isPossible := l.possible[output]; {
	case !isPossible:
		l.onFault(fmt.Sprintf("the rules have made %q, which no message asks for", output))
	case hasCome:
		l.counts["repetitions"]++
	default:
		l.counts[way+"s"]++
		l.possible[output] = true
		delete(l.owed, output)
	}
}

// AddTo adds the ledger's counts to others.
func (l *Ledger) AddTo(sum Counts) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, n := range l.counts {
		sum[name] += n
	}
}

// Run is one client. It publishes and takes outputs until stop is closed, or a request fails.
func (l *Ledger) Run(ctx context.Context, ch *request.Channel, c *admin.Client, random *rand.Rand, stop <-chan struct{}) error {
	for err := ch.Confirm(false); ; {
		if err == nil {
			err = l.publish(ctx, ch, random)
		}
		if err == nil {
			err = l.take(ch, 2*maxBurst)
		}
		if err == nil && random.IntN(50) == 0 {
			err = l.store(ctx, c, strconv.Itoa(random.Int()))
		}
		if err != nil {
			return err
		}
		select {
		case <-stop:
			return nil
		case <-time.After(pause):
		}
	}
}

func (l *Ledger) publish(ctx context.Context, ch *request.Channel, random *rand.Rand) error {
	outputs := make([]string, random.IntN(maxBurst))
	confirmations := make([]request.Confirmation, len(outputs))
	for i := range outputs {
		var payload string
		var err error
		payload, outputs[i] = l.next(random)
		if confirmations[i], err = ch.Publish("amq.topic", "ruled.in", amqp.Publishing{DeliveryMode: amqp.Persistent, Body: []byte(payload)}); err != nil {
			return err
		}
	}
	for i, c := range confirmations {
		if taken, err := c.Wait(ctx); err != nil {
			return err
		} else if taken {
			l.confirmed(outputs[i])
		}
	}
	return nil
}

// take takes up to some outputs.
func (l *Ledger) take(ch *request.Channel, most int) error {
	for range most {
		d, ok, err := ch.Get(results, false)
		if !ok || err != nil {
			return err
		}
		l.arrived(string(d.Body))
		if err := ch.Ack(d.DeliveryTag, false); err != nil {
			return err
		}
	}
	return nil
}

// Drain takes outputs until every confirmed message has had its own. The clients rest, and the broker is healthy.
func (l *Ledger) Drain(ctx context.Context, ch *request.Channel) error {
	err := await(ctx, func() error {
		if err := l.take(ch, 1<<20); err != nil {
			return err
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if lost := slices.Sorted(maps.Keys(l.owed)); len(lost) > 0 {
			return notYet{fmt.Errorf("the rules have lost the outputs of %d confirmed messages, such as %q", len(lost), lost[:min(len(lost), 5)])}
		}
		return nil
	})
	if errors.As(err, new(notYet)) {
		l.onFault(err.Error())
		return nil
	}
	return err
}

// A notYet is a state that may pass.
type notYet struct{ error }

// await repeats a function while it returns a notYet, for at most drainTimeout.
func await(ctx context.Context, try func() error) error {
	return poll.Within(drainTimeout).Every(pause).Retry(ctx, func() error {
		err := try()
		if errors.As(err, new(notYet)) {
			return err
		}
		return poll.Final(err)
	})
}
