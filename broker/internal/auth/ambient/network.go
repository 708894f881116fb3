package ambient

import (
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// InOwnNetwork reports whether a sender is on this machine or in the network of one of its interfaces. In a container these are the
// other containers of its networks, and the host, which passes its own connections to published ports through the gateway.
func (s Sender) InOwnNetwork() bool {
	peer := s.Peer.Unmap().WithZone("")
	if s.Relayed || !peer.IsValid() {
		return false
	}
	return peer.IsLoopback() || peer == dockerDesktop || slices.ContainsFunc(ownNetworks(), func(n netip.Prefix) bool { return n.Contains(peer) })
}

// dockerDesktop is the address from which Docker Desktop passes connections to published ports into its virtual machine.
var dockerDesktop = netip.AddrFrom4([4]byte{192, 168, 65, 1})

// networksInterval is how long the interfaces' networks are remembered. A running container can join and leave networks.
const networksInterval = time.Second

var networks struct {
	sync.Mutex
	list []netip.Prefix
	read time.Time
}

func ownNetworks() []netip.Prefix {
	networks.Lock()
	defer networks.Unlock()
	if time.Since(networks.read) < networksInterval {
		return networks.list
	}
	networks.list, networks.read = nil, time.Now()
	addresses, _ := net.InterfaceAddrs() // none after an error
	for _, a := range addresses {
		if network, err := netip.ParsePrefix(a.String()); err == nil {
			networks.list = append(networks.list, network)
		}
	}
	return networks.list
}
