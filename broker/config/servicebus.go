package config

import (
	"cmp"
	"net"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// DialectServiceBus is the value of Config.Dialect with which the broker stands in for the emulator of Azure Service Bus.
const DialectServiceBus = "servicebus"

// The schemes of the listeners that serve AMQP and HTTP on one port.
const (
	ServiceBusScheme       = "sb"  // with and without TLS
	SecureServiceBusScheme = "sbs" // only with TLS
)

// The ports of the emulator.
const (
	ServiceBusPort       = "5672"
	serviceBusHealthPort = "5300"
)

// From where the emulator's key is accepted.
const (
	EmulatorKeyNever    = "never"
	EmulatorKeyLoopback = "loopback"
	EmulatorKeyAlways   = "always"
)

// ServiceBus configures how clients of Azure Service Bus come in. Default leaves its keys unset, as for Health.
type ServiceBus struct {
	// VirtualHost is where clients enter unless their host name or their user's only permission decides. The default is "/".
	VirtualHost string `json:"virtualHost,omitempty" live:"true"`
	// Hosts maps the host names in connection strings, in lower case and without a port, to virtual hosts.
	Hosts map[string]string `json:"hosts,omitempty" live:"true"`
	// EmulatorKey is from where the emulator's well-known key is accepted: "never", "loopback" (from this machine) or "always". The
	// default is "loopback" with the dialect servicebus, and otherwise "never".
	EmulatorKey string `json:"emulatorKey,omitempty" live:"true"`
	// EmulatorConfig is the emulator's Config.json, with the queues and topics that the broker creates when it starts.
	EmulatorConfig string `json:"emulatorConfig,omitempty" hash:"set"`
}

// DefaultVirtualHost returns VirtualHost or its default.
func (s *ServiceBus) DefaultVirtualHost() string {
	return cmp.Or(s.VirtualHost, object.DefaultVirtualHost)
}

// EmulatorKey returns ServiceBus.EmulatorKey or its default.
func (c *Config) EmulatorKey() string {
	if c.Dialect == DialectServiceBus {
		return cmp.Or(c.ServiceBus.EmulatorKey, EmulatorKeyLoopback)
	}
	return cmp.Or(c.ServiceBus.EmulatorKey, EmulatorKeyNever)
}

// IsServiceBus reports whether an entry of Config.Listeners has the scheme sb or sbs.
func IsServiceBus(listener string) bool {
	return strings.HasPrefix(listener, ServiceBusScheme+"://") || strings.HasPrefix(listener, SecureServiceBusScheme+"://")
}

// WithDialect returns the configuration with the listeners of its dialect. For servicebus, unless there is an sb or sbs listener, the
// amqp listeners become sb listeners, and those on port 5672 get a second one on port 5300. For a dialect of fleets, unless there is an
// iot or iots listener, it adds such listeners on the dialect's ports. For emqx, the http listeners on port 15672 get a second one on port 18083.
// For activemq, unless there is a listener for OpenWire or STOMP, it adds listeners for both.
func (c Config) WithDialect() Config {
	if c.Dialect == DialectActiveMQ {
		return c.withActiveMQListeners()
	}
	if c.Dialect == DialectEMQX {
		return c.withEMQXListeners()
	}
	if isFleetDialect(c.Dialect) {
		return c.withFleetListeners()
	}
	if c.Dialect != DialectServiceBus || slices.ContainsFunc(c.Listeners, IsServiceBus) {
		return c
	}
	const plain, own = "amqp://", ServiceBusScheme + "://"
	before := c.Listeners
	if !slices.ContainsFunc(before, func(l string) bool { return strings.HasPrefix(l, plain) }) {
		before = append(slices.Clone(before), plain+"127.0.0.1:"+ServiceBusPort)
	}
	c.Listeners = nil
	for _, l := range before {
		address, ok := strings.CutPrefix(l, plain)
		if !ok {
			c.Listeners = append(c.Listeners, l)
			continue
		}
		c.Listeners = append(c.Listeners, own+address)
		if host, port, _ := net.SplitHostPort(address); port == ServiceBusPort {
			c.Listeners = append(c.Listeners, own+net.JoinHostPort(host, serviceBusHealthPort))
		}
	}
	return c
}

func (s *ServiceBus) validate(errs *problems) {
	for name, vhost := range s.Hosts {
		if !hostName.MatchString(name) || name != strings.ToLower(name) {
			errs.add("serviceBus.hosts: %q is no host name in lower case and without a port", name)
		}
		if vhost == "" {
			errs.add("serviceBus.hosts: %q needs the name of a virtual host", name)
		}
	}
}
