package catalog

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// maxGlobalParameters is how many global parameters a broker may have. Each has maxSpec bytes at most.
const maxGlobalParameters = 256

// hostChoosers are the global parameters by which RabbitMQ chooses the virtual host of an MQTT client. Were they stored without
// effect, clients would get the messages of another one.
var hostChoosers = []string{"mqtt_default_vhosts", "mqtt_port_to_vhost_mapping"}

// CheckGlobalParameter returns the rule that a global parameter breaks.
func CheckGlobalParameter(name string, s object.GlobalParameterSpec) error {
	switch {
	case len(s.Value) == 0:
		return errors.New("value is required")
	case slices.Contains(hostChoosers, name):
		return errors.New("neither ports nor certificates choose a virtual host: clients name it in their user name, as VHOST:USER")
	case name != object.ClusterName:
		return nil
	}
	var cluster string
	if json.Unmarshal(s.Value, &cluster) != nil {
		return errors.New("the name of the cluster must be a text")
	}
	if err := CheckName(cluster); err != nil {
		return fmt.Errorf("the name of the cluster %w", err)
	}
	return nil
}
