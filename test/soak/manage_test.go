package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
)

// A place is where the workload manage keeps messages: a queue, or the retained messages below a topic.
type place int

const (
	firstQueue place = iota
	secondQueue
	shortQueue   // refuses messages beyond maxShortQueue
	deletedQueue // is deleted during moves, and declared again
	retainedTopics
	placeCount
)

const (
	maxShortQueue = 5
	maxDuplicates = 512 // messages that an interrupted move may leave in both queues
)

// manage publishes, gets, moves and removes numbered messages through the management routes.
type manage struct {
	history
	rng  *rand.Rand
	next int
	held [placeCount][]int // may have duplicates after an interrupted move
	open change            // of the last request, until its effect is known
}

// A change is what a request may have done.
type change struct {
	added, removed [placeCount][]int
	moves          bool // a message that leaves one queue must be in another
}

func newManage(s *soak, n int) *manage {
	return &manage{history: history{name: fmt.Sprint("manage-", n), soak: s}, rng: s.random()}
}

func (m *manage) nameOf(p place) string { return fmt.Sprintf("%s-%d", m.name, p) }

func (m *manage) live(l *life, stop <-chan struct{}) {
	m.life = l.number
	m.left(l, m.work(l, stop))
}

func (m *manage) count(a *account) {
	for p := range retainedTopics {
		a.queues[m.nameOf(p)] = tally{len(m.held[p]), len(m.held[p])}
	}
	a.retained.add(len(m.held[retainedTopics]), len(m.held[retainedTopics]))
}

func (m *manage) work(l *life, stop <-chan struct{}) error {
	for p := range retainedTopics {
		if err := m.declare(l, p); err != nil {
			return err
		}
	}
	for {
		if _, _, err := m.compare(l); err != nil {
			return err
		}
		for range 1 + m.rng.IntN(20) {
			if isClosed(stop) {
				return nil
			}
			if err := m.step(l); err != nil {
				return err
			}
		}
	}
}

func (m *manage) declare(l *life, p place) error {
	ctx, cancel := soon()
	defer cancel()
	spec := object.QueueSpec{Durable: true}
	if p == shortQueue {
		spec.Arguments = object.Arguments{"x-max-length": maxShortQueue, "x-overflow": "reject-publish"}
	}
	_, err := l.admin.DeclareQueue(ctx, "/", m.nameOf(p), spec)
	return err
}

// step makes one change, and waits until its effect is known.
func (m *manage) step(l *life) error {
	ctx, cancel := soon()
	defer cancel()
	p := place(m.rng.IntN(int(deletedQueue)))
	switch n := m.rng.IntN(100); {
	case n < 60:
		return m.publish(ctx, l, p%shortQueue)
	case n < 70:
		return m.publish(ctx, l, retainedTopics)
	case n < 78:
		return m.get(ctx, l, p)
	case n < 90:
		return m.move(ctx, l, p, (p+1+place(m.rng.IntN(2)))%deletedQueue)
	case n < 93:
		return m.moveAndDelete(ctx, l, p)
	case n < 95:
		return m.empty(ctx, l, p)
	case n < 97:
		return m.empty(ctx, l, retainedTopics)
	}
	return m.list(ctx, l)
}

// commit applies the open change to the model, if its request has succeeded.
func (m *manage) commit(err error) error {
	if err != nil {
		return err
	}
	for p := range placeCount {
		m.held[p] = append(without(m.held[p], m.open.removed[p]), m.open.added[p]...)
	}
	m.open = change{}
	m.all("it is confirmed")
	return nil
}

func (m *manage) wrong(format string, args ...any) error {
	m.soak.faults.add(&m.history, format, args...)
	return errWrong
}

func (m *manage) publish(ctx context.Context, l *life, p place) error {
	m.next++
	r := client.PublishRequest{RoutingKey: m.nameOf(p), Properties: &client.Properties{DeliveryMode: 2}}
	if p == retainedTopics {
		r = client.PublishRequest{Topic: fmt.Sprint(m.nameOf(p), "/", m.next), QoS: 1, Retain: true}
	}
	r.Payload = strconv.Itoa(m.next)
	m.note(m.next, m.next, "publish %d to %s", m.next, m.nameOf(p))
	m.open.added[p] = []int{m.next}
	_, err := l.admin.Publish(ctx, r)
	return m.commit(err)
}

func (m *manage) get(ctx context.Context, l *life, p place) error {
	modes := []client.AckMode{client.AckRequeue, client.RejectRequeue, client.Ack, client.Reject}
	r := client.GetRequest{Queue: m.nameOf(p), Count: 1 + m.rng.IntN(8), AckMode: modes[m.rng.IntN(len(modes))]}
	removes := r.AckMode == client.Ack || r.AckMode == client.Reject
	m.all("get %d from %s with %s", r.Count, r.Queue, r.AckMode)
	if removes {
		m.open.removed[p] = m.held[p]
	}
	messages, err := l.admin.Get(ctx, r)
	if err != nil {
		return err
	}
	got := numbersOf(messages)
	if len(got) != min(r.Count, len(m.held[p])) || len(without(got, m.held[p])) > 0 {
		return m.wrong("a get of %d returns %v, and %s has %v", r.Count, got, r.Queue, m.held[p])
	}
	if removes {
		m.open.removed[p] = got
	}
	return m.commit(nil)
}

// empty purges a queue, or deletes the retained messages.
func (m *manage) empty(ctx context.Context, l *life, p place) (err error) {
	m.all("empty %s", m.nameOf(p))
	m.open.removed[p] = m.held[p]
	var removed client.Removed
	if p == retainedTopics {
		removed, err = l.admin.DeleteRetained(ctx, "/", m.nameOf(p)+"/#")
	} else {
		removed, err = l.admin.Purge(ctx, "/", m.nameOf(p))
	}
	if err == nil && removed.Messages != len(m.held[p]) {
		return m.wrong("%d messages were removed from %s, which has %d", removed.Messages, m.nameOf(p), len(m.held[p]))
	}
	return m.commit(err)
}

// requestMove asks for a move. A refusal is an answer: nothing was moved.
func (m *manage) requestMove(ctx context.Context, l *life, from, to place) (int, error) {
	m.all("move from %s to %s", m.nameOf(from), m.nameOf(to))
	m.open.removed[from], m.open.added[to] = m.held[from], m.held[from]
	moved, err := l.admin.Move(ctx, client.MoveRequest{From: m.nameOf(from), To: m.nameOf(to)})
	m.all("the move ends with %+v, %v", moved, err)
	if l.over.Load() {
		return 0, loopback.ErrEnded // the stop may have cut the move short
	}
	return moved.Messages, ignoreRefusal(l, err)
}

func (m *manage) move(ctx context.Context, l *life, from, to place) error {
	want := len(m.held[from])
	if to == shortQueue {
		want = min(want, maxShortQueue-len(m.held[to]))
	}
	m.open.moves = true
	moved, err := m.requestMove(ctx, l, from, to)
	if err != nil {
		return err
	}
	added, removed, err := m.compare(l)
	if err == nil && (moved != want || added != want || removed != want) {
		return m.wrong("a move of %d messages reports %d, adds %d and removes %d", want, moved, added, removed)
	}
	return err
}

// moveAndDelete deletes the target of a move meanwhile. The deletion must count every message that has left the source.
func (m *manage) moveAndDelete(ctx context.Context, l *life, from place) error {
	on, wait := client.Conditions{IfEmpty: m.rng.IntN(3) == 0}, time.Duration(m.rng.IntN(2000))*time.Microsecond
	m.all("delete %s after %v, with %+v", m.nameOf(deletedQueue), wait, on)
	before := len(m.held[deletedQueue])
	m.open.removed[deletedQueue] = m.held[deletedQueue]
	var deleted client.Removed
	done := make(chan error)
	go func() { // ends with the request
		time.Sleep(wait)
		var err error
		deleted, err = l.admin.DeleteQueue(ctx, "/", m.nameOf(deletedQueue), on)
		done <- ignoreRefusal(l, err)
	}()
	moved, err := m.requestMove(ctx, l, from, deletedQueue)
	if err = errors.Join(err, <-done, m.declare(l, deletedQueue)); err != nil {
		return err
	}
	remaining := len(m.held[from]) - moved
	if _, _, err := m.compare(l); err != nil {
		return err
	}
	if len(m.held[from]) != remaining || deleted.Messages+len(m.held[deletedQueue]) < before+moved {
		return m.wrong("a move of %d messages leaves %d in the source, not %d; or the target had %d, lost %d by its deletion and has %d",
			moved, len(m.held[from]), remaining, before, deleted.Messages, len(m.held[deletedQueue]))
	}
	return nil
}

// list reads lists beside the traffic of the other workloads. Their figures may lag, so the audit compares those.
func (m *manage) list(ctx context.Context, l *life) error {
	queues, err := l.admin.ListQueues(ctx, client.Query{VirtualHost: "/", Name: m.name + "-"})
	if err != nil {
		return err
	}
	if len(queues.Items) != int(retainedTopics) {
		return m.wrong("the list has %d queues, not %d", len(queues.Items), retainedTopics)
	}
	_, connections := l.admin.ListConnections(ctx, client.Query{})
	_, channels := l.admin.ListChannels(ctx, client.Query{})
	_, consumers := l.admin.ListConsumers(ctx, client.Query{Sessions: true})
	_, sessions := l.admin.ListSessions(ctx, client.Query{})
	return errors.Join(connections, channels, consumers, sessions)
}

// compare reads all places, checks that they differ from the model by the open change at most, and makes them the model.
// It returns how many messages were added and removed.
func (m *manage) compare(l *life) (added, removed int, err error) {
	var found [placeCount][]int
	var gained, lost []int
	for p := range placeCount {
		if found[p], err = m.read(l, p); err != nil {
			return 0, 0, err
		}
		more, fewer := without(found[p], m.held[p]), without(m.held[p], found[p])
		if extra, missing := without(more, m.open.added[p]), without(fewer, m.open.removed[p]); len(extra)+len(missing) > 0 {
			return 0, 0, m.wrong("%s has the unexpected messages %v, and lacks %v", m.nameOf(p), extra, missing)
		}
		gained, lost = append(gained, more...), append(lost, fewer...)
	}
	if missing := without(lost, gained); m.open.moves && (len(missing) > 0 || len(gained)-len(lost) > maxDuplicates) {
		return 0, 0, m.wrong("a move has lost the messages %v, and left %d in both queues", missing, len(without(gained, lost)))
	}
	m.held, m.open = found, change{}
	m.all("found %v", found)
	return len(gained), len(lost), nil
}

func (m *manage) read(l *life, p place) ([]int, error) {
	ctx, cancel := soon()
	defer cancel()
	if p == retainedTopics {
		page, err := l.admin.ListRetained(ctx, client.Query{VirtualHost: "/", Filter: m.nameOf(p) + "/#"})
		return numbersOf(page.Items), err
	}
	messages, err := l.admin.Get(ctx, client.GetRequest{Queue: m.nameOf(p), Count: 10_000})
	return numbersOf(messages), err
}

// ignoreRefusal returns nil for an error that a running broker has answered.
func ignoreRefusal(l *life, err error) error {
	if answer := new(client.Error); errors.As(err, &answer) && !l.over.Load() {
		return nil
	}
	return err
}

func numbersOf(messages []client.Message) (numbers []int) {
	for _, m := range messages {
		n, _ := strconv.Atoi(m.Payload) // a damaged payload is the unexpected message 0
		numbers = append(numbers, n)
	}
	return numbers
}

// without returns a copy of all that lacks one occurrence of each of some.
func without(all, some []int) []int {
	rest := slices.Clone(all)
	for _, n := range some {
		if i := slices.Index(rest, n); i >= 0 {
			rest = slices.Delete(rest, i, i+1)
		}
	}
	return rest
}
