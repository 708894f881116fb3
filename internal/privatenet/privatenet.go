// Package privatenet names the networks that the internet does not reach. The broker keeps the links of tenants out of them, and the
// operator leaves them out of the NetworkPolicy for such links.
package privatenet

import (
	"net/netip"
	"slices"
)

// Networks are the private networks. None contains another. Loopback is not among them, since no NetworkPolicy applies to it.
var Networks = []netip.Prefix{
	netip.MustParsePrefix("10.0.0.0/8"),     // RFC 1918
	netip.MustParsePrefix("100.64.0.0/10"),  // shared address space, RFC 6598
	netip.MustParsePrefix("169.254.0.0/16"), // link-local
	netip.MustParsePrefix("172.16.0.0/12"),  // RFC 1918
	netip.MustParsePrefix("192.0.0.0/24"),   // protocol assignments, RFC 6890
	netip.MustParsePrefix("192.168.0.0/16"), // RFC 1918
	netip.MustParsePrefix("198.18.0.0/15"),  // benchmarks, RFC 2544
	netip.MustParsePrefix("240.0.0.0/4"),    // reserved, and used for pods
	netip.MustParsePrefix("64:ff9b:1::/48"), // local translation to IPv4, RFC 8215
	netip.MustParsePrefix("2001::/32"),      // Teredo tunnels to any address of IPv4, RFC 4380
	netip.MustParsePrefix("fc00::/7"),       // unique local addresses, RFC 4193
	netip.MustParsePrefix("fe80::/10"),      // link-local
	netip.MustParsePrefix("fec0::/10"),      // site-local, RFC 3879
}

// Contains reports whether an address is private.
func Contains(address netip.Addr) bool {
	address = address.Unmap().WithZone("")
	return slices.ContainsFunc(Networks, func(private netip.Prefix) bool { return private.Contains(address) })
}

// Covers reports whether all addresses of a network are private.
func Covers(network netip.Prefix) bool {
	return slices.ContainsFunc(Networks, func(private netip.Prefix) bool { return private.Overlaps(network) && private.Bits() <= network.Bits() })
}

// Within returns the private networks that are only a part of a network.
func Within(network netip.Prefix) []netip.Prefix {
	return slices.DeleteFunc(slices.Clone(Networks), func(private netip.Prefix) bool { return !private.Overlaps(network) || private.Bits() <= network.Bits() })
}
