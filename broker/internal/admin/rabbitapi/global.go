package rabbitapi

import (
	"encoding/json"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/object"
)

type globalParameter = entry[object.GlobalParameterSpec]

func globalKey(name string) object.Key {
	return object.Key{Kind: object.KindGlobalParameter, Name: name}
}

// globalParameterOf decodes the value, so that columns can select from it.
func globalParameterOf(p globalParameter) fields {
	var value object.Arguments
	if json.Unmarshal(slices.Concat([]byte(`{"value":`), p.spec.Value, []byte("}")), &value) != nil { // a number beyond a float
		return fields{"name": p.Name, "value": p.spec.Value}
	}
	return fields{"name": p.Name, "value": value["value"]}
}

func (c *catalogue) putGlobalParameter(r *request) error {
	var body object.GlobalParameterSpec
	if err := r.decode(r.administrator(), &body); err != nil {
		return err
	}
	if body.Value == nil {
		return badRequest("value is required")
	}
	return r.stored(c.store(r, globalKey(r.path["name"]), body))
}

func (a *API) clusterName(r *request) error { return r.reply(fields{"name": a.service.Cluster.Name()}) }

func (c *catalogue) setClusterName(r *request) error {
	var body struct {
		Name json.RawMessage `json:"name"`
	}
	if err := r.decode(r.administrator(), &body); err != nil {
		return err
	}
	if body.Name == nil {
		return badRequest("name is required")
	}
	_, err := c.store(r, globalKey(object.ClusterName), object.GlobalParameterSpec{Value: body.Name})
	return r.done(err)
}

// clusterTags returns the global parameter that describes the cluster in the overview.
func (c *catalogue) clusterTags(r *request) any {
	p, err := lookup[object.GlobalParameterSpec](c, r, globalKey("cluster_tags"))
	if err != nil {
		return fields{}
	}
	return globalParameterOf(p)["value"]
}
