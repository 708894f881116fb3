package config

import (
	"cmp"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// The values of Config.Dialect and Fleet.Dialect for the topics and APIs of other systems.
const (
	DialectAWSIoT     = "aws-iot"     // AWS IoT Core
	DialectWatsonIoT  = "watson-iot"  // the Watson IoT Platform
	DialectAdafruitIO = "adafruit-io" // Adafruit IO
	DialectEMQX       = "emqx"        // EMQX 5
)

// dialectListeners has the dialects of fleets, each with the listeners that Config.Dialect adds for it.
var dialectListeners = map[string][]dialectListener{
	DialectAWSIoT:     {{SecureFleetScheme, FleetMQTTPort}, {SecureFleetScheme, FleetHTTPSPort}},
	DialectWatsonIoT:  {{SecureFleetScheme, FleetMQTTPort}},
	DialectAdafruitIO: {{SecureFleetScheme, FleetMQTTPort}, {FleetScheme, fleetPlainPort}},
	DialectEMQX:       {}, // see withEMQXListeners
}

type dialectListener struct{ scheme, port string }

func fleetDialects() []string { return slices.Sorted(maps.Keys(dialectListeners)) }

func isFleetDialect(name string) bool { return dialectListeners[name] != nil }

// The schemes of the listeners for devices, which serve MQTT, WebSocket and HTTP on one port.
const (
	FleetScheme       = "iot"  // with and without TLS
	SecureFleetScheme = "iots" // only with TLS
)

// The ports of dialects.
const (
	FleetMQTTPort  = "8883"
	FleetHTTPSPort = "8443"
	fleetPlainPort = "1883"
)

// A Fleet is a virtual host whose devices come in at the iot and iots listeners.
type Fleet struct {
	// VirtualHost has the fleet's devices, documents, jobs and topics. The default is "/".
	VirtualHost string `json:"virtualHost,omitempty"`
	// Dialect is "aws-iot", "watson-iot", "adafruit-io", "emqx", or empty for Turnstone's own topics and requests.
	Dialect string `json:"dialect,omitempty"`
	// HostNames are the names by which the fleet's clients reach the broker, in lower case and without a port. The one fleet without
	// names gets all other clients.
	HostNames []string `json:"hostNames,omitempty"`
	// Endpoint is the address that the dialect tells clients who ask for it. The default is the address that they have used.
	Endpoint string `json:"endpoint,omitempty"`
	// Region and Account stand in the ARNs of the dialect aws-iot. The defaults are us-east-1 and 000000000000.
	Region  string `json:"region,omitempty"`
	Account string `json:"account,omitempty"`
	// Organization stands in the client ids of the dialect watson-iot. The default is 000000.
	Organization string `json:"organization,omitempty"`
}

// IsFleetListener reports whether an entry of Config.Listeners has the scheme iot or iots.
func IsFleetListener(listener string) bool {
	return strings.HasPrefix(listener, FleetScheme+"://") || strings.HasPrefix(listener, SecureFleetScheme+"://")
}

// AllFleets returns Fleets with their defaults. Without any, a broker with a listener for devices has one fleet, with Config.Dialect if
// that is a dialect of fleets.
func (c *Config) AllFleets() []Fleet {
	all := slices.Clone(c.Fleets)
	if len(all) == 0 && isFleetDialect(c.Dialect) {
		all = []Fleet{{Dialect: c.Dialect}}
	} else if len(all) == 0 && slices.ContainsFunc(c.Listeners, IsFleetListener) {
		all = []Fleet{{}}
	}
	for i := range all {
		f := &all[i]
		f.VirtualHost, f.Region, f.Account = cmp.Or(f.VirtualHost, object.DefaultVirtualHost), cmp.Or(f.Region, "us-east-1"), cmp.Or(f.Account, "000000000000")
		f.Organization = cmp.Or(f.Organization, "000000")
	}
	return all
}

// withFleetListeners returns the configuration with the listeners of the dialect, unless it has a listener for devices. They
// have the host of the first mqtt or mqtts listener, and replace the listeners on their ports.
func (c Config) withFleetListeners() Config {
	if slices.ContainsFunc(c.Listeners, IsFleetListener) {
		return c
	}
	host, before, added := "127.0.0.1", c.Listeners, dialectListeners[c.Dialect]
	c.Listeners = nil
	for _, l := range slices.Backward(before) {
		u, err := ParseListener(l)
		if err == nil && (u.Scheme == "mqtt" || u.Scheme == "mqtts") {
			host = u.Hostname()
		}
		if err != nil || !slices.ContainsFunc(added, func(a dialectListener) bool { return a.port == u.Port() }) {
			c.Listeners = slices.Insert(c.Listeners, 0, l)
		}
	}
	for _, a := range added {
		c.Listeners = append(c.Listeners, a.scheme+"://"+net.JoinHostPort(host, a.port))
	}
	return c
}

// IsFleetTrial reports whether the broker creates what a first device needs. The members of a cluster would each create their own.
func (c *Config) IsFleetTrial() bool { return isFleetDialect(c.Dialect) && c.PeerListener() == "" }

func (c *Config) generatesCertificateFor(scheme string) bool {
	return scheme == SecureFleetScheme && c.IsFleetTrial()
}

var (
	regionName     = regexp.MustCompile(`^[a-z0-9-]{1,32}$`)
	organizationID = regexp.MustCompile(`^[a-z0-9]{6}$`)
	accountID      = regexp.MustCompile(`^[0-9]{12}$`)
)

func (c *Config) validateFleets(errs *problems) {
	hosts, names := make(map[string]bool), make(map[string]bool)
	for _, f := range c.AllFleets() {
		wrong := func(is bool, format string, args ...any) {
			if is {
				errs.add("fleets: vhost %q: "+format, append([]any{f.VirtualHost}, args...)...)
			}
		}
		wrong(hosts[f.VirtualHost], "it is there twice")
		wrong(f.Dialect != "" && !isFleetDialect(f.Dialect), "dialect must be %s or empty", strings.Join(fleetDialects(), ", "))
		wrong(!regionName.MatchString(f.Region), "%q is no region such as eu-west-1", f.Region)
		wrong(!accountID.MatchString(f.Account), "account must be 12 digits, in quotes")
		wrong(!organizationID.MatchString(f.Organization), "organization must be 6 digits or letters in lower case")
		wrong(len(f.HostNames) == 0 && names[""], "it needs hostNames, since another fleet has none")
		hosts[f.VirtualHost], names[""] = true, names[""] || len(f.HostNames) == 0
		for _, name := range f.HostNames {
			wrong(!hostName.MatchString(name) || name != strings.ToLower(name), "%q is no host name in lower case and without a port", name)
			wrong(names[name], "host name %q is there twice", name)
			names[name] = true
		}
	}
	speaks := func(f Fleet) bool { return f.Dialect == c.Dialect }
	if isFleetDialect(c.Dialect) && !slices.ContainsFunc(c.AllFleets(), speaks) {
		errs.add("dialect: %s needs a fleet with that dialect, or no fleets at all", c.Dialect)
	}
}

// DocumentLimit returns DocumentBytes or its default. Default leaves the key unset, since brokers without fleets would refuse it.
func (l *Limits) DocumentLimit() int64 {
	const usual = 8 << 30
	return cmp.Or(l.DocumentBytes, usual)
}
