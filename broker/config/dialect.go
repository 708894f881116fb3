package config

import (
	"maps"
	"net"
	"slices"
	"strings"
)

// The values of Config.Dialect. The dialects of fleets are also the values of Fleet.Dialect.
const (
	DialectActiveMQ   = "activemq"    // ActiveMQ Classic and Artemis
	DialectAdafruitIO = "adafruit-io" // Adafruit IO
	DialectAWSIoT     = "aws-iot"     // AWS IoT Core
	DialectEMQX       = "emqx"        // EMQX 5
	DialectServiceBus = "servicebus"  // the emulator of Azure Service Bus
	DialectWatsonIoT  = "watson-iot"  // the Watson IoT Platform
)

// A dialect is what the configuration knows of a system that the broker stands in for.
type dialect struct {
	ofFleets bool
	// listeners returns the configured listeners with the dialect's ports.
	listeners func(c *Config, ports []port) []string
	ports     []port
}

type port struct{ scheme, number string }

func (p port) at(host string) string { return p.scheme + "://" + net.JoinHostPort(host, p.number) }

var dialects = map[string]dialect{
	DialectActiveMQ:   {false, besideOtherProtocols, []port{{OpenWireScheme, "61616"}, {STOMPScheme, "61613"}, {STOMPWebSocketScheme, "15674"}}},
	DialectAdafruitIO: {true, forDevices, []port{{SecureFleetScheme, FleetMQTTPort}, {FleetScheme, fleetPlainPort}}},
	DialectAWSIoT:     {true, forDevices, []port{{SecureFleetScheme, FleetMQTTPort}, {SecureFleetScheme, FleetHTTPSPort}}},
	DialectEMQX:       {true, besideAdminAPI, []port{{"http", "18083"}}},
	DialectServiceBus: {false, insteadOfAMQP, []port{{ServiceBusScheme, serviceBusHealthPort}}},
	DialectWatsonIoT:  {true, forDevices, []port{{SecureFleetScheme, FleetMQTTPort}}},
}

// Dialects returns the values of Config.Dialect, sorted.
func Dialects() []string { return slices.Sorted(maps.Keys(dialects)) }

// WithDialect returns the configuration with the listeners of its dialect.
func (c Config) WithDialect() Config {
	if d, ok := dialects[c.Dialect]; ok {
		c.Listeners = d.listeners(&c, d.ports)
	}
	return c
}

// IsDialectListener reports whether an entry of Config.Listeners serves messages and the HTTP API of a dialect on one port.
func IsDialectListener(listener string) bool {
	return IsServiceBus(listener) || IsFleetListener(listener)
}

// has reports whether an entry of Config.Listeners is on the port's number.
func (p port) has(listener string) bool {
	u, err := ParseListener(listener)
	return err == nil && u.Port() == p.number
}

// hostOfFirst returns the host of the first listener with one of the schemes, or else the loopback address.
func (c *Config) hostOfFirst(schemes ...string) string {
	for _, l := range c.Listeners {
		if u, err := ParseListener(l); err == nil && slices.Contains(schemes, u.Scheme) {
			return u.Hostname()
		}
	}
	return "127.0.0.1"
}

// forDevices adds the ports unless there is a listener for devices. They have the host of the first mqtt or mqtts listener, and replace
// the listeners with their numbers.
func forDevices(c *Config, ports []port) []string {
	if slices.ContainsFunc(c.Listeners, IsFleetListener) {
		return c.Listeners
	}
	all := slices.Clone(c.Listeners)
	for _, p := range ports {
		all = append(slices.DeleteFunc(all, p.has), p.at(c.hostOfFirst("mqtt", "mqtts")))
	}
	return all
}

// besideOtherProtocols adds the ports that are free, unless there is a listener for OpenWire or STOMP. They have the host of the first
// amqp or mqtt listener.
func besideOtherProtocols(c *Config, ports []port) []string {
	if c.HasListener(STOMPScheme, SecureSTOMPScheme, STOMPWebSocketScheme, SecureSTOMPWebSocketScheme, OpenWireScheme, SecureOpenWireScheme) {
		return c.Listeners
	}
	all := slices.Clone(c.Listeners)
	for _, p := range ports {
		if !slices.ContainsFunc(c.Listeners, p.has) {
			all = append(all, p.at(c.hostOfFirst("amqp", "mqtt")))
		}
	}
	return all
}

// besideAdminAPI adds one port beside each http listener on the default port, unless it is taken. Other ports were chosen on purpose,
// and serve the dialect's API too.
func besideAdminAPI(c *Config, ports []port) []string {
	if slices.ContainsFunc(c.Listeners, ports[0].has) {
		return c.Listeners
	}
	all := slices.Clone(c.Listeners)
	for _, l := range c.Listeners {
		if u, err := ParseListener(l); err == nil && u.Scheme == "http" && u.Port() == "15672" {
			all = append(all, ports[0].at(u.Hostname()))
		}
	}
	return all
}

// insteadOfAMQP turns the amqp listeners into sb listeners, unless there is an sb or sbs listener. It adds one port beside each listener
// on ServiceBusPort.
func insteadOfAMQP(c *Config, ports []port) (all []string) {
	if slices.ContainsFunc(c.Listeners, IsServiceBus) {
		return c.Listeners
	}
	before := c.Listeners
	if !c.HasListener("amqp") {
		before = append(slices.Clone(before), "amqp://127.0.0.1:"+ServiceBusPort)
	}
	for _, l := range before {
		address, ok := strings.CutPrefix(l, "amqp://")
		if !ok {
			all = append(all, l)
			continue
		}
		all = append(all, ServiceBusScheme+"://"+address)
		if host, number, _ := net.SplitHostPort(address); number == ServiceBusPort {
			all = append(all, ports[0].at(host))
		}
	}
	return all
}
