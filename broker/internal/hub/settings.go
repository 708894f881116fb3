package hub

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/arguments"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/policy"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func (qs *Queues) newQueue(name string, spec object.QueueSpec, i shard.Identity) *Queue {
	qs.hub.unknown.warn(qs.hub.logger, catalog.UnknownQueueArguments(spec.Arguments), "vhost", qs.host.Name(), "queue", name)
	qs.hub.Stats().Churn.QueuesCreated.Add(1)
	return qs.host.state.NewQueue(name, spec, i)
}

// settings returns the current settings of a queue.
func (qs *Queues) settings(q *Queue) shard.Settings {
	if parent := q.Unwrap().Parent(); parent != nil {
		return qs.subQueueSettings(client.QueueOf(parent))
	}
	applied := qs.lastMatch(q).Apply(q.Spec().Arguments)
	a := applied.Arguments
	s := shard.Settings{Options: arguments.QueueOptions(a), KeySource: arguments.KeySourceOf(a), Durability: arguments.Durability(a, qs.hub.Configuration()), Timeout: -1}
	if !q.Spec().Durable { // a cluster logs it, and a cluster of one ends it with the process
		s.Durability = journal.None
	}
	strategy, _, _ := a.Text(object.DeadLetterStrategy)
	s.PersistsAll, s.AtMostOnce = arguments.IsQuorum(a), strategy == object.AtMostOnce
	qs.addWorkSettings(&s, q, a)
	s.DeadLetter = qs.host.publishers.DeadLetterExchange(q, qs.withPermittedTargets(q, applied), &s)
	if ms, ok, _ := a.Int("x-consumer-timeout"); ok {
		s.Timeout = min(ms, object.MaxMillis) // clients write the largest number for "never", which timers cannot hold
	}
	ms, _, _ := a.Int("x-expires")
	if q.Name() == object.UnroutedQueue { // it has no consumers, and a policy for all queues does not mean it
		ms = 0
	}
	s.Expires = time.Duration(ms) * time.Millisecond
	return s
}

// PoliciesOf returns a queue's arguments with the policies that apply to it; topic policies give defaults.
func (qs *Queues) PoliciesOf(q *Queue) policy.Applied {
	if q.IsSubQueue() {
		return policy.Applied{}
	}
	return qs.match(q).Apply(q.Spec().Arguments)
}

// equivalent compares a declaration with the queue, by RabbitMQ's rules and with its error texts.
func equivalent(q *Queue, d QueueDeclaration, compare catalog.Equivalence) error {
	spec := q.Spec()
	differ := func(field string, want, have any) error {
		return errcode.Errorf(errcode.Precondition, "inequivalent arg '%s' for queue '%s' in vhost '%s': received '%v' but current is '%v'", field, q.Name(), q.VirtualHost(), want, have)
	}
	switch {
	case d.Exclusive != q.Exclusive():
		return locked(q.Name(), q.VirtualHost())
	case d.Spec.Durable != spec.Durable && !d.Exclusive: // an exclusive queue ends with its connection either way
		return differ("durable", d.Spec.Durable, spec.Durable)
	case d.Spec.AutoDelete != spec.AutoDelete:
		return differ("auto_delete", d.Spec.AutoDelete, spec.AutoDelete)
	}
	if name, ok := compare.Queue(d.Spec.Arguments, spec.Arguments); ok {
		return errcode.Errorf(errcode.Precondition, "inequivalent arg '%s' for queue '%s' in vhost '%s': %s", name, q.Name(), q.VirtualHost(), object.Mismatch(name, d.Spec.Arguments, spec.Arguments))
	}
	return nil
}

// DeadLetterQueue returns the queue that gets a queue's dead letters through the default exchange; empty for none.
func (qs *Queues) DeadLetterQueue(q *Queue) string {
	a := qs.PoliciesOf(q).Arguments
	key, _, _ := a.Text("x-dead-letter-routing-key")
	if exchange, has, _ := a.Text("x-dead-letter-exchange"); has && exchange == "" {
		return key
	}
	return ""
}

// Syncs reports whether a queue has its persistent messages on disk before it delivers them.
func (qs *Queues) Syncs(q *Queue) bool {
	if parent := q.Unwrap().Parent(); parent != nil {
		q = client.QueueOf(parent)
	}
	return q.Durable() && q.Spec().Durable && arguments.Durability(qs.PoliciesOf(q).Arguments, qs.hub.Configuration()) == journal.Always
}

// Schedules reports whether there is a queue of a name in which messages wait for the time that they name.
func (qs *Queues) Schedules(name string) bool {
	q := qs.Lookup(name)
	if q == nil || !q.Durable() {
		return false
	}
	schedules, _, _ := qs.PoliciesOf(q).Arguments.Bool(object.Scheduling)
	return schedules
}

func (qs *Queues) info(q *Queue) QueueInfo {
	m := q.Metrics()
	info := QueueInfo{
		VirtualHost: qs.host.Name(), Name: q.Name(), Spec: q.Spec(), Exclusive: q.Exclusive(), Logged: q.Durable(), Session: q.IsSession(), Leader: qs.hub.node.LeaderOf(q), Led: qs.hub.node.Leads(q),
		Ready: m.Ready, Unacked: m.Unacked, Consumers: m.Consumers, DeadLetters: m.DeadLetters, Bytes: m.Bytes, UnackedBytes: m.UnackedBytes,
		Published: m.Published, Delivered: m.Delivered, Settled: m.Settled, Fates: m.Fates,
		Scheduled: m.Scheduled, Deferred: m.Deferred, Retrying: m.Retrying, SubQueueMessages: SubQueueMessages(q), StateBytes: m.StateBytes,
	}
	if !info.Session {
		applied := qs.PoliciesOf(q)
		info.Policy, info.OperatorPolicy = applied.Policy, applied.Operator
	}
	return info
}
