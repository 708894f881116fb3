// Package throttle applies the rate limits of clients, users and topic policies to the messages of one connection: it slows the
// connection down, drops messages or ends it. Package rate has the token buckets.
package throttle

import (
	"fmt"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/rate"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Limiter limits one connection to the rates of its client, of its user, and of the topic policies that apply
// to its messages. It belongs to the connection's reader, whatever the number of its publishers.
//
// A connection that is slowed down is charged for a batch at a time, when it waits; where excess messages are
// dropped, or end the connection, each message is checked.
type Limiter struct {
	blockage   *counters.Blockage
	authority  *auth.Authority
	stats      *counters.Totals
	access     *auth.Access
	generation uint64 // the generation of the authority for which general is valid

	general  []*Meter          // meters of the client and of its user, if they have limits
	policies map[string]*Meter // by the name of the topic policy
	client   *rate.Limiter     // nil until the client has a rate
	touched  []*Meter          // meters with messages that are not charged yet
	meters   []*Meter          // of the current message; scratch
	mayDrop  func(m *message.Message) bool
}

// Options of New.
type Options struct {
	Access *auth.Access
	// MayDrop reports whether a message may be dropped: its publisher gets an error, or does not ask for a
	// confirmation. Other publishers are slowed down where their rate says drop. It is nil for a service of the broker, which has no
	// connection to end, and is slowed down whatever its rate says.
	MayDrop func(m *message.Message) bool
	// Blockage shows that the connection waits for a rate; it may be nil.
	Blockage *counters.Blockage
}

// New makes the rate limiter of one connection.
func New(authority *auth.Authority, totals *counters.Totals, o Options) *Limiter {
	return &Limiter{authority: authority, stats: totals, access: o.Access, mayDrop: o.MayDrop, blockage: o.Blockage, generation: authority.Generation() - 1}
}

// Applies reports whether any rate limits a message with the meter of a topic policy, which may be nil.
func (l *Limiter) Applies(policy *Meter) bool {
	return l != nil && (policy != nil || len(l.general) > 0)
}

// A Meter is one rate limit with the messages sent under it.
type Meter struct {
	limit   rate.Limit
	excess  object.OnExcess
	limiter *rate.Limiter
	subject string // the client or user, for error texts
	scope   string // a clause, likewise

	messages, bytes int // not charged yet
}

// Update updates the meters after changes of rates.
func (l *Limiter) Update(generation uint64) {
	if l == nil || l.generation == generation {
		return
	}
	l.generation = generation
	before := l.general
	l.general = nil // messages of the batch may still count in the old ones
	r := l.access.Rates()
	if limits := limitOf(r.Client); limits.Limits() {
		if l.client == nil {
			l.client = l.access.ClientLimiter()
		}
		l.general = append(l.general, &Meter{limit: limits, excess: r.OnExcess, limiter: l.client, subject: "the client"})
	}
	if limits := limitOf(r.User); limits.Limits() {
		l.general = append(l.general, &Meter{limit: limits, excess: r.OnExcess, limiter: l.access.UserLimiter(), subject: DescribeUser(l.access)})
	}
	for _, old := range before {
		for _, g := range l.general {
			if g.limiter == old.limiter && g.limit != old.limit {
				g.limiter.Reset()
			}
		}
	}
}

// DescribeUser returns the user of an access as errors name it.
func DescribeUser(a *auth.Access) string {
	if a.User() == "" {
		return "the anonymous user"
	}
	return fmt.Sprintf("user '%s'", a.User())
}

func limitOf(r object.Rate) rate.Limit {
	return rate.Limit{Messages: r.MessagesPerSecond, Bytes: r.BytesPerSecond}
}

// PolicyMeter returns the meter of a topic policy; nil if that has no rate.
func (l *Limiter) PolicyMeter(limits *auth.PublishLimits) *Meter {
	limit := rate.Limit{Messages: limits.MaxMessagesPerSecond, Bytes: limits.MaxBytesPerSecond}
	if l == nil || !limit.Limits() {
		return nil
	}
	m := l.policies[limits.Policy]
	if m == nil {
		m = &Meter{limiter: rate.NewLimiter(), subject: "the client", scope: fmt.Sprintf(" to topics of policy '%s'", limits.Policy)}
		if l.policies == nil {
			l.policies = make(map[string]*Meter)
		}
		l.policies[limits.Policy] = m
	}
	if m.limit != limit {
		m.limiter.Reset()
	}
	m.limit, m.excess = limit, limits.OnExcess
	return m
}

// Count counts a message. It fails if the message must not be published: with TooFast, or with Excess if the connection must end.
func (l *Limiter) Count(policy *Meter, m *message.Message) error {
	l.meters = append(l.meters[:0], l.general...)
	if policy != nil {
		l.meters = append(l.meters, policy)
	}
	n, strict := len(m.Payload), 0
	for i, g := range l.meters { // the strict ones come first
		if !l.strict(g, m) {
			continue
		}
		if !g.limiter.Allow(g.limit, n) {
			l.refund(l.meters[:strict], n)
			return l.refuse(g)
		}
		l.meters[i], l.meters[strict] = l.meters[strict], g
		strict++
	}
	for _, g := range l.meters[strict:] {
		if g.messages == 0 {
			l.touched = append(l.touched, g)
		}
		g.messages++
		g.bytes += n
	}
	return nil
}

// strict reports whether a message over the rate is refused instead of delayed.
func (l *Limiter) strict(g *Meter, m *message.Message) bool {
	return l.mayDrop != nil && (g.excess == object.Disconnect || g.excess == object.Drop && l.mayDrop(m))
}

// refund returns the tokens of a refused message to the meters that had room for it.
func (l *Limiter) refund(meters []*Meter, n int) {
	for _, g := range meters {
		g.limiter.Refund(g.limit, n)
	}
}

func (l *Limiter) refuse(g *Meter) error {
	if g.excess == object.Disconnect {
		l.stats.RateEnded.Add(1)
		return errcode.Errorf(errcode.Excess, "%s publishes more than %s%s", g.subject, g.allowed(), g.scope)
	}
	l.stats.RateDropped.Add(1)
	return errcode.Errorf(errcode.TooFast, "%s publishes more than %s%s", g.subject, g.allowed(), g.scope)
}

// allowed returns the rate as text.
func (m *Meter) allowed() (s string) {
	if m.limit.Messages > 0 {
		s = fmt.Sprintf("%v messages", m.limit.Messages)
	}
	if m.limit.Messages > 0 && m.limit.Bytes > 0 {
		s += " or "
	}
	if m.limit.Bytes > 0 {
		s += fmt.Sprintf("%v bytes", m.limit.Bytes)
	}
	return s + " per second"
}

// Wait charges the counted messages and blocks until the rates allow them, at most until the broker stops, the
// connection ends, or the rates change.
func (l *Limiter) Wait(stop, ended <-chan struct{}) {
	if l == nil || len(l.touched) == 0 {
		return
	}
	due := l.charge()
	if due == 0 {
		return
	}
	l.stats.RateSlowed.Add(1)
	l.blockage.Set(counters.RateLimit)
	defer l.blockage.Set(counters.NoLimit)
	until := time.Now().Add(due)
	t := time.NewTimer(min(due, checkInterval))
	defer t.Stop()
	for due > 0 && l.authority.Generation() == l.generation {
		select {
		case <-t.C:
			due = time.Until(until)
			t.Reset(min(due, checkInterval))
		case <-stop:
			return
		case <-ended:
			return
		}
	}
}

// checkInterval is how soon a waiting connection notices that rates changed.
const checkInterval = time.Second

func (l *Limiter) charge() (due time.Duration) {
	for i, g := range l.touched {
		due = max(due, g.limiter.Reserve(g.limit, g.messages, g.bytes))
		g.messages, g.bytes = 0, 0
		l.touched[i] = nil
	}
	l.touched = l.touched[:0]
	return due
}
