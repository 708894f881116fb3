package rabbitctl

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

var checkCommands = map[string]command{
	"check_running":           check(requireReady, "Checking if RabbitMQ is running on node NODE ...", booted),
	"is_running":              check(requireReady, "Asking node NODE for its status ...", booted),
	"check_local_alarms":      check(requireNoAlarm, askingForAlarms, "Node NODE reported no local alarms"),
	"check_alarms":            check(requireNoAlarm, askingForAlarms, "Node NODE reported no alarms, local or clusterwide"),
	"check_port_connectivity": {usage: "[--address ADDRESS]", run: checkPorts, flags: func(set *pflag.FlagSet) { set.String("address", "", "`ADDRESS` to connect to") }},
	"check_port_listener":     {usage: "PORT", min: 1, max: 1, run: checkPortListener},
	"check_protocol_listener": {usage: "PROTOCOL", min: 1, max: 1, run: checkProtocolListener},
	"listeners":               {run: showListeners},
	// Virtual hosts do not fail by themselves.
	"check_virtual_hosts": check(requireReady, "Checking if all vhosts are running on node NODE ...", "Node NODE reported all vhosts as running"),
}

const (
	booted          = "RabbitMQ on node NODE is fully booted and running"
	askingForAlarms = "Asking node NODE to report any local resource alarms ..."
)

// check returns a command that tests a requirement. In its texts, NODE stands for the node's name.
func check(require func(context.Context, *call) error, announcement, conclusion string) command {
	return command{run: func(ctx context.Context, c *call, _ []string) error {
		c.announce("%s", strings.Replace(announcement, "NODE", c.node, 1))
		if err := require(ctx, c); err != nil {
			return err
		}
		return c.conclude("%s", strings.Replace(conclusion, "NODE", c.node, 1))
	}}
}

func requireReady(ctx context.Context, c *call) error {
	_, err := c.api.Ready(ctx)
	return err
}

// serving returns the status of a broker that is ready.
func (c *call) serving(ctx context.Context) (client.Status, error) {
	if err := requireReady(ctx, c); err != nil {
		return client.Status{}, err
	}
	return c.api.Status(ctx)
}

func alarmsOf(s client.Status) []string {
	alarms := []string{}
	if s.MemoryAlarm {
		alarms = append(alarms, "Memory alarm")
	}
	if s.DiskAlarm {
		alarms = append(alarms, "Free disk space alarm")
	}
	return alarms
}

// requireNoAlarm returns an error unless the broker is ready and takes messages.
func requireNoAlarm(ctx context.Context, c *call) error {
	s, err := c.serving(ctx)
	if alarms := alarmsOf(s); len(alarms) > 0 {
		return failf(exitUnavailable, "Node %s reported alarms: %s", c.node, strings.Join(alarms, ", "))
	}
	return err
}

// A listener is a TCP listener in RabbitMQ's terms.
type listener struct {
	Interface string `json:"interface"`
	Port      int    `json:"port"`
	Protocol  string `json:"protocol"`
	Purpose   string `json:"purpose"`
}

func (l listener) String() string {
	host := l.Interface
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return fmt.Sprintf("Interface: %s, port: %d, protocol: %s, purpose: %s", host, l.Port, l.Protocol, l.Purpose)
}

// protocols are RabbitMQ's names and purposes by scheme.
var protocols = map[string]listener{
	"amqp": {Protocol: "amqp", Purpose: "AMQP 0-9-1 and AMQP 1.0"}, "amqps": {Protocol: "amqp/ssl", Purpose: "AMQP 0-9-1 and AMQP 1.0 over TLS"},
	"sb":   {Protocol: "amqp", Purpose: "AMQP 0-9-1, AMQP 1.0 and Service Bus"},
	"sbs":  {Protocol: "amqp/ssl", Purpose: "AMQP 0-9-1, AMQP 1.0 and Service Bus over TLS"},
	"mqtt": {Protocol: "mqtt", Purpose: "MQTT"}, "mqtts": {Protocol: "mqtt/ssl", Purpose: "MQTT over TLS"},
	"ws": {Protocol: "http/web-mqtt", Purpose: "MQTT over WebSockets"}, "wss": {Protocol: "https/web-mqtt", Purpose: "MQTT over WebSockets and TLS"},
	"stomp": {Protocol: "stomp", Purpose: "STOMP"}, "stomps": {Protocol: "stomp/ssl", Purpose: "STOMP over TLS"},
	"stompws":  {Protocol: "http/web-stomp", Purpose: "STOMP over WebSockets"},
	"stompwss": {Protocol: "https/web-stomp", Purpose: "STOMP over WebSockets and TLS"},
	"openwire": {Protocol: "openwire", Purpose: "OpenWire"}, "openwires": {Protocol: "openwire/ssl", Purpose: "OpenWire over TLS"},
	"http": {Protocol: "http", Purpose: "HTTP API"}, "https": {Protocol: "https", Purpose: "HTTP API over TLS"},
	"metrics": {Protocol: "http/prometheus", Purpose: "Prometheus metrics"}, "peer": {Protocol: "clustering", Purpose: "inter-node communication"},
}

func listenersOf(s client.Status) []listener {
	all := []listener{}
	for _, bound := range s.Node.Listeners {
		host, port, err := net.SplitHostPort(bound.Address)
		if err != nil { // a Unix socket
			continue
		}
		l := cmp.Or(protocols[bound.Scheme], listener{Protocol: bound.Scheme, Purpose: "MQTT and AMQP"})
		l.Interface = host
		l.Port, _ = strconv.Atoi(port) // of an open socket
		all = append(all, l)
	}
	return all
}

func (c *call) listeners(ctx context.Context) ([]listener, error) {
	s, err := c.serving(ctx)
	if err != nil {
		return nil, err
	}
	return listenersOf(s), nil
}

func showListeners(ctx context.Context, c *call, _ []string) error {
	c.announce("Asking node %s to report its protocol listeners ...", c.node)
	all, err := c.listeners(ctx)
	if err == nil && c.formatter == "json" {
		return c.printJSON(map[string]any{"result": "ok", "node": c.node, "listeners": all})
	}
	for _, l := range all {
		fmt.Fprintln(c.Out, l)
	}
	return err
}

func checkPorts(ctx context.Context, c *call, _ []string) error {
	c.announce("Testing TCP connections to all active listeners on node %s ...", c.node)
	all, err := c.listeners(ctx)
	if err != nil {
		return err
	}
	slices.SortFunc(all, func(a, b listener) int { return a.Port - b.Port })
	var ports []string
	for _, l := range all {
		host, port := l.Interface, strconv.Itoa(l.Port)
		if net.ParseIP(host).IsUnspecified() {
			host = "127.0.0.1"
		}
		address := net.JoinHostPort(cmp.Or(c.option("address"), host), port)
		c.announce("Will connect to %s", address)
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return failf(exitUnavailable, "Connection to a port of node %s failed: %v", c.node, err)
		}
		conn.Close() //nolint:errcheck // nothing was sent
		ports = append(ports, port)
	}
	return c.conclude("Successfully connected to ports %s on node %s", strings.Join(ports, ", "), c.node)
}

func checkPortListener(ctx context.Context, c *call, args []string) error {
	c.announce("Asking node %s if there's an active listener on port %s ...", c.node, args[0])
	return c.findListener(ctx, "port", args[0], func(l listener) string { return strconv.Itoa(l.Port) })
}

// protocolAliases are other names that check_protocol_listener takes.
var protocolAliases = map[string]string{
	"amqp091": "amqp", "amqp0-9-1": "amqp", "amqp10": "amqp", "amqp1.0": "amqp", "amqps": "amqp/ssl", "mqtts": "mqtt/ssl",
	"management": "http", "web-mqtt": "http/web-mqtt", "prometheus": "http/prometheus",
	"stomps": "stomp/ssl", "web-stomp": "http/web-stomp",
}

func checkProtocolListener(ctx context.Context, c *call, args []string) error {
	name := strings.ToLower(args[0])
	name = cmp.Or(protocolAliases[name], name)
	c.announce("Asking node %s if there's an active listener for protocol %s ...", c.node, name)
	return c.findListener(ctx, "protocol", name, func(l listener) string { return l.Protocol })
}

// findListener succeeds if a listener has a value of a property.
func (c *call) findListener(ctx context.Context, property, want string, of func(listener) string) error {
	all, err := c.listeners(ctx)
	if err != nil {
		return err
	}
	var found []string
	for _, l := range all {
		found = append(found, of(l))
	}
	if !slices.Contains(found, want) {
		return failf(exitUnavailable, "No listener for %s %s is active on node %s. There are: %s", property, want, c.node, strings.Join(found, ", "))
	}
	return c.conclude("A listener for %s %s is running on node %s.", property, want, c.node)
}
