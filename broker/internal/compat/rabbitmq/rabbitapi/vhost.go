package rabbitapi

import (
	"cmp"
	"maps"
	"net/http"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// noQueueType is the default queue type of a virtual host that has none.
const noQueueType = "undefined"

func hostKey(name string) object.Key { return object.Key{Kind: object.KindVirtualHost, Name: name} }

// nodeStates returns the state that every virtual host has on each node.
func (a *API) nodeStates() fields {
	states := fields{}
	all, online := a.options.Members()
	for _, name := range all {
		if states[name] = "nodedown"; slices.Contains(online, name) {
			states[name] = "running"
		}
	}
	states[a.options.Node] = "running"
	return states
}

func hostOf(v client.VirtualHost, states fields) fields {
	queueType := cmp.Or(v.Spec.DefaultQueueType, noQueueType)
	metadata := fields{
		"description": v.Spec.Description, "tags": append([]string{}, v.Spec.Tags...), "default_queue_type": queueType, "protected_from_deletion": v.Spec.ProtectedFromDeletion,
	}
	out := fields{
		"name": v.Name, "metadata": metadata, "tracing": v.Spec.Tracing, "cluster_state": states,
		"message_stats": fields{
			"publish_details": details{v.Rates.Publish}, "deliver_get_details": details{v.Rates.Deliver}, "ack_details": details{v.Rates.Settle},
		},
	}
	maps.Copy(out, metadata)
	maps.Copy(out, depthsOf(v.Totals, v.Rates.Ready, v.Rates.Unacked))
	return out
}

// hosts returns the virtual host of the path, or all if it names none.
func hosts(s *management.Service, r *request) ([]client.VirtualHost, error) {
	l, err := s.VirtualHosts(r.caller, r.scope())
	if err != nil {
		return nil, err
	}
	return slices.Collect(l.Items), nil
}

func (a *API) listHosts(r *request) error {
	states := a.nodeStates()
	return pagedList(a.service.VirtualHosts, func(v client.VirtualHost) fields { return hostOf(v, states) }, nil)(r)
}

func (a *API) getHost(r *request) error {
	named, err := hosts(a.service, r)
	if err != nil {
		return err
	}
	return r.reply(hostOf(named[0], a.nodeStates()))
}

func (c *catalogue) putHost(r *request) error {
	var body struct {
		Description      *string           `json:"description"`
		DefaultQueueType string            `json:"default_queue_type"`
		FormerQueueType  string            `json:"defaultqueuetype"` // RabbitMQ accepts this name as well
		Protected        *boolean          `json:"protected_from_deletion"`
		Tracing          *boolean          `json:"tracing"`
		Tags             *definitions.Tags `json:"tags"`
	}
	if err := r.decode(r.administrator(), &body); err != nil {
		return err
	}
	created, err := edit(c, r, hostKey(r.path["vhost"]), func(spec *object.VirtualHostSpec, exists bool) error {
		if !exists {
			spec.TopicMapping = object.MappingRabbitMQ // bindings that were written for RabbitMQ rely on it
		}
		if body.Description != nil {
			spec.Description = *body.Description
		}
		if t := cmp.Or(body.DefaultQueueType, body.FormerQueueType); t != "" && t != noQueueType {
			spec.DefaultQueueType = t
		}
		if body.Tags != nil {
			spec.Tags = *body.Tags
		}
		if body.Tracing != nil {
			spec.Tracing = bool(*body.Tracing)
		}
		if body.Protected != nil {
			spec.ProtectedFromDeletion = bool(*body.Protected)
		}
		return nil
	})
	if created {
		err = c.grantCreator(r)
	}
	return r.stored(created, err)
}

// grantCreator gives the caller every permission in its new virtual host, as RabbitMQ does: tools go on to declare queues
// there. The guest of a broker without users is not in the catalogue, and gets none.
func (c *catalogue) grantCreator(r *request) error {
	user := r.caller.User()
	if _, err := c.service.Object(r.caller, userKey(user)); errcode.CodeOf(err) == errcode.NotFound {
		return nil
	}
	_, err := c.store(r, permissionKey(r.path["vhost"], user), object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
	return err
}

func (c *catalogue) deleteHost(r *request) error { return c.remove(r, hostKey(r.path["vhost"])) }

func (c *catalogue) protectHost(r *request) error {
	return r.done(editExisting(c, r, hostKey(r.path["vhost"]), func(spec *object.VirtualHostSpec) error {
		spec.ProtectedFromDeletion = r.Method == http.MethodPost
		return nil
	}))
}
