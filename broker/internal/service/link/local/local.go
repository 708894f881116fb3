// Package local is the end of a link in this broker. It reads and publishes through package inproc, with the rights of the link's user.
//
// A source without a queue of its own gathers the messages of its exchange or its topics in a durable queue, the buffer. So they wait
// there while the link is paused, moves to another node, or cannot reach its target.
package local

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/inproc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Options configure New.
type Options struct {
	end.Options
	Hub *hub.Hub
	// Access has the rights of the link's user in the end's virtual host.
	Access *auth.Access
	// Buffer is the name of the end's buffer; empty if it has none.
	Buffer string
	// SourceQueue is the queue in the end's virtual host from which the link takes the messages for this end; empty for none.
	SourceQueue string
	// Source is that queue in any virtual host of this broker; zero if the messages come from another broker.
	Source object.Key
	// SendsRetained means that a source of topics begins with their retained messages.
	SendsRetained bool
	// StartsSlowly means that a source takes only as many messages as are settled soon; see prefetch.
	StartsSlowly bool
	// IsCurrent reports whether the end belongs to the newest spec. It is nil unless that spec's end may declare the buffer meanwhile.
	IsCurrent func() bool
	// Dropped gets from Count how many messages the buffer has lost for lack of room; nil for no count.
	Dropped *atomic.Uint64
}

// An End is a queue, an exchange or the topics of a virtual host. It implements end.End and end.Queue.
type End struct {
	Options
	retainedSent   atomic.Bool
	wasBound       atomic.Bool // its buffer has had its bindings
	bufferSelector string      // leaves other messages in the buffer
}

// New returns an end in this broker.
func New(o Options) *End { return &End{Options: o} }

// Close implements end.End.
func (e *End) Close() {}

func (e *End) queue() string { return cmp.Or(e.Buffer, e.End.Queue) }

// findSource returns the queue of Options.Source; nil if there is none.
func (e *End) findSource() *hub.Queue {
	if e.Source.Name == "" {
		return nil
	}
	v, err := e.Hub.VirtualHost(e.Source.VirtualHost)
	if err != nil {
		return nil
	}
	return v.Queues.Lookup(e.Source.Name)
}

// Declare implements end.Queue.
func (e *End) Declare(ctx context.Context) error {
	client, err := inproc.Connect(e.Hub, e.Access)
	if err != nil || e.queue() == "" {
		return err
	}
	v := client.Host()
	d := hub.QueueDeclaration{Name: e.queue(), Passive: true}
	q, err := v.Queues.Declare(ctx, e.Access, d)
	if e.Buffer != "" && e.IsCurrent != nil && !e.IsCurrent() { // the change may have deleted the buffer
		return nil
	}
	if errcode.CodeOf(err) == errcode.NotFound && (!e.End.Predeclared || e.Buffer != "") {
		d.Passive, d.Spec = false, object.QueueSpec{Durable: true, Arguments: e.End.QueueArguments}
		q, err = v.Queues.Declare(ctx, e.Access, d)
	}
	if err != nil || e.Buffer == "" {
		return err
	}
	if err := e.own(ctx, q); err != nil {
		return err
	}
	return e.bind(ctx, v)
}

// own marks a queue as the link's buffer, and gives it the link's arguments.
func (e *End) own(ctx context.Context, q *hub.Queue) error {
	if err := e.Access.Configure(auth.OnQueue, e.Buffer); err != nil {
		return err
	}
	spec := q.Spec()
	for _, name := range []string{"x-dead-letter-exchange", "x-dead-letter-routing-key", object.ForwardExchange, object.ForwardRoutingKey} { // only a declaration checks the rights for these
		if spec.Arguments[name] != e.End.QueueArguments[name] {
			return fmt.Errorf("queue %q has another %s than the link asks for: delete the queue, and the link makes a new one", e.Buffer, name)
		}
	}
	arguments := object.Arguments{}
	if kind, ok := spec.Arguments[object.QueueType]; ok { // it may be the default type of the virtual host
		arguments[object.QueueType] = kind
	}
	maps.Copy(arguments, e.End.QueueArguments)
	o, err := object.New(object.KindQueue, e.Access.VirtualHost(), e.Buffer, object.QueueSpec{Durable: true, Arguments: arguments})
	if err != nil {
		return err
	}
	o.Ref = e.Link.String()
	results, err := e.Hub.Apply(ctx, object.LinkOwner, []object.Change{{Object: o, Adopt: object.AdoptUnowned}}, hub.ApplyOptions{})
	if err == nil && results[0].Reason != "" {
		err = fmt.Errorf("cannot use queue %q for the link: %s", e.Buffer, results[0].Message)
	}
	return err
}

// bindings returns the bindings that the buffer needs.
func (e *End) bindings(v *hub.VirtualHost) (wanted []hub.Binding) {
	if e.End.Exchange != "" {
		wanted = append(wanted, hub.Binding{Source: e.End.Exchange, Destination: e.Buffer, Key: e.End.RoutingKey})
	}
	for _, f := range e.Filters {
		key := BindingKey(v.TopicMapping().Key(f.Filter))
		wanted = append(wanted, hub.Binding{Source: e.Hub.Configuration().MQTT.Exchange, Destination: e.Buffer, Key: key})
	}
	return wanted
}

// Rebind brings back bindings that the buffer has lost, as with an exchange that was deleted.
func (e *End) Rebind(ctx context.Context) error {
	v, err := e.Hub.VirtualHost(e.Access.VirtualHost())
	if err != nil || !e.wasBound.Load() || v.Queues.Lookup(e.Buffer) == nil {
		return nil // the pump reports what is missing
	}
	if len(without(e.bindings(v), v.Exchanges.BindingsOf(e.Buffer))) > 0 {
		return e.bind(ctx, v)
	}
	return nil
}

// without returns the bindings whose source and key none of some others has.
func without(bindings, others []hub.Binding) []hub.Binding {
	isOther := make(map[[2]string]bool, len(others))
	for _, b := range others {
		isOther[[2]string{b.Source, b.Key}] = true
	}
	return slices.DeleteFunc(slices.Clone(bindings), func(b hub.Binding) bool { return isOther[[2]string{b.Source, b.Key}] })
}

// bind gives the buffer the bindings of the link, and no others.
func (e *End) bind(ctx context.Context, v *hub.VirtualHost) error {
	wanted := e.bindings(v)
	present := v.Exchanges.BindingsOf(e.Buffer)
	if e.IsCurrent != nil && !e.IsCurrent() { // asked afterwards, so no binding of a newer spec is removed
		return nil
	}
	for _, b := range without(present, wanted) {
		if err := v.Exchanges.Unbind(ctx, e.Access, b); err != nil {
			return err
		}
	}
	for _, b := range wanted {
		if err := v.Exchanges.Bind(ctx, e.Access, b); err != nil {
			return err
		}
	}
	e.wasBound.Store(true)
	return nil
}

// BindingKey returns the key of a binding that matches at least the topics of a filter, whose levels are words already.
func BindingKey(filter string) string {
	words := strings.Split(filter, ".")
	for i, word := range words {
		if word == "+" {
			words[i] = "*"
		}
	}
	return strings.Join(words, ".")
}

// Check returns an error if the link's user may no longer read the end's queue, or what its buffer is bound to.
func (e *End) Check() error {
	v, err := e.Hub.VirtualHost(e.Access.VirtualHost())
	if err != nil {
		return err
	}
	for _, b := range v.Exchanges.BindingsOf(e.Buffer) {
		if err := v.Exchanges.MayRead(e.Access, b); err != nil {
			return err
		}
	}
	return e.Access.Read(auth.OnQueue, e.queue())
}

// ToDrop returns an end whose source takes some messages out of the buffer. The end's own next source begins with the retained messages
// again, since the buffer may have had newer ones.
func (e *End) ToDrop(which object.LinkDrop) *End {
	e.retainedSent.Store(false)
	drop := New(e.Options)
	drop.SendsRetained = false
	if which == object.LinkDropQoS0 {
		drop.bufferSelector = "JMSDeliveryMode = 'NON_PERSISTENT'"
	}
	return drop
}

// TakesBack reports whether the end's queue outlasts its source, and so keeps the messages that the source gives back.
func (e *End) TakesBack() bool {
	v, err := e.Hub.VirtualHost(e.Access.VirtualHost())
	if err != nil {
		return false
	}
	q := v.Queues.Lookup(e.queue())
	return q == nil || !q.Spec().AutoDelete
}

// Renew keeps a queue with x-expires while the link waits without a consumer, as the count of another broker's queue does.
func (e *End) Renew() {
	v, err := e.Hub.VirtualHost(e.Access.VirtualHost())
	if err != nil {
		return
	}
	if q, err := v.Queues.Find(e.Access, e.queue(), 0); err == nil {
		q.Redeclare() //nolint:errcheck // the next call tries again
	}
}

// Count implements end.Queue.
func (e *End) Count(context.Context) (end.Counts, error) {
	v, err := e.Hub.VirtualHost(e.Access.VirtualHost())
	if err != nil {
		return end.Counts{}, err
	}
	q, err := v.Queues.Find(e.Access, e.queue(), 0)
	if err != nil {
		return end.Counts{}, err
	}
	if e.Dropped != nil {
		if n, err := q.Overflowed(); err == nil {
			e.Dropped.Store(uint64(n))
		}
	}
	counts := q.Count()
	_, err = q.Exists() // without a leader, the counts are those of a replica that may be behind
	return end.Counts{Ready: counts.Ready, Consumers: counts.Consumers}, err
}
