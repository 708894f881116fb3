package rabbitapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"math"
	"net/http"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The names of limits.
const (
	maxConnections = "max-connections"
	maxQueues      = "max-queues"
	maxChannels    = "max-channels"
)

// unlimited is the value that removes a limit, as every negative value does.
const unlimited integer = -1

// limitOf converts RabbitMQ's limit, where zero allows nothing, to the two fields of a spec.
func limitOf(value integer) (limit int, none bool) {
	return min(max(int(value), 0), math.MaxInt32), value == 0
}

// valueOf returns the field "value" of the body of a PUT, or none for a DELETE.
func valueOf[T any](r *request, none T) (T, error) {
	if r.Method == http.MethodDelete {
		return none, nil
	}
	var body struct {
		Value *T `json:"value"`
	}
	if err := r.decode(r.administrator(), &body); err != nil {
		return none, err
	}
	if body.Value == nil {
		return none, badRequest("value is required")
	}
	return *body.Value, nil
}

func limitValue(r *request) (integer, error) { return valueOf(r, unlimited) }

// limitedHosts returns the virtual hosts of the path that have limits.
func (c *catalogue) limitedHosts(r *request) ([]client.VirtualHost, error) {
	all, err := hosts(c.service, r)
	return slices.DeleteFunc(all, func(v client.VirtualHost) bool { return len(definitions.HostLimits(v.Spec)) == 0 }), err
}

func hostLimitsOf(v client.VirtualHost) fields {
	return fields{"vhost": v.Name, "value": definitions.HostLimits(v.Spec)}
}

func (c *catalogue) setHostLimit(r *request, value integer) error {
	return r.done(c.storeHostLimits(r, map[string]integer{r.path["name"]: value}))
}

func (c *catalogue) storeHostLimits(r *request, limits map[string]integer) error {
	return editExisting(c, r, hostKey(r.path["vhost"]), func(spec *object.VirtualHostSpec) error {
		for name, value := range limits {
			switch name {
			case maxConnections:
				spec.MaxConnections, spec.NoConnections = limitOf(value)
			case maxQueues:
				spec.MaxQueues, spec.NoQueues = limitOf(value)
			default:
				return badRequest("virtual hosts have no limit %.40q; they have %s and %s", name, maxConnections, maxQueues)
			}
		}
		return nil
	})
}

// userLimits returns the limits of the path's users, as far as they have any.
func (c *catalogue) userLimits(r *request) (all []fields, err error) {
	users, err := entries[object.UserSpec](c, r, object.KindUser)
	for _, u := range users {
		if limits := definitions.UserLimits(u.spec); len(limits) > 0 {
			all = append(all, fields{"user": u.Name, "value": limits})
		}
	}
	return all, err
}

func (c *catalogue) setUserLimit(r *request, value integer) error {
	err := editExisting(c, r, userKey(r.path["user"]), func(spec *object.UserSpec) error {
		keepPassword(spec)
		return limitUser(spec, r.path["name"], value)
	})
	if errors.Is(err, errNotFound) && r.Method == http.MethodPut {
		return badRequest("user %q does not exist: create it first", r.path["user"])
	}
	return r.done(err)
}

func limitUser(spec *object.UserSpec, name string, value integer) error {
	switch {
	case name == maxConnections:
		spec.Limits.MaxConnections, spec.Limits.NoConnections = limitOf(value)
	case name != maxChannels:
		return badRequest("users have no limit %.40q; they have %s", name, maxConnections)
	case value >= 0:
		return badRequest("users have no channel limit: limits.channels in the configuration applies to every connection")
	}
	return nil
}

// limitValues are limits by name. They may be an empty list, as older versions of RabbitMQ write none.
type limitValues map[string]integer

func (l *limitValues) UnmarshalJSON(data []byte) error {
	if string(data) == "[]" {
		return nil
	}
	return json.Unmarshal(data, (*map[string]integer)(l))
}

// One runtime parameter has the limits of a virtual host.

func parameterOf(v client.VirtualHost) fields {
	return fields{"component": "vhost-limits", "vhost": v.Name, "name": "limits", "value": definitions.HostLimits(v.Spec)}
}

func (c *catalogue) getParameter(r *request) error {
	hosts, err := c.limitedHosts(r)
	if err != nil || len(hosts) == 0 {
		return cmp.Or[error](err, errNotFound)
	}
	return r.reply(parameterOf(hosts[0]))
}

// setParameter replaces all limits of a virtual host; a DELETE leaves none.
func (c *catalogue) setParameter(r *request, before []client.VirtualHost) error {
	given, err := valueOf(r, map[string]integer{})
	if err != nil {
		return err
	}
	limits := map[string]integer{maxConnections: unlimited, maxQueues: unlimited}
	maps.Copy(limits, given)
	return r.stored(len(before) == 0 && r.Method == http.MethodPut, c.storeHostLimits(r, limits))
}
