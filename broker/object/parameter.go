package object

import "encoding/json"

// GlobalParameterSpec is a value that tools keep in the broker under a name. Only ClusterName has an effect.
type GlobalParameterSpec struct {
	Value json.RawMessage `json:"value"`
}

// ClusterName is the global parameter with the name that the broker reports for its cluster.
const ClusterName = "cluster_name"
