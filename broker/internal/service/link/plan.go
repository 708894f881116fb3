package link

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/amqp091"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/amqp10"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/dial"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/local"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/mqtt"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/webhook"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A flowKey identifies a flow in its link.
type flowKey struct {
	direction       object.LinkDirection
	exchange, queue string // the federated one
}

// planner returns the function that starts and stops the flows of a run as its spec asks. That function is called from time to time, and
// returns why flows are missing.
func (r *run) planner() func(context.Context) error {
	start, started := r.startDirections, false
	switch {
	case r.rule != nil:
		start = r.startRule
	case r.spec.Mode == object.LinkFederate:
		return (&federation{run: r}).follow
	}
	return func(ctx context.Context) error {
		if started {
			return nil
		}
		err := start(ctx)
		started = err == nil
		return err
	}
}

// startDirections starts the flows of a link with a source and a target.
func (r *run) startDirections(ctx context.Context) error {
	source, err := r.newEnd(object.LinkForward)
	if err != nil {
		return fmt.Errorf("source: %w", err)
	}
	target, err := r.newEnd(object.LinkReverse)
	if err != nil {
		return fmt.Errorf("target: %w", err)
	}
	var flows []*flow
	for _, d := range []object.LinkDirection{object.LinkForward, object.LinkReverse} {
		if catalog.Reads(&r.spec, d) {
			f := r.newFlow(flowKey{direction: d}, source, target)
			f.shelf = r.newShelf(d)
			if f.prepare, err = r.newPreparer(d); err != nil {
				return err
			}
			flows = append(flows, f)
		}
		source, target = target, source
	}
	if len(flows) == 2 {
		flows[0].opposite, flows[1].opposite = flows[1], flows[0]
	}
	if r.spec.Mode == object.LinkFollowConsumers {
		followConsumers(flows[0], flows[1])
	}
	for _, f := range flows {
		r.startFlow(ctx, f)
	}
	return nil
}

// endsOf returns the end at which the messages of a direction begin, and the other end.
func endsOf(s *object.LinkSpec, d object.LinkDirection) (from, to *object.LinkEnd) {
	if d == object.LinkReverse {
		return &s.Target, &s.Source
	}
	return &s.Source, &s.Target
}

func opposite(d object.LinkDirection) object.LinkDirection {
	if d == object.LinkReverse {
		return object.LinkForward
	}
	return object.LinkReverse
}

// prefixesOf returns the prefixes of a topic at the two ends of a direction.
func prefixesOf(t object.LinkTopic, d object.LinkDirection) (from, to string) {
	if d == object.LinkReverse {
		return t.TargetPrefix, t.SourcePrefix
	}
	return t.SourcePrefix, t.TargetPrefix
}

// identity returns the end.Options.Identity of the end at which a direction begins.
func (r *run) identity(d object.LinkDirection) string {
	return "ts" + object.SumOf(fmt.Append(nil, r.Hub.Incarnation(), r.object.Key, d)).String()[:18]
}

// endOptions returns the options of an end at which a direction begins.
func (r *run) endOptions(e *object.LinkEnd, d object.LinkDirection) (o end.Options, err error) {
	o = end.Options{
		Link: r.object.Key, Spec: &r.spec, End: e, Identity: r.identity(d), Writes: catalog.Reads(&r.spec, opposite(d)),
		MaxMessageBytes: r.maxBytes, Budget: r.Hub.Budget(), Logger: r.Logger,
	}
	for _, t := range r.spec.Topics {
		if prefix, _ := prefixesOf(t, d); t.Goes(d) {
			o.Filters = append(o.Filters, end.Filter{Filter: prefix + t.Filter, QoS: t.MaxQoS()})
		}
	}
	if len(e.URLs) > 0 {
		guard, rules := r.Network, r.rules
		guard.Rules = func() dial.Rules { return rules }
		if o.Dialer, err = dial.New(e, &guard); err == nil {
			o.Dialer.Logger = r.Logger
		}
	}
	return o, err
}

// newEnd returns the end at which a direction begins.
func (r *run) newEnd(d object.LinkDirection) (end.End, error) {
	e, other := endsOf(&r.spec, d)
	if r.spec.Mode == object.LinkOnce && e.Queue != "" && d == object.LinkForward { // a misspelt queue would be declared, and count as moved
		e = new(*e)
		e.Predeclared = true
	}
	o, err := r.endOptions(e, d)
	if err != nil {
		return nil, err
	}
	switch e.Speaks() {
	case object.LinkLocal:
		access, err := r.access.In(cmp.Or(e.VirtualHost, r.object.VirtualHost))
		if err != nil {
			return nil, err
		}
		retains := other.Speaks().IsMQTT() && !other.MQTT.NoRetain || other.Speaks() == object.LinkLocal && other.Queue+other.Exchange+other.RoutingKey == ""
		settings := local.Options{Options: o, Hub: r.Hub, Access: access, Buffer: catalog.BufferOf(o.Link, &r.spec, d).Name, SendsRetained: retains && len(o.Filters) > 0}
		settings.IsCurrent = r.isCurrent
		if other.Speaks() == object.LinkLocal {
			name := cmp.Or(other.Queue, catalog.BufferOf(o.Link, &r.spec, opposite(d)).Name)
			settings.Source = object.Key{Kind: object.KindQueue, VirtualHost: cmp.Or(other.VirtualHost, r.object.VirtualHost), Name: name}
		}
		if settings.Source.VirtualHost == access.VirtualHost() && len(r.spec.Topics) == 0 {
			settings.SourceQueue = settings.Source.Name
		}
		return local.New(settings), nil
	case object.LinkAMQP091:
		return amqp091.New(o), nil
	case object.LinkAMQP10:
		return amqp10.New(o), nil
	case object.LinkMQTT311, object.LinkMQTT5:
		return mqtt.New(o), nil
	}
	return webhook.New(o)
}

// localEnd returns a target in the link's virtual host that is no end of its spec.
func (r *run) localEnd(e object.LinkEnd) *local.End {
	o := end.Options{Link: r.object.Key, Spec: &r.spec, End: &e, Writes: true, Logger: r.Logger}
	return local.New(local.Options{Options: o, Hub: r.Hub, Access: r.access})
}

// PrepareLink makes the buffers of a link with their bindings, whichever node is to run it. The link has all messages that come afterwards.
func PrepareLink(ctx context.Context, h *hub.Hub, key object.Key) error {
	o, exists := h.Catalog().Get(key)
	if !exists {
		return nil // it has done its work
	}
	spec, _ := specOf(&o)
	for _, d := range []object.LinkDirection{object.LinkForward, object.LinkReverse} {
		if spec.Mode == object.LinkFederate || catalog.BufferOf(key, &spec, d).Name == "" {
			continue
		}
		r, err := runToPrepare(h, key)
		if err != nil {
			return err
		}
		source, err := r.newEnd(d)
		if buffer, ok := source.(*local.End); ok {
			err = buffer.Declare(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// runToPrepare returns a run that has the rights of its user, and is not started.
func runToPrepare(h *hub.Hub, key object.Key) (r *run, err error) {
	o, exists := h.Catalog().Get(key)
	if !exists {
		return nil, fmt.Errorf("no %s", key)
	}
	r = newRun(Options{Hub: h, Logger: slog.New(slog.DiscardHandler)}, &o)
	r.access, err = r.login()
	return r, err
}
