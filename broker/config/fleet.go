package config

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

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
	if len(all) == 0 && dialects[c.Dialect].ofFleets {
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

// IsFleetTrial reports whether the broker creates what a first device needs. The members of a cluster would each create their own.
func (c *Config) IsFleetTrial() bool { return dialects[c.Dialect].ofFleets && c.PeerListener() == "" }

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
	fleetDialects := slices.DeleteFunc(Dialects(), func(name string) bool { return !dialects[name].ofFleets })
	for _, f := range c.AllFleets() {
		wrong := func(is bool, format string, args ...any) {
			errs.addIf(is, "fleets: vhost %q: "+format, append([]any{f.VirtualHost}, args...)...)
		}
		wrong(hosts[f.VirtualHost], "it is there twice")
		wrong(f.Dialect != "" && !dialects[f.Dialect].ofFleets, "dialect must be %s or empty", strings.Join(fleetDialects, ", "))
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
	errs.addIf(dialects[c.Dialect].ofFleets && !slices.ContainsFunc(c.AllFleets(), speaks), "dialect: %s needs a fleet with that dialect, or no fleets at all", c.Dialect)
}

// DocumentLimit returns DocumentBytes or its default. Default leaves the key unset, since brokers without fleets would refuse it.
func (l *Limits) DocumentLimit() int64 {
	const usual = 8 << 30
	return cmp.Or(l.DocumentBytes, usual)
}
