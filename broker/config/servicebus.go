package config

import (
	"cmp"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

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

func (s *ServiceBus) validate(errs *problems) {
	for name, vhost := range s.Hosts {
		errs.addIf(!hostName.MatchString(name) || name != strings.ToLower(name), "serviceBus.hosts: %q is no host name in lower case and without a port", name)
		errs.addIf(vhost == "", "serviceBus.hosts: %q needs the name of a virtual host", name)
	}
}
