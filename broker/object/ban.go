package object

import (
	"fmt"
	"net/netip"
	"strings"
	"time"
)

// A BanTarget selects the clients that match all of its fields that are set, in all virtual hosts. It needs one field.
type BanTarget struct {
	ClientID string `json:"clientID,omitempty"` // of MQTT
	User     string `json:"user,omitempty"`     // of any login source; "anonymous" for clients without a name
	Network  string `json:"network,omitempty"`  // an address, or a network such as 192.0.2.0/24
}

// A BanSpec keeps clients out of the broker.
type BanSpec struct {
	BanTarget
	// Reason is for administrators. The client does not get it.
	Reason string `json:"reason,omitempty"`
	// Expires is when the ban ends, and the broker deletes it; zero for never.
	Expires time.Time `json:"expires,omitzero"`
	// Automatic marks the ban of a client that has reconnected too often. Such a ban closes no connection.
	Automatic bool `json:"automatic,omitempty"`
}

// Expired reports whether the ban has ended at a time.
func (s BanSpec) Expired(now time.Time) bool { return !s.Expires.IsZero() && !now.Before(s.Expires) }

// Name returns the name of the target's ban, such as "client=pump-7,user=plant". So a target has one ban at most.
func (t BanTarget) Name() string {
	if network, err := ParseNetwork(t.Network); err == nil {
		t.Network = network.String()
	}
	var parts []string
	for _, field := range [...][2]string{{"client", t.ClientID}, {"user", t.User}, {"network", t.Network}} {
		if field[1] != "" {
			parts = append(parts, field[0]+"="+banEscaper.Replace(field[1]))
		}
	}
	return strings.Join(parts, ",")
}

var banEscaper = strings.NewReplacer(`\`, `\\`, `,`, `\,`)

// ParseNetwork returns the canonical form of BanTarget.Network. An address is a network of its own, and IPv4 is never mapped into IPv6.
func ParseNetwork(text string) (netip.Prefix, error) {
	network, err := netip.ParsePrefix(text)
	if address, notOne := netip.ParseAddr(text); notOne == nil {
		network, err = address.Prefix(address.BitLen())
	}
	if err != nil {
		return network, fmt.Errorf("%.60q is neither an address nor a network such as 192.0.2.0/24", text)
	}
	if network = network.Masked(); network.Addr().Is4In6() {
		const mappedBits = 96
		network = netip.PrefixFrom(network.Addr().Unmap(), network.Bits()-mappedBits)
	}
	return network, nil
}
