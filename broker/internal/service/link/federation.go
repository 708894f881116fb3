package link

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/policy"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/amqp091"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/local"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// How many exchanges and queues one link federates, and all links of a node. Each has connections of its own, and clients can declare them.
const (
	maxFederated       = 1000
	maxFederatedOnNode = 4 * maxFederated
)

// federated counts the federation of a node.
type federated struct {
	links atomic.Int64
	flows budget.Places
}

// federation is the planner of a link of mode object.LinkFederate. It has a flow for each exchange and queue that a policy selects.
type federation struct {
	*run
	seen    [2]uint64 // the revision of the catalogue, and the generation of the router
	notTill time.Time
	err     error
}

// follow looks at all exchanges and queues when any has changed. All links of a node together spend at most a tenth of the time on that.
func (p *federation) follow(ctx context.Context) error {
	began, now := time.Now(), [2]uint64{p.Hub.Catalog().Revision(), p.host.Router().Generation()}
	if now == p.seen && p.err == nil || began.Before(p.notTill) {
		return p.err
	}
	wanted := p.selected()
	pause := 10 * time.Since(began) * time.Duration(p.federated.links.Load())
	p.seen, p.notTill, p.err = now, time.Now().Add(pause), nil
	p.stopUnwanted(wanted)
	flows := p.currentFlows()
	for _, f := range flows {
		delete(wanted, f.key)
	}
	room := maxFederated - len(flows)
	for key := range wanted {
		f, err := p.newFederated(key)
		if err == nil && (room <= 0 || !p.federated.flows.Take(p.object.VirtualHost, maxFederatedOnNode)) {
			err = fmt.Errorf("policies select too many exchanges and queues: a link federates %d, and a node %d: narrow their patterns", maxFederated, maxFederatedOnNode)
		}
		if err != nil {
			p.err = err
			break
		}
		room--
		p.startFlow(ctx, f)
	}
	return p.err
}

// stopUnwanted stops the flows that no policy selects. Messages that wait upstream are discarded only if their exchange was deleted.
func (p *federation) stopUnwanted(wanted map[flowKey]bool) {
	for _, isDeleted := range []bool{true, false} {
		ends := p.stopFlows(func(key flowKey) bool {
			_, exists := p.host.Router().Exchange(key.exchange)
			return !wanted[key] && (!isDeleted || !exists)
		})
		p.tidy(ends, nil, isDeleted)
	}
}

// selected returns the exchanges and queues whose policies name the link. It leaves out those that links and connections keep for themselves.
func (p *federation) selected() map[flowKey]bool {
	policies, wanted := p.host.Policies(), make(map[flowKey]bool)
	names := func(a policy.Applied) bool {
		definition := policies.Definition(a)
		set, inSet := definition[object.FederationUpstreamSet].(string)
		return definition[object.FederationUpstream] == p.object.Name || inSet && (set == object.AllUpstreams || slices.Contains(p.spec.Federation.Sets, set))
	}
	for _, x := range p.host.Router().Exchanges() {
		if x.Name != "" && !x.Spec.Internal && names(policies.Exchange(x.Name, x.Spec.Arguments)) {
			wanted[flowKey{direction: object.LinkForward, exchange: x.Name}] = true
		}
	}
	for _, q := range p.host.Queues.Append(nil) {
		name := q.Name()
		internal := slices.ContainsFunc([]string{"federation: ", "link:", "link-reverse:", "amq."}, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
		if !internal && !q.Exclusive() && names(p.host.Queues.PoliciesOf(q)) {
			wanted[flowKey{direction: object.LinkForward, queue: name}] = true
		}
	}
	return wanted
}

func (p *federation) newFederated(key flowKey) (*flow, error) {
	upstream := p.spec.Source
	o, err := p.endOptions(&upstream, object.LinkForward)
	switch {
	case err != nil:
		return nil, err
	case key.queue != "":
		return p.federateQueue(key, o)
	}
	return p.federateExchange(key, o)
}

// federateQueue returns a flow that takes the messages for which the upstream queue's own consumers have no room.
func (p *federation) federateQueue(key flowKey, o end.Options) (*flow, error) {
	o.End.Queue, o.End.Exchange, o.End.QueueArguments = cmp.Or(o.End.Queue, key.queue), "", nil
	if q := p.host.Queues.Lookup(key.queue); q != nil {
		o.End.QueueArguments = q.Spec().Arguments // for an upstream queue that is missing
	}
	arguments := object.Arguments{"x-priority": int64(-1)}
	maps.Copy(arguments, o.End.ConsumerArguments)
	o.End.ConsumerArguments = arguments
	target := p.localEnd(object.LinkEnd{Queue: key.queue, Predeclared: true})
	f := p.newFlow(key, amqp091.New(o), target)
	f.demand = &federatedDemand{queue: target, limit: p.spec.InFlight(), isConsumed: func(ctx context.Context) bool {
		return p.IsConsumed(ctx, object.Key{Kind: object.KindQueue, VirtualHost: p.object.VirtualHost, Name: key.queue})
	}}
	var err error
	f.prepare, err = p.newPreparer(object.LinkForward)
	return f, err
}

// federateExchange returns a flow that gets what is bound to an exchange here.
func (p *federation) federateExchange(key flowKey, o end.Options) (*flow, error) {
	router := p.host.Router()
	spec, _ := router.Exchange(key.exchange)
	upstream := amqp091.NewUpstream(o, amqp091.Downstream{
		Cluster: p.Hub.FederationName(), Name: key.exchange, Spec: spec, Version: router.Generation,
		Bindings: func() (all []object.BindingSpec) {
			for _, b := range router.BindingsFrom(key.exchange) {
				if b.Form == topic.MQTT {
					b.Key = local.BindingKey(p.host.TopicMapping().Key(b.Key))
				}
				all = append(all, object.BindingSpec{RoutingKey: b.Key, Arguments: b.Arguments})
			}
			return all
		},
	})
	f := p.newFlow(key, upstream, p.localEnd(object.LinkEnd{Exchange: key.exchange}))
	prepare, err := p.newPreparer(object.LinkForward)
	f.prepare = func(m *message.Message, redelivered bool) verdict {
		if !upstream.Forward(m, redelivered) {
			return skip
		}
		return prepare(m, redelivered)
	}
	return f, err
}
