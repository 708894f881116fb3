package hub

import (
	"encoding/json"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// ClusterName returns the global parameter with the name of the cluster, if it is set.
func (h *Hub) ClusterName() (name string, ok bool) {
	o, ok := h.Catalog().Get(object.Key{Kind: object.KindGlobalParameter, Name: object.ClusterName})
	if !ok {
		return "", false
	}
	spec, err := object.Decode[object.GlobalParameterSpec](o)
	ok = err == nil && json.Unmarshal(spec.Value, &name) == nil
	return name, ok
}

// FederationName returns the name by which federated brokers tell this one from all others. Without a ClusterName it follows from the
// data: the names of nodes are the same at many sites, and change with a container.
func (h *Hub) FederationName() string {
	if name, ok := h.ClusterName(); ok {
		return name
	}
	return "turnstone-" + h.incarnation[:min(len(h.incarnation), 12)]
}
