package amqp091

import (
	"cmp"
	"context"
	"maps"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// An upstream keeps a queue at the other broker, which gets what is bound to the federated exchange here:
//
//	exchange ──(a binding for each key that is bound here)──► internal exchange "QUEUE A" or "QUEUE B" ──► queue
//
// AMQP cannot list bindings, so after a pause the link does not know which ones it has left there. It binds the other internal
// exchange, and then deletes the former one with all its bindings. The queue misses no message in between.
//
// The names and the headers are RabbitMQ's, so brokers of both kinds form one federation.

const (
	// boundFrom is the argument of a binding that lists the brokers through which it has come, the last one first.
	boundFrom = "x-bound-from"
	// followInterval is how soon a change of the bindings goes upstream.
	followInterval = 100 * time.Millisecond
)

// A Downstream is a federated exchange of this broker.
type Downstream struct {
	Cluster, Name string
	Spec          object.ExchangeSpec
	// Version changes whenever the result of Bindings may have.
	Version func() uint64
	// Bindings returns the keys and arguments of the bindings and subscriptions that begin at the exchange.
	Bindings func() []object.BindingSpec
}

// An Upstream is the source of a federated exchange.
type Upstream struct {
	*End
	down     Downstream
	exchange string // at the peer

	// The state at the peer. It belongs to Declare, and to the goroutine of an open source.
	internal string
	bound    map[string]object.BindingSpec // by name
	version  uint64
}

// NewUpstream returns the source of a federated exchange.
func NewUpstream(o end.Options, down Downstream) *Upstream {
	u := &Upstream{End: &End{Options: o, gathers: true}, down: down, exchange: cmp.Or(o.End.Exchange, down.Name)}
	u.queue = "federation: " + u.exchange + " -> " + down.Cluster + ":" + o.Link.VirtualHost + ":" + down.Name
	if name := u.queue + " A"; frame.Shorten(name) != name {
		u.queue = "federation: " + object.SumOf([]byte(u.queue)).String()
	}
	return u
}

// Declare implements end.Queue.
func (u *Upstream) Declare(ctx context.Context) error {
	if err := u.controlled(ctx, func(c *conn) error { return cmp.Or(u.declareExchange(ctx, c), u.declareQueue(ctx, c)) }); err != nil {
		return err
	}
	a, b := u.queue+" A", u.queue+" B"
	hasA, errA := u.exists(ctx, a)
	hasB, errB := u.exists(ctx, b)
	switch {
	case errA != nil || errB != nil:
		return cmp.Or(errA, errB)
	case hasA && hasB: // a change was interrupted, and either may have old bindings: B takes over, and A begins anew
		if err := u.replace(ctx, a, b); err != nil {
			return err
		}
	case hasA:
		a, b = b, a
	}
	return u.replace(ctx, b, a)
}

// declareExchange makes the upstream exchange like the federated one, if it is missing.
func (u *Upstream) declareExchange(ctx context.Context, c *conn) error {
	_, err := call[*frame.ExchangeDeclareOk](ctx, c, &frame.ExchangeDeclare{Exchange: u.exchange, Passive: true})
	if s := u.down.Spec; hasCode(err, frame.NotFound) {
		_, err = call[*frame.ExchangeDeclareOk](ctx, c, &frame.ExchangeDeclare{
			Exchange: u.exchange, Type: s.Type, Durable: s.Durable, AutoDelete: s.AutoDelete, Arguments: frame.NewTable(s.Arguments),
		})
	}
	return err
}

func (u *Upstream) exists(ctx context.Context, exchange string) (bool, error) {
	err := u.request[*frame.ExchangeDeclareOk](ctx, &frame.ExchangeDeclare{Exchange: exchange, Passive: true})
	if hasCode(err, frame.NotFound) {
		return false, nil
	}
	return err == nil, err
}

// replace gives an internal exchange all bindings, and then deletes the former one.
func (u *Upstream) replace(ctx context.Context, former, next string) error {
	internal := &frame.ExchangeDeclare{Exchange: next, Type: object.ExchangeFederation, Durable: true, AutoDelete: true, Internal: true}
	internal.Arguments = frame.NewTable(map[string]any{
		object.FederationMaxHops: int64(u.Spec.Hops()), object.FederationDownstream: u.down.Cluster, object.FederationDownstreamVHost: u.Link.VirtualHost,
	})
	there, err := u.exists(ctx, next)
	if err == nil && !there && u.request[*frame.ExchangeDeclareOk](ctx, internal) != nil { // a broker without that type sends all messages, and Forward checks them
		internal.Type, internal.Arguments = object.ExchangeFanout, nil
		err = u.request[*frame.ExchangeDeclareOk](ctx, internal)
	}
	if err != nil {
		return err
	}
	u.internal, u.bound = next, make(map[string]object.BindingSpec)
	return u.controlled(ctx, func(c *conn) error {
		if _, err := call[*frame.QueueBindOk](ctx, c, &frame.QueueBind{Queue: u.queue, Exchange: next}); err != nil {
			return err
		}
		if err := u.change(ctx, c, u.wanted()); err != nil {
			return err
		}
		_, err := call[*frame.ExchangeDeleteOk](ctx, c, &frame.ExchangeDelete{Exchange: former})
		return err
	})
}

// wanted returns the bindings that the peer needs, by name.
func (u *Upstream) wanted() map[string]object.BindingSpec {
	u.version = u.down.Version()
	wanted := make(map[string]object.BindingSpec)
	for _, b := range u.down.Bindings() {
		if b, travels := u.onward(b); travels {
			wanted[b.Name()] = b
		}
	}
	return wanted
}

// onward returns a binding as the peer gets it. A binding travels as far against the messages as those may travel with it, and never
// back to a broker that it has come from.
func (u *Upstream) onward(b object.BindingSpec) (_ object.BindingSpec, travels bool) {
	hops, to := int64(u.Spec.Hops()), u.peer.Load()
	way, _ := b.Arguments[boundFrom].([]any)
	if len(way) > 0 {
		last, _ := way[0].(map[string]any)
		left, _ := last["hops"].(int64)
		hops = min(hops, left-1)
	}
	if hops < 1 || object.HasVisited(way, to.cluster, to.vhost) {
		return b, false
	}
	here := map[string]any{"cluster-name": u.down.Cluster, "vhost": u.Link.VirtualHost, "exchange": u.Link.VirtualHost + ":" + u.down.Name, "hops": hops}
	arguments := object.Arguments{}
	maps.Copy(arguments, b.Arguments)
	arguments[boundFrom] = append([]any{here}, way...)
	return object.BindingSpec{RoutingKey: b.RoutingKey, Arguments: arguments}, true
}

// change makes the bindings at the peer the wanted ones. New ones come first, so that a message for both an old and a new one is not missed.
// Any client can bind a key that the peer refuses, so that is an error only if the peer has taken none.
func (u *Upstream) change(ctx context.Context, c *conn, wanted map[string]object.BindingSpec) error {
	var refusal error
	refused := 0
	for name, b := range wanted {
		if _, there := u.bound[name]; there {
			continue
		}
		_, err := call[*frame.ExchangeBindOk](ctx, c, &frame.ExchangeBind{Source: u.exchange, Destination: u.internal, RoutingKey: b.RoutingKey, Arguments: frame.NewTable(b.Arguments)})
		if isRefusal(err) {
			refusal, refused = err, refused+1
		} else if err != nil {
			return err
		}
	}
	for name, b := range u.bound {
		if _, stays := wanted[name]; stays {
			continue
		}
		_, err := call[*frame.ExchangeUnbindOk](ctx, c, &frame.ExchangeUnbind{Source: u.exchange, Destination: u.internal, RoutingKey: b.RoutingKey, Arguments: frame.NewTable(b.Arguments)})
		if err != nil && !isRefusal(err) {
			return err
		}
	}
	if u.bound = wanted; refused == len(wanted) {
		return refusal
	}
	if refused > 0 {
		u.Logger.Warn("the upstream broker refuses bindings of a federated exchange, which get no messages from there", "exchange", u.down.Name, "bindings", refused, "error", refusal)
	}
	return nil
}

func isRefusal(err error) bool {
	return hasCode(err, frame.AccessRefused) || hasCode(err, frame.PreconditionFailed)
}

// OpenSource implements end.End. It follows a Declare. The source also sends the changes of the bindings upstream.
func (u *Upstream) OpenSource(ctx context.Context, inbox *end.Inbox) (end.Source, error) {
	s, err := u.End.OpenSource(ctx, inbox)
	if err != nil {
		return nil, err
	}
	c := s.(*source).conn
	c.Spawn(func() { c.Stop(u.follow(c.Context())) })
	return s, nil
}

// follow sends the changes of the bindings upstream until that fails or ctx ends. Listing them takes a tenth of its time at most.
func (u *Upstream) follow(ctx context.Context) error {
	for pause := followInterval; syncs.Sleep(pause, ctx.Done()); {
		if u.down.Version() == u.version {
			continue
		}
		began := time.Now()
		wanted := u.wanted()
		pause = max(followInterval, 10*time.Since(began))
		if maps.EqualFunc(wanted, u.bound, func(_, _ object.BindingSpec) bool { return true }) {
			continue
		}
		if err := u.controlled(ctx, func(c *conn) error { return u.change(ctx, c, wanted) }); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// Forward adds the upstream broker to a message's header object.ReceivedFrom. It returns false for a message that has passed too many
// brokers, or this one.
func (u *Upstream) Forward(m *message.Message, redelivered bool) (goes bool) {
	from := u.peer.Load()
	mapping.Edit(m, func(b *frame.Basic) {
		entry := frame.Table(nil).With("uri", from.location).With("exchange", u.exchange).With("redelivered", redelivered).With("vhost", from.vhost)
		if from.cluster != "" {
			entry = entry.With("cluster-name", from.cluster)
		}
		list := []any{entry}
		if earlier, ok := b.Headers.Lookup(object.ReceivedFrom); ok {
			if way, _ := earlier.Any().([]any); len(way) >= u.Spec.Hops() || object.HasVisited(way, u.down.Cluster, u.Link.VirtualHost) {
				return
			}
			for _, v := range earlier.Elements() {
				list = append(list, v)
			}
			b.Headers = b.Headers.Without(object.ReceivedFrom)
		}
		b.Headers, goes = b.Headers.With(object.ReceivedFrom, list), true
	})
	return goes
}

// Remove implements end.Remover. The queue's bindings go with the internal exchanges.
func (u *Upstream) Remove(ctx context.Context, discard bool) error {
	if u.Spec.Federation.KeepUpstream {
		return nil
	}
	for _, internal := range []string{u.queue + " A", u.queue + " B"} {
		err := u.request[*frame.ExchangeDeleteOk](ctx, &frame.ExchangeDelete{Exchange: internal})
		if err != nil && !hasCode(err, frame.NotFound) {
			return err
		}
	}
	return u.deleteQueue(ctx, discard)
}

// Revise implements end.Reviser.
func (u *Upstream) Revise(ctx context.Context, next *object.LinkSpec, discard bool) error {
	if next.Mode == object.LinkFederate && next.Source.Exchange == u.Spec.Source.Exchange {
		return nil
	}
	return u.Remove(ctx, discard)
}
