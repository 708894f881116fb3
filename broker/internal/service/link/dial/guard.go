package dial

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/cgroup"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/socket"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/privatenet"
)

// Rules say which addresses a link may reach.
type Rules struct {
	// Networks are config.Links.AllowedNetworks.
	Networks []string
	// Administrator means that the link's user is one.
	Administrator bool

	own []netip.Prefix // the addresses of this machine, which a Guard adds
}

var (
	loopback = prefixes("127.0.0.0/8", "::1/128")
	// restricted are the link-local networks, and the metadata services of the clouds that have theirs elsewhere: AWS and Google
	// with IPv6, Alibaba, Azure's WireServer and Oracle's older one.
	restricted = prefixes("169.254.0.0/16", "fe80::/10", "fd00:ec2::/32", "fd20:ce::254/128", "100.100.100.200/32", "168.63.129.16/32", "192.0.0.192/32")
	// unusable are no addresses of a peer. A connection to an unspecified address reaches loopback.
	unusable = prefixes("0.0.0.0/8", "::/128", "224.0.0.0/4", "255.255.255.255/32", "ff00::/8")
	// embedding have an address of IPv4 in their last four bytes: NAT64 (RFC 6052 §2.1), SIIT (RFC 2765 §2.1) and RFC 4291 §2.5.5.1.
	embedding = prefixes("64:ff9b::/96", "::ffff:0:0:0/96", "::/96")
	// sixToFour has an address of IPv4 behind its prefix. RFC 3056 §2
	sixToFour = netip.MustParsePrefix("2002::/16")
)

// destinationOf returns the address of IPv4 that an address stands for, or else the address itself.
func destinationOf(address netip.Addr) netip.Addr {
	address = address.Unmap().WithZone("")
	switch bytes := address.As16(); {
	case address.IsLoopback() || address.IsUnspecified():
	case sixToFour.Contains(address):
		return netip.AddrFrom4([4]byte(bytes[2:6]))
	case slices.ContainsFunc(embedding, func(p netip.Prefix) bool { return p.Contains(address) }):
		return netip.AddrFrom4([4]byte(bytes[12:]))
	}
	return address
}

func prefixes(texts ...string) (all []netip.Prefix) {
	for _, text := range texts {
		all = append(all, netip.MustParsePrefix(text))
	}
	return all
}

// ErrForbidden is the error for an address that the rules do not allow.
var ErrForbidden = errors.New("links may not reach it")

// Check returns an ErrForbidden unless the rules allow an address.
func (r Rules) Check(address netip.Addr) error {
	address = destinationOf(address)
	has := func(p netip.Prefix) bool { return p.Contains(address) }
	if slices.ContainsFunc(unusable, has) {
		return fmt.Errorf("%s is not the address of a host, and %w", address, ErrForbidden)
	}
	special := restricted
	if !r.Administrator {
		special = slices.Concat(restricted, loopback, privatenet.Networks, r.own)
	}
	minBits, advice := 0, "add its network to links.allowedNetworks"
	if i := slices.IndexFunc(special, has); i >= 0 {
		minBits, advice = special[i].Bits(), fmt.Sprintf("links.allowedNetworks needs an entry for it within %s", special[i])
		if i >= len(restricted) {
			advice += ", unless the link acts as an administrator"
		}
	} else if len(r.Networks) == 0 {
		return nil
	}
	for _, text := range r.Networks {
		if p, err := object.ParseNetwork(text); err == nil && has(p) && p.Bits() >= minBits {
			return nil
		}
	}
	return fmt.Errorf("the address is %s, and %w: %s", address, ErrForbidden, advice)
}

// A Guard makes TCP connections to the addresses that rules allow. It resolves each name itself, and connects to the address that it
// has checked, so a name cannot change in between.
type Guard struct {
	// Rules returns the rules in force.
	Rules func() Rules
	// Links returns how many links share the memory for the buffers of sockets; nil leaves the buffers to the kernel.
	Links func() int64
	// Resolve, Connect and InterfaceAddrs are nil for the functions of package net.
	InterfaceAddrs func() ([]net.Addr, error)
	Resolve        func(ctx context.Context, host string) ([]netip.Addr, error)
	Connect        func(ctx context.Context, address netip.AddrPort) (net.Conn, error)
}

// connectTimeout bounds the attempt at one address.
const connectTimeout = 5 * time.Second

// DialContext connects to the first allowed address of a host that answers. It has the form of net.Dialer.DialContext.
func (g *Guard) DialContext(ctx context.Context, _, hostPort string) (net.Conn, error) {
	host, service, err := net.SplitHostPort(hostPort)
	if err != nil {
		return nil, err
	}
	port, err := net.DefaultResolver.LookupPort(ctx, "tcp", service)
	if err != nil {
		return nil, err
	}
	addresses, err := g.resolve(ctx, host)
	if err != nil {
		return nil, err
	}
	rules := g.Rules()
	if !rules.Administrator {
		if rules.own, err = g.ownAddresses(); err != nil {
			return nil, err
		}
	}
	err = fmt.Errorf("host %q has no address", host)
	attempted := false
	for _, address := range addresses {
		if forbidden := rules.Check(address); forbidden != nil {
			if !attempted {
				err = forbidden
			}
			continue
		}
		var conn net.Conn
		if conn, err = g.connect(ctx, netip.AddrPortFrom(address.Unmap(), uint16(port))); err == nil {
			return conn, nil
		}
		attempted = true
	}
	return nil, err
}

func (g *Guard) resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	if address, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{address}, nil
	}
	if g.Resolve != nil {
		return g.Resolve(ctx, host)
	}
	return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
}

func (g *Guard) connect(ctx context.Context, address netip.AddrPort) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	if g.Connect != nil {
		return g.Connect(ctx, address)
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address.String())
	if err == nil && g.Links != nil {
		socket.LimitBuffers(conn, g.Links(), cgroup.MemoryLimit())
	}
	return conn, err
}

// ownAddresses returns each address of this machine as a network. Even a public one leads past the machine's firewall.
func (g *Guard) ownAddresses() (own []netip.Prefix, _ error) {
	list := g.InterfaceAddrs
	if list == nil {
		list = net.InterfaceAddrs
	}
	addresses, err := list()
	if err != nil {
		return nil, fmt.Errorf("cannot list the broker's own addresses, which the link must not reach: %w: allow the process sockets of AF_NETLINK", err)
	}
	for _, a := range addresses {
		if network, err := netip.ParsePrefix(a.String()); err == nil {
			address := network.Addr().Unmap()
			own = append(own, netip.PrefixFrom(address, address.BitLen()))
		}
	}
	return own, nil
}
