package rabbitapi

import (
	"cmp"
	"maps"
	"net/http"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/definitions"
)

// The only runtime parameter has the limits of a virtual host.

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
func (c *catalogue) setParameter(r *request) error {
	before, err := c.limitedHosts(r)
	if err != nil {
		return err
	}
	var body struct {
		Value map[string]integer `json:"value"`
	}
	if r.Method == http.MethodPut {
		if err := r.decode(r.administrator(), &body); err != nil {
			return err
		}
		if body.Value == nil {
			return badRequest("value is required")
		}
	}
	limits := map[string]integer{maxConnections: unlimited, maxQueues: unlimited}
	maps.Copy(limits, body.Value)
	return r.stored(len(before) == 0 && r.Method == http.MethodPut, c.storeHostLimits(r, limits))
}

func refuseParameter(r *request) error {
	return badRequest("parameters of component %.40q are not supported: the broker has no shovels, federation or other plug-ins", r.path["component"])
}
