package mosquitto

import (
	"slices"
	"strings"
)

// bridge is a connection to another broker.
type bridge struct{ at, address string }

// bridgeOptions are those that only bridges have, beside those that begin as bridgePrefixes do.
var (
	bridgeOptions = []string{
		"address", "addresses", "cleansession", "clientid", "idle_timeout", "keepalive_interval", "notification_topic", "notifications", "notifications_local_only",
		"password", "restart_timeout", "round_robin", "start_type", "threshold", "topic", "try_private", "username",
	}
	bridgePrefixes = []string{"bridge_", "local_", "remote_"}
)

// bridgeOption reads an option of a bridge; false for other options.
func (i *importer) bridgeOption(d directive) bool {
	if d.name == "connection" {
		i.bridge = append(i.bridge, &bridge{at: d.String()})
		return true
	}
	if !slices.Contains(bridgeOptions, d.name) && !slices.ContainsFunc(bridgePrefixes, func(p string) bool { return strings.HasPrefix(d.name, p) }) {
		return false
	}
	if len(i.bridge) == 0 {
		i.skip(d.String(), "it is for a bridge, and there is no connection before it")
	} else if strings.HasPrefix(d.name, "address") {
		i.bridge[len(i.bridge)-1].address = " to " + d.value
	}
	return true
}

// bridges reports the bridges.
func (i *importer) bridges() {
	for _, b := range i.bridge {
		i.skip(b.at+b.address, "this broker opens no outgoing connections: configure the bridge on the other broker, or keep a Mosquitto that bridges to both")
	}
}
