package rabbitapi

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// links returns the status of a component's links in the path's virtual host.
func (a *API) links(r *request, component string) ([]client.Link, error) {
	l, err := a.service.Links(r.caller, r.scope())
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Collect(l.Items), func(l client.Link) bool { return definitions.ComponentOf(l.Spec) != component }), nil
}

// linkFields returns the fields that shovels and links of federation share.
func (a *API) linkFields(l client.Link, p client.LinkProgress) fields {
	return fields{"vhost": l.VirtualHost, "node": cmp.Or(l.Node, a.options.Node), "timestamp": cmp.Or(p.Since, time.Now()).UTC().Format(time.DateTime)}
}

func (a *API) shovels(r *request) ([]client.Link, error) { return a.links(r, definitions.Shovel) }

// getShovel responds with the fields of a shovel's parameter, as RabbitMQ 4.2 does, and with its status. It has no secrets.
func (a *API) getShovel(r *request, all []client.Link) error {
	l, err := find(slices.Values(all), func(l client.Link) bool { return l.Name == r.path["name"] })
	if err != nil {
		return err
	}
	out := a.shovelOf(l)
	maps.Copy(out, linkParameterOf(r, link{linkKey(r), l.Spec}))
	return r.reply(out)
}

// deleteShovel also succeeds for a shovel that does not exist, as in RabbitMQ.
func (p linkParameters) deleteShovel(r *request) error {
	if _, err := p.service.Object(r.caller, hostKey(r.path["vhost"])); err != nil {
		return err
	}
	err := p.delete(r)
	if err != nil && statusOf(err) == http.StatusNotFound {
		return r.done(nil)
	}
	return err
}

func (a *API) shovelOf(l client.Link) fields {
	out := a.linkFields(l, l.LinkProgress)
	out["name"], out["type"], out["state"] = l.Name, "dynamic", "running"
	out["forwarded"], out["pending"], out["remaining"], out["remaining_unacked"] = l.Moved, l.InFlight, "unlimited", "unlimited"
	if l.Remaining != nil {
		out["remaining"], out["remaining_unacked"] = *l.Remaining, *l.Remaining
	}
	switch l.State {
	case client.LinkStarting:
		out["state"] = "starting"
	case client.LinkRetrying:
		out["state"], out["reason"] = "terminated", l.Error
	case client.LinkPaused:
		out["state"], out["reason"] = "terminated", "paused"
	default:
		out["blocked_status"] = "running"
	}
	for side, e := range map[string]*object.LinkEnd{"src_": &l.Spec.Source, "dest_": &l.Spec.Target} {
		out[side+"uri"], out[side+"protocol"] = definitions.LocationOf(l.VirtualHost, e), cmp.Or(e.Protocol, object.LinkAMQP091)
		for name, value := range map[string]string{"queue": e.Queue, "exchange": e.Exchange, "exchange_key": e.RoutingKey, "address": e.Address} {
			if value != "" {
				out[side+name] = value
			}
		}
	}
	return out
}

// restartShovel pauses and resumes a link, whose node then starts it anew. A paused link stays paused.
func (p linkParameters) restartShovel(r *request) error {
	if err := p.service.MayApply(r.caller, linkKey(r)); err != nil {
		return err
	}
	p.editing.Lock()
	defer p.editing.Unlock()
	l, err := p.find(r)
	if err != nil || l.spec.Paused {
		return r.done(err)
	}
	r.Request = r.WithContext(context.WithoutCancel(r.Context())) // a client that leaves must not leave the link paused
	for _, l.spec.Paused = range []bool{true, false} {
		if _, err := p.store(r, l.Key, l.spec); err != nil {
			return err
		}
	}
	return r.done(nil)
}

// federationStates has RabbitMQ's words for the states of a link. Its word for the other states is "running".
var federationStates = map[client.LinkState]string{client.LinkStarting: "starting", client.LinkRetrying: "error", client.LinkPaused: "shutdown"}

// federationLinks returns an item for each federated exchange or queue of each upstream.
func (a *API) federationLinks(r *request) (all []fields, err error) {
	upstreams, err := a.links(r, definitions.Upstream)
	for _, l := range upstreams {
		for _, f := range l.Flows {
			kind, name, upstream := "exchange", f.Exchange, l.Spec.Source.Exchange
			if f.Queue != "" {
				kind, name, upstream = "queue", f.Queue, l.Spec.Source.Queue
			}
			out := a.linkFields(l, f.LinkProgress)
			out["type"], out[kind], out["upstream_"+kind] = kind, name, cmp.Or(upstream, name)
			out["upstream"], out["uri"], out["status"] = l.Name, l.Spec.Source.Location(), cmp.Or(federationStates[f.State], "running")
			const idDigits = 8
			out["id"] = object.Key{Kind: object.Kind(kind + " " + name), VirtualHost: l.VirtualHost, Name: l.Name}.Sum().String()[:idDigits]
			if f.State == client.LinkRetrying {
				out["error"] = f.Error
			}
			all = append(all, out)
		}
	}
	return all, err
}
