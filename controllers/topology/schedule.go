package topology

import (
	"time"
	"unique"

	"k8s.io/apimachinery/pkg/types"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// silentAfter is how long a broker must be silent before the status of every object reports it.
const silentAfter = 5 * time.Second

// stateOf returns the state of a broker, and makes it if need be.
func (x *index) stateOf(key types.NamespacedName) *brokerState {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.stateOfLocked(key)
}

// without records that a broker does not exist; it reports whether objects still name it.
func (x *index) without(m *brokerState) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if m.state != absent {
		m.reconcileState = reconcileState{state: absent}
		m.verified, m.incarnation = false, ""
		m.touchAll(x, func(*record) bool { return true })
	}
	if m.count() == 0 {
		delete(x.brokers, m.key)
	}
	return m.count() > 0
}

// exists records that a broker exists. It reports whether there is work: objects that name the broker, or else its leftovers.
func (x *index) exists(m *brokerState, b *v1.MessageBroker) bool {
	fingerprint := fingerprint(b)
	x.mu.Lock()
	defer x.mu.Unlock()
	if m.fingerprint != fingerprint {
		m.swept, m.verified = false, m.verified && m.count() > 0
		m.touchAll(x, func(r *record) bool { return r.outageReported && !r.taken })
	}
	if m.fingerprint != fingerprint || m.urgent {
		m.fingerprint, m.urgent, m.next = fingerprint, false, time.Time{}
	}
	if m.state == absent {
		m.state = unknown
		m.touchAll(x, func(*record) bool { return true })
	}
	return m.count() > 0 || !b.Hibernates() && isServing(b) && (!m.swept || len(m.unexamined)+len(m.leftovers) > 0)
}

// silent records that a broker does not answer; it reports whether that has lasted long enough for the statuses.
func (x *index) silent(m *brokerState, err error) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	now := time.Now()
	if m.err != nil && now.Before(m.next) {
		return m.state == unreachable // it was not called
	}
	if m.failures == 0 {
		m.since = now
	}
	m.failures++
	m.release.due = time.Time{}
	m.err, m.next, m.verified, m.swept = err, now.Add(backoff(m.failures)), false, false
	lasts := m.state == unreachable || certain(err) || now.Sub(m.since) >= silentAfter || m.state == unknown && m.failures > 1
	if errorClass := errorClass(err); lasts && (m.state != unreachable || m.errorClass != errorClass) {
		m.state, m.errorClass = unreachable, errorClass
		m.touchAll(x, func(r *record) bool { return !r.taken })
	}
	return m.state == unreachable
}

// answered records that a broker responds, and marks as dirty the objects whose status reports that it does not.
func (x *index) answered(m *brokerState) {
	x.mu.Lock()
	defer x.mu.Unlock()
	m.err, m.failures, m.next, m.swept = nil, 0, time.Time{}, true
	if m.state != reachable {
		m.state = reachable
		m.touchAll(x, func(r *record) bool { return r.outageReported && !r.taken })
	}
}

// gap records that changes of a broker may have been missed.
func (x *index) gap(m *brokerState) {
	x.mu.Lock()
	defer x.mu.Unlock()
	m.verified = false
	x.wakeNow(m)
}

// unfollowed records that no stream delivers the changes of a broker, so that its next reconcile compares everything.
func (x *index) unfollowed(m *brokerState) {
	x.mu.Lock()
	defer x.mu.Unlock()
	m.verified = false
}

// wakeNow requests a reconcile within a moment, which gathers related changes: a queue that is deleted is deleted
// with its bindings.
func (x *index) wakeNow(m *brokerState) {
	const moment = 20 * time.Millisecond
	if x.queue != nil {
		x.queue.AddAfter(requestFor(m.key), min(x.gather, moment))
	}
}

// has returns the operator's resource that the broker has for an entry, and sets the known object there.
func (x *index) has(m *brokerState, e *entry) object.Sum {
	x.mu.Lock()
	defer x.mu.Unlock()
	key := e.wanted.Key.Sum()
	if o, ok := m.found[key]; ok {
		e.found = &o
	}
	if first := m.byKey[key]; first != nil {
		return first.have
	}
	return m.orphans[key].have
}

// mayHaveKey reports whether an object has a key of a broker, or may have: also one that names another broker, since two
// names may lead to one broker.
func (x *index) mayHaveKey(m *brokerState, i id, key object.Sum) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	r := x.records.get(i)
	return r != nil && (r.brokerState != m || r.key == key || r.key == (object.Sum{}))
}

// living returns how many objects are in a virtual host. Those of namespaces that are not allowed do not count.
func (x *index) living(m *brokerState, vhost string) int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return m.livingIn(vhost)
}

func (m *brokerState) livingIn(vhost string) (n int) {
	for namespace := range m.namespaces {
		if m.verdicts[namespace.Value()].covers(vhost) {
			n += m.living[vhostNamespace{vhost, namespace}]
		}
	}
	return n
}

// named reports whether objects name a broker.
func (x *index) named(m *brokerState) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return m.count() > 0
}

// namespaces returns the namespaces of the objects that name a broker.
func (x *index) namespaces(m *brokerState) (names []string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for n := range m.namespaces {
		names = append(names, n.Value())
	}
	return names
}

// verdict returns the permissions of a namespace in a broker; known is false when they were not determined yet.
func (x *index) verdict(m *brokerState, namespace string) (v verdict, known bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	v, known = m.verdicts[namespace]
	return v, known
}

// setVerdict sets the permissions of a namespace in a broker. If they changed, the namespace's objects are reconciled,
// and those with the same keys.
func (x *index) setVerdict(m *brokerState, namespace string, v verdict) {
	x.mu.Lock()
	defer x.mu.Unlock()
	was, known := m.verdicts[namespace]
	if m.namespaces[unique.Make(namespace)] == 0 || known && was == v {
		return
	}
	m.verdicts[namespace] = v
	if known || v.refused != "" || v.hosts != "" {
		m.touchAll(x, func(r *record) bool { return r.namespace.Value() == namespace && !r.taken })
	}
}

// arriving reports whether more objects that name a broker are on their way.
func (x *index) arriving(m *brokerState) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return m.backlog() || time.Since(m.arrived) < missingAfter
}

// paused sets aside the records of a reconcile until their broker has changed, and puts off those whose status could
// not be written. It returns the time until the next reconcile.
func (x *index) paused(s *scope) time.Duration {
	x.mu.Lock()
	defer x.mu.Unlock()
	m, again := s.brokerState, time.Duration(0)
	for _, e := range s.entries {
		r := e.record
		r.taken, r.outageReported = false, true
		if x.records.get(r.id) != r {
			m.forget(r)
			continue
		}
		delete(m.retries, r)
		if e.failed != nil {
			m.later(r, time.Now())
			again = 2 * firstRetry
		}
	}
	if m.backlog() {
		again = time.Millisecond
	}
	return again
}

// done sets for each record of a reconcile when it is reconciled again: never, when something changes, or later.
func (x *index) done(s *scope, refresh time.Duration) {
	x.mu.Lock()
	defer x.mu.Unlock()
	m, now := s.brokerState, time.Now()
	for _, e := range s.entries {
		r := e.record
		r.taken = false
		if x.records.get(r.id) != r {
			m.forget(r)
			continue // it is gone
		}
		x.settle(m, e, now, refresh)
		next, retries := m.retries[r]
		if at := e.changesAt(now); !at.IsZero() && (!retries || at.Before(next.at)) {
			m.again(r, at, next.failures)
		}
		if revision, ok := m.overtaken[r]; ok {
			m.secretsChanged(r, revision)
		}
	}
	clear(m.overtaken)
}

func (x *index) settle(m *brokerState, e *entry, now time.Time, refresh time.Duration) {
	r := e.record
	r.outageReported = false
	r.applyResult(m, e)
	switch reason := e.state.Reason; {
	case e.failed != nil:
		m.later(r, now)
		return
	case e.postponed && m.failures > 0, !e.decided && !e.released:
		delete(m.retries, r)
		m.touch(r) // as soon as the broker can be called again
		return
	case reason == condition.Missing:
		m.await(r, e.misses())
		wait := lastMissing
		if e.postponed {
			wait = missingAfter
		}
		m.again(r, now.Add(wait), 0)
		return
	case reason == condition.BrokerNotFound, e.unreached && m.state == unreachable:
		r.outageReported = true
		if e.deleting {
			m.later(r, now)
		} else {
			delete(m.retries, r)
		}
		return
	case reason == condition.ServiceBusMissing:
		r.outageReported = true // so that a change of the broker's fingerprint triggers a reconcile
		delete(m.retries, r)
		return
	case reason == condition.NamespaceNotAllowed, reason == condition.LoginSourceMissing:
		delete(m.retries, r) // a new verdict triggers a reconcile
		return
	case e.planned:
		m.again(r, now.Add(refresh), 0) // the data that it would lose may change
		return
	case !e.state.Ready && !e.state.Stalled && !e.released:
		m.later(r, now)
		return
	}
	r.resend = r.resend && !e.state.Ready
	delete(m.retries, r)
	m.awaitNothing(r)
	if alone := m.byKey[r.key] == r && r.next == nil; e.state.Ready && alone && r.have != e.sum && r.traits.Value().drift != v1.DriftIgnore {
		m.touch(r) // it changed in the broker meanwhile
	}
}

// applyResult updates a record from the result of a reconcile, which knows more than the object alone.
func (r *record) applyResult(m *brokerState, e *entry) {
	if e.sum == (object.Sum{}) || r.signature != signatureOf(e.before) && r.key != (object.Sum{}) {
		return // it is unknown, or the object has changed since
	}
	if key := e.wanted.Key.Sum(); r.key != key {
		m.part(r)
		r.moveTo(e.wanted.VirtualHost)
		r.key = key
		m.join(r)
	}
	r.wanted = e.sum
}

// lastMissing is when an object that waits for another one is tried again, in case the other's arrival was missed.
const lastMissing = 30 * time.Second

// misses returns the keys for which an entry waits.
func (e *entry) misses() []object.Sum {
	out := needs(e.wanted)
	if e.missing != (object.Sum{}) {
		out = append(out, e.missing)
	}
	return out
}
