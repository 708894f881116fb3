package management

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/known"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// noConnection is the origin of management in the hub: exclusive queues are locked for it.
const noConnection = 0

// Queues lists the queues; the queues of MQTT sessions only with Query.Sessions.
func (s *Service) Queues(c *Caller, q Query) (List[client.Queue], error) {
	hosts, err := s.visibleHosts(c, q.VirtualHost)
	if err != nil {
		return List[client.Queue]{}, err
	}
	byName := make(map[string]*hub.VirtualHost, len(hosts))
	for _, v := range hosts {
		byName[v.Name()] = v
	}
	type row = *hub.Queue
	t := table[row, client.Queue]{
		key:     func(r row) (string, string) { return r.VirtualHost(), r.Name() },
		tie:     func(a, b row) int { return cmp.Compare(metrics.OneIf(a.IsSession()), metrics.OneIf(b.IsSession())) },
		numbers: queueNumbers(&s.sampler.tracks),
		texts: map[string]func(row) string{
			"name": row.Name, "vhost": row.VirtualHost, "type": func(r row) string { return typeOf(r.Spec()) },
			"policy": func(r row) string { return byName[r.VirtualHost()].Queues.PoliciesOf(r).Policy },
		},
		item: func(r row) client.Queue { return s.describeQueue(byName[r.VirtualHost()], r, q.History) },
	}
	return t.list(c, c.queuesOf(hosts, q.Sessions), q)
}

// queuesOf returns the queues of some virtual hosts, and on request the queues of the sessions that the caller may see.
func (c *Caller) queuesOf(hosts []*hub.VirtualHost, sessions bool) (all []*hub.Queue) {
	owns := c.owns()
	for _, v := range hosts {
		if all = v.Queues.AppendWithSubQueues(all); !sessions {
			continue
		}
		for _, session := range v.Sessions().Clients() {
			if owns(v.Name(), session.Identity().User()) {
				all = append(all, session.Queue())
			}
		}
	}
	return all
}

// queueNumbers returns the numbers by which queues can be sorted.
func queueNumbers(t *tracks) map[string]func(*hub.Queue) float64 {
	type row = *hub.Queue
	rates := func(r row) client.QueueRates {
		rates, _ := t.ofQueue(r, false)
		return rates
	}
	return map[string]func(row) float64{
		"messages":      func(r row) float64 { n := r.Stats(); return float64(n.Ready + n.Unacked) },
		"ready":         func(r row) float64 { return float64(r.Stats().Ready) },
		"unacked":       func(r row) float64 { return float64(r.Stats().Unacked) },
		"consumers":     func(r row) float64 { return float64(r.Stats().Consumers) },
		"bytes":         func(r row) float64 { return float64(r.Metrics().Bytes) },
		"readyBytes":    func(r row) float64 { return float64(r.Metrics().ReadyBytes()) },
		"published":     func(r row) float64 { return float64(r.Metrics().Published) },
		"delivered":     func(r row) float64 { return float64(r.Metrics().Delivered) },
		"settled":       func(r row) float64 { return float64(r.Metrics().Settled) },
		"spec.durable":  func(r row) float64 { return metrics.OneIf(r.Spec().Durable) },
		"rates.publish": func(r row) float64 { return rates(r).Publish },
		"rates.deliver": func(r row) float64 { return rates(r).Deliver },
		"rates.settle":  func(r row) float64 { return rates(r).Settle },
	}
}

func typeOf(spec object.QueueSpec) string {
	kind, _ := spec.Arguments[object.QueueType].(string)
	return cmp.Or(kind, object.QueueClassic)
}

func (s *Service) describeQueue(v *hub.VirtualHost, q *hub.Queue, history bool) client.Queue {
	m, spec := q.Metrics(), q.Spec()
	out := client.Queue{
		QueueState: client.QueueState{
			VirtualHost: v.Name(), Name: q.Name(), Spec: spec, Exclusive: q.Exclusive(), Leader: s.hub.Node().LeaderOf(q),
			Ready: m.Ready, Unacked: m.Unacked, DeadLetters: m.DeadLetters, Bytes: m.Bytes, UnackedBytes: m.UnackedBytes, Consumers: m.Consumers,
			Published: m.Published, Delivered: m.Delivered, Settled: m.Settled, Fates: FatesOf(m.Fates),
			Scheduled: m.Scheduled, Deferred: m.Deferred, Retrying: m.Retrying, SubQueueMessages: hub.SubQueueMessages(q), StateBytes: m.StateBytes,
		},
		Messages: m.Ready + m.Unacked, Type: typeOf(spec), Session: q.IsSession(), Connection: q.ExclusiveTo(),
	}
	out.Rates, out.History = s.sampler.tracks.ofQueue(q, history)
	if q.IsSubQueue() {
		out.Parent = strings.TrimSuffix(q.Name(), object.DeadLetterSuffix)
	} else if !out.Session {
		applied := v.Queues.PoliciesOf(q)
		out.Policy, out.OperatorPolicy = applied.Policy, applied.Operator
		out.Definition, out.Effective = v.Policies().Definition(applied), applied.Arguments
		out.Owner = s.hub.OwnerOf(object.Key{Kind: object.KindQueue, VirtualHost: v.Name(), Name: q.Name()})
		if buries, _, _ := applied.Arguments.Bool(object.DeadLetterQueue); buries && q.Durable() || out.SubQueueMessages > 0 {
			out.SubQueue = q.Name() + object.DeadLetterSuffix
		}
	}
	return out
}

// sessionQueuePrefix precedes the client id in the name of a session's queue.
const sessionQueuePrefix = "mqtt-subscription-"

// findQueue returns a queue to look at, which may be exclusive, a sub-queue, or belong to a session.
func (c *Caller) findQueue(v *hub.VirtualHost, name string) (*hub.Queue, error) {
	if q := v.Queues.LookupAny(name); q != nil {
		return q, nil
	}
	if id, ok := strings.CutPrefix(name, sessionQueuePrefix); ok {
		if session := v.Sessions().Lookup(id); session != nil && c.seesQueue(v, session.Queue()) {
			return session.Queue(), nil
		}
	}
	return nil, noQueue(v, name)
}

func noQueue(v *hub.VirtualHost, name string) error {
	return errcode.Errorf(errcode.NotFound, "no queue '%s' in vhost '%s'", name, v.Name())
}

// Queue returns a queue with its history, its consumers and its bindings.
func (s *Service) Queue(c *Caller, vhost, name string) (out client.QueueDetails, err error) {
	v, err := s.visibleHost(c, vhost)
	if err != nil {
		return out, err
	}
	q, err := c.findQueue(v, name)
	if err != nil {
		return out, err
	}
	consumers, err := s.listConsumers(c, []*hub.Queue{q}, Query{})
	if err != nil {
		return out, err
	}
	bindings, err := bindingTable.list(c, c.appendBindings(nil, v, v.Router().BindingsOf(q), true), Query{})
	if err != nil {
		return out, err
	}
	out.Queue, out.Permitted, out.Warnings = s.describeQueue(v, q, true), c.permitted(v, q), warningsOf(q)
	if out.Consumers, err = collect(c, consumers); err != nil {
		return out, err
	}
	out.Bindings, err = collect(c, bindings)
	return out, err
}

// permitted returns client.QueueDetails.Permitted.
func (c *Caller) permitted(v *hub.VirtualHost, q *hub.Queue) (actions []string) {
	access, err := c.in(v.Name())
	if err != nil || q.IsSession() || q.Exclusive() {
		return nil
	}
	for _, a := range []struct {
		name    string
		refusal error
	}{{"read", access.Read(auth.OnQueue, q.Name())}, {"publish", v.Queues.MaySendTo(access, q.Name())}, {"bind", access.Write(auth.OnQueue, q.Name())}, {"delete", access.Configure(auth.OnQueue, q.Name())}} {
		if a.refusal == nil && (a.name == "read" || !q.IsSubQueue()) {
			actions = append(actions, a.name)
		}
	}
	return actions
}

// warningsOf returns client.QueueDetails.Warnings.
func warningsOf(q *hub.Queue) (warnings []string) {
	unknown := catalog.UnknownQueueArguments(q.Spec().Arguments)
	if err := known.CheckQueueArguments(q.Spec().Arguments); err != nil { // an earlier version has stored it
		warnings = append(warnings, "the "+err.Error())
	}
	if b := q.Backlog().Status(); b.Full {
		warnings = append(warnings, "the backlog has used up its share: its publishers wait until it is consumed or purged")
	} else if b.Fill >= hub.LargeFill {
		warnings = append(warnings, fmt.Sprintf("the backlog has used up %.0f %% of its share, beyond which its publishers wait", 100*b.Fill))
	}
	slices.Sort(unknown)
	for _, name := range unknown {
		warnings = append(warnings, "the argument "+name+" has no effect: the broker does not know it")
	}
	return warnings
}

// DeclareQueue declares a queue as an AMQP client does. With an empty name the broker chooses a name.
func (s *Service) DeclareQueue(ctx context.Context, c *Caller, vhost, name string, spec object.QueueSpec) (client.Declared, error) {
	v, access, err := s.connect(c, vhost)
	if err != nil {
		return client.Declared{}, err
	}
	if err := checkDeclaration(s.hub.Limits(), name, spec.Arguments); err != nil {
		return client.Declared{}, err
	}
	before := v.Queues.Lookup(name)
	q, err := v.Queues.Declare(ctx, access, hub.QueueDeclaration{Name: name, Spec: spec})
	if err != nil {
		return client.Declared{}, err
	}
	if q != before {
		c.actor.Change("queue created", "vhost", v.Name(), "queue", q.Name(), "spec", spec)
	}
	return client.Declared{Name: q.Name(), Created: q != before}, nil
}

// DeleteQueue deletes a queue as an AMQP client does, but a queue that does not exist is an error.
func (s *Service) DeleteQueue(ctx context.Context, c *Caller, vhost, name string, on client.Conditions) (client.Removed, error) {
	v, access, err := s.connect(c, vhost)
	if err != nil {
		return client.Removed{}, err
	}
	if err := access.Configure(auth.OnQueue, name); err != nil {
		return client.Removed{}, err
	}
	q, err := v.Queues.Get(name, noConnection)
	if err != nil { // it must then delete nothing, also no queue that is declared meanwhile
		return client.Removed{}, err
	}
	m := q.Metrics()
	setAside := m.DeadLetters + hub.SubQueueMessages(q)
	notReady := m.Unacked + m.Scheduled + m.Deferred + m.Retrying + setAside
	n, err := v.Queues.Delete(ctx, access, name, noConnection, on.IfUnused, on.IfEmpty)
	if on.IfEmpty && setAside > 0 && errcode.CodeOf(err) == errcode.Precondition {
		err = errcode.Wrapf(errcode.Precondition, err, "%v: it has set messages aside, which \"turnstone queues return\" returns or discards", err)
	}
	if err != nil {
		return client.Removed{}, err
	}
	if !on.IfEmpty {
		n += notReady
	}
	s.options.logAction(c, "queue deleted", "vhost", v.Name(), "queue", name, "messages", n)
	return client.Removed{Messages: n}, nil
}

// Purge removes the messages of a queue that are with no consumer. It needs the permission to read the queue.
func (s *Service) Purge(c *Caller, vhost, name string) (client.Removed, error) {
	q, err := s.readable(c, vhost, name)
	if err != nil {
		return client.Removed{}, err
	}
	n, err := q.Purge()
	_, stopped := q.Exists() // a request that is under way outlives the queues, which then seem empty
	if err = cmp.Or(err, stopped); err != nil {
		return client.Removed{}, errcode.Wrap(errcode.Unavailable, "cannot purge queue '"+name+"': "+err.Error(), err)
	}
	s.options.logAction(c, "queue purged", "vhost", q.VirtualHost(), "queue", name, "messages", n)
	return client.Removed{Messages: n}, nil
}
