package migration

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

const (
	// observeInterval is the longest time between two observations.
	observeInterval = time.Second
	// reconcileInterval is how often a waiting command reads the old broker's definitions.
	reconcileInterval = 10 * time.Second
	// printInterval is the shortest time between two lines of progress.
	printInterval = 2 * time.Second
	// startTimeout is how long new links may take to connect.
	startTimeout = 30 * time.Second
)

// A side is the broker that clients and messages leave.
type side string

const (
	fromOld side = "old broker"
	fromNew side = "Turnstone"
)

// An activity is what a broker reports of itself.
type activity struct {
	// clients describe what uses the broker, apart from the links. An entry may stand for several clients, if count says so.
	clients []string
	count   int
	// messages are those of each queue.
	messages map[object.Key]depth
	// published grows with each message that the broker gets, also from a client that is gone before anyone has seen it.
	published uint64
	// undescribed counts the clients of which the broker has not yet told whether they are links.
	undescribed int
	// stamp changes whenever the broker renews its report; empty if the broker has no such thing.
	stamp string
	// remark is added to the line of progress.
	remark string
}

type depth struct{ ready, unacked int }

// An observation is the old broker's activity, and the links' activity.
type observation struct {
	activity
	side  side
	at    time.Time
	links []client.Link
	// backlog has the messages that each link has yet to move, by the greater of the link's count and the broker's.
	backlog map[object.Key]depth
	moved   uint64
	rate    float64
	// troubles describe the links that do not work.
	troubles []string
}

func keyOf(l client.Link) object.Key {
	return object.Key{Kind: object.KindLink, VirtualHost: l.VirtualHost, Name: l.Name}
}

// combine returns the observation of an activity and of the migration's links.
func combine(from side, a activity, links []client.Link, present inventory, at time.Time) observation {
	o := observation{activity: a, side: from, at: at, links: links, backlog: make(map[object.Key]depth)}
	for _, l := range links {
		d := a.messages[queueKey(l.VirtualHost, l.Spec.Source.Queue)]
		for _, f := range l.Flows {
			beginsAtOld := (f.Direction == object.LinkForward) == (len(l.Spec.Source.URLs) > 0)
			if beginsAtOld == (from == fromOld) {
				d = depth{max(d.ready, f.Lag-f.InFlight), max(d.unacked, f.InFlight)}
				o.moved, o.rate = o.moved+f.Moved, o.rate+f.Rate
			}
		}
		o.backlog[keyOf(l)] = d
		switch {
		case l.State == client.LinkRetrying:
			o.troubles = append(o.troubles, fmt.Sprintf("%s fails: %s", keyOf(l), l.Error))
		case l.State == client.LinkStarting || l.Revision < present.byKey[keyOf(l)].Revision:
			o.troubles = append(o.troubles, fmt.Sprintf("%s is starting", keyOf(l)))
		}
	}
	return o
}

// total returns how many messages the links have yet to move.
func (o observation) total() int { return sum(o.backlog) }

func sum(depths map[object.Key]depth) (n int) {
	for _, d := range depths {
		n += d.ready + d.unacked
	}
	return n
}

func (o observation) String() string {
	text := fmt.Sprintf("%s: %s", o.side, amount(o.count, "client"))
	if len(o.clients) > 0 {
		text += " (" + some(o.clients) + ")"
	}
	switch {
	case len(o.links) == 0 && o.messages == nil:
		return text + o.remark
	case len(o.links) == 0:
		return fmt.Sprintf("%s, %s%s", text, amount(sum(o.messages), "queued message"), o.remark)
	}
	text += fmt.Sprintf(", %s to move, %.0f a second%s", amount(o.total(), "message"), o.rate, o.remark)
	if len(o.troubles) > 0 {
		text += fmt.Sprintf("; %d of %s not ready: %s", len(o.troubles), amount(len(o.links), "link"), o.troubles[0])
	}
	return text
}

// links returns the status of the migration's links.
func (m *Migration) links(ctx context.Context) ([]client.Link, error) {
	links, err := m.Admin.Links(ctx, client.Query{Name: linkPrefix})
	return slices.DeleteFunc(links, func(l client.Link) bool { return l.Owner != Owner || m.present.byKey[keyOf(l)].Ref != refTemporary }), err
}

func (m *Migration) observe(ctx context.Context, from side) (o observation, err error) {
	at := time.Now()
	links, err := m.links(ctx)
	if err != nil {
		return o, err
	}
	var a activity
	if from == fromOld {
		a, err = m.Old.observe(ctx, links)
	} else {
		a, err = m.observeNew(ctx, links)
	}
	return combine(from, a, links, m.present, at), err
}

// observeNew returns Turnstone's activity in the virtual hosts that the migration concerns.
func (m *Migration) observeNew(ctx context.Context, links []client.Link) (a activity, err error) {
	hosts := make(map[string]bool)
	for _, l := range links {
		hosts[l.VirtualHost] = true
	}
	for _, o := range m.present.owned(refImported) {
		hosts[o.VirtualHost] = true
	}
	connections, err := m.Admin.Connections(ctx)
	if err != nil {
		return a, err
	}
	for _, c := range connections {
		if hosts[c.VirtualHost] {
			a.clients, a.count = append(a.clients, c.User+" at "+c.Peer), a.count+1
		}
	}
	a.messages = make(map[object.Key]depth)
	err = m.Admin.EachQueue(ctx, "", func(q client.QueueState) {
		a.messages[queueKey(q.VirtualHost, q.Name)] = depth{q.Ready, q.Unacked}
	})
	return a, err
}

func (m *Migration) pause(ctx context.Context) error {
	syncs.Sleep(min(observeInterval, m.QuietPeriod/4), ctx.Done())
	return ctx.Err()
}

// A condition is asked about each observation in turn. The zero observation means that something may have been missed.
type condition func(observation) bool

// quietly returns the condition that another one has held for the quiet period, while the links worked and no message came or moved.
func (m *Migration) quietly(holds condition) condition {
	const renewals = 2 // the first report after the beginning may have been collected before it
	var first, last observation
	var renewed int
	return func(o observation) bool {
		switch {
		case o.at.IsZero() || len(o.troubles) > 0 || !holds(o):
			first = observation{}
			return false
		case first.at.IsZero() || o.moved != first.moved || o.published != first.published:
			first, renewed = o, 0
		case o.stamp != last.stamp:
			renewed++
		}
		last = o
		return o.at.Sub(first.at) >= m.QuietPeriod && (o.stamp == "" || renewed >= renewals)
	}
}

// await prints the progress and keeps the links right, until a condition holds and the old broker has no new queues. It outlasts the
// failures of either broker.
func (m *Migration) await(ctx context.Context, from side, done condition) (observation, error) {
	var printed string
	var printedAt, reconciledAt time.Time
	for {
		o, err := m.observe(ctx, from)
		isDone := err == nil && done(o)
		if err == nil && (isDone || time.Since(reconciledAt) >= reconcileInterval) {
			var changed bool
			if changed, err = m.reconcile(ctx); changed {
				done(observation{})
				isDone = false
			}
			reconciledAt = time.Now()
		}
		line := o.String()
		switch {
		case ctx.Err() != nil || errors.Is(err, errOvertaken):
			return o, errors.Join(ctx.Err(), err)
		case err != nil:
			done(observation{})
			line, isDone = "trying again: "+err.Error(), false
		}
		if line != printed && (isDone || time.Since(printedAt) >= printInterval) {
			m.printf("%s", line)
			printed, printedAt = line, time.Now()
		}
		if isDone {
			return o, nil
		}
		if err := m.pause(ctx); err != nil {
			return o, err
		}
	}
}

// awaitLinks waits until all links have connected.
func (m *Migration) awaitLinks(ctx context.Context) error {
	const maxErrors = 3 // of one link, before it counts as broken
	for begun := time.Now(); ; {
		links, err := m.links(ctx)
		if err != nil {
			return err
		}
		troubles := combine(fromOld, activity{}, links, m.present, begun).troubles
		if len(troubles) == 0 {
			m.printf("the brokers are joined by %s: move the clients", amount(len(links), "link"))
			return nil
		}
		works := func(l client.Link) bool { return l.State != client.LinkRetrying || l.Errors < maxErrors }
		if time.Since(begun) >= startTimeout || !slices.ContainsFunc(links, works) {
			return fmt.Errorf("move no clients yet, because %d of %s cannot work: %s; correct that, perhaps with --link-url, and run the command again",
				len(troubles), amount(len(links), "link"), troubles[0])
		}
		if err := m.pause(ctx); err != nil {
			return err
		}
	}
}

// describeTimeout is how long a broker may take to describe a connection. RabbitMQ collects such details every five seconds.
const describeTimeout = 12 * time.Second

// refuseClients returns an error if the old broker reports clients throughout the quiet period, and in a renewed report.
func (m *Migration) refuseClients(ctx context.Context) error {
	for first := (observation{}); ; {
		o, err := m.observe(ctx, fromOld)
		if err != nil || len(o.clients) == 0 {
			return err
		}
		if first.at.IsZero() {
			first = o
		}
		patience := m.QuietPeriod
		if o.undescribed == o.count {
			patience = max(patience, describeTimeout)
		}
		if o.at.Sub(first.at) >= patience && (o.stamp == "" || o.stamp != first.stamp) {
			return fmt.Errorf("cannot finish: the old broker has %s (%s); move them, or add --force to leave them there", amount(o.count, "client"), some(o.clients))
		}
		if err := m.pause(ctx); err != nil {
			return err
		}
	}
}

// drain enters a phase that moves all messages from a side, and waits until that side is empty and quiet. A forced run is content
// with less while clients remain, and then quiet is false.
func (m *Migration) drain(ctx context.Context, p phase, from side) (last observation, quiet bool, err error) {
	if err := m.enter(ctx, p); err != nil {
		return last, false, err
	}
	if _, err := m.reconcile(ctx); err != nil {
		return last, false, err
	}
	isQuiet, wasEmptied := m.quietly(func(o observation) bool { return len(o.clients) == 0 && o.total() == 0 }), m.emptied()
	last, err = m.await(ctx, from, func(o observation) bool {
		quiet = isQuiet(o)
		return m.Force && wasEmptied(o) || quiet
	})
	return last, quiet, err
}

// emptied returns the condition that the broker is still in use, and that each link has had no ready message at some time after
// the quiet period, by when the counts can be trusted. Queues with publishers are seldom empty all at once.
func (m *Migration) emptied() condition {
	var first observation
	empty := make(map[object.Key]bool)
	return func(o observation) bool {
		if first.at.IsZero() || o.at.IsZero() {
			first = o
		}
		if o.at.IsZero() || o.at.Sub(first.at) < m.QuietPeriod || len(o.troubles) > 0 {
			return false
		}
		for key, d := range o.backlog {
			empty[key] = empty[key] || d.ready == 0
		}
		maps.DeleteFunc(empty, func(key object.Key, _ bool) bool { _, exists := o.backlog[key]; return !exists })
		inUse := len(o.clients) > 0 || o.at.Sub(first.at) >= 3*m.QuietPeriod // publishers may come and go unseen
		return inUse && !slices.Contains(slices.Collect(maps.Values(empty)), false)
	}
}
