package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"os"
	"strconv"
)

// PeerScheme is that of the listener for the other members of a cluster. A node that has one is a member, if only the sole one.
const PeerScheme = "peer"

// Cluster configures a node with a peer listener.
type Cluster struct {
	// Name is the member name of a node that founds a cluster; the default is the host name. A node that joins has the name under which it is added.
	Name string `json:"name,omitempty" hash:"set"`
	// Listen is the HOST:PORT of a peer listener beside those of listeners.
	Listen string `json:"listen,omitempty" hash:"set"`
	// Address is the HOST:PORT at which the other members reach the peer listener. The default is the listener's own address.
	Address string `json:"address,omitempty" hash:"set"`
	// Certificates is the directory with ca.crt, tls.crt and tls.key, by which members authenticate each other. turnstone peer-certs creates them.
	Certificates string `json:"certificates,omitempty" hash:"set"`
	// Join makes a node without data wait until a cluster adds it. Otherwise it founds a cluster.
	Join bool `json:"join,omitempty" hash:"set"`
	// Founder is the name of the only node that may found a cluster, so that all nodes can have one configuration. For the others it implies join.
	Founder string `json:"founder,omitempty" hash:"set"`
	// ID is the id of the only cluster to which the node may belong. It implies join.
	ID string `json:"id,omitempty" hash:"set"`
	// MaxLagBytes is how much log a node keeps for a member that is behind. A member that needs more gets a snapshot. 0 leaves the choice to the broker.
	MaxLagBytes int64 `json:"maxLagBytes,omitempty" hash:"set"`
}

// NodeName returns Name, or else the host name.
func (c Cluster) NodeName() (string, error) {
	if c.Name != "" {
		return c.Name, nil
	}
	host, err := os.Hostname()
	if err == nil {
		err = CheckMemberName(host)
	}
	if err != nil {
		return "", fmt.Errorf("cannot name the node after its host: %w; set cluster.name (--name)", err)
	}
	return host, nil
}

// Joins reports whether the node of a name waits for a cluster if it has no data.
func (c Cluster) Joins(name string) bool {
	return c.Join || c.ID != "" || c.Founder != "" && c.Founder != name
}

// PeerListener returns the HOST:PORT of the peer listener; it is empty for a single node.
func (c Config) PeerListener() string { return cmp.Or(c.peerListeners()...) }

func (c Config) peerListeners() (hosts []string) {
	for _, l := range c.Listeners {
		if u, err := ParseListener(l); err == nil && u.Scheme == PeerScheme {
			hosts = append(hosts, u.Host)
		}
	}
	if c.Cluster.Listen != "" {
		hosts = append(hosts, c.Cluster.Listen)
	}
	return hosts
}

// validateCluster returns the errors in the peer listener and the keys of Cluster.
func (c Config) validateCluster() (errs problems) {
	wrong := errs.add
	listeners, k := c.peerListeners(), c.Cluster
	switch {
	case len(listeners) == 0 && k == Cluster{}:
		return nil
	case len(listeners) == 0:
		return []error{errors.New("cluster: its keys (--name, --peer-address, --peer-certs, --join) need a peer listener, such as --listen peer://10.0.0.1:25671")}
	case len(listeners) > 1:
		wrong("listeners: a node has one peer listener, not %d", len(listeners))
	}
	if _, err := ParseListener(PeerScheme + "://" + k.Listen); k.Listen != "" && err != nil {
		wrong("cluster.listen: want HOST:PORT, such as :25671, not %q", k.Listen)
	}
	errs.addIf(k.Certificates == "", "listeners: peer://%s needs cluster.certificates (--peer-certs), a directory that turnstone peer-certs creates", listeners[0])
	if k.Address != "" {
		errs.check("cluster.address: ", CheckPeerAddress(k.Address))
	} else if host, _, _ := net.SplitHostPort(listeners[0]); isWildcard(host) {
		wrong("listeners: peer://%s listens on all addresses: set cluster.address (--peer-address) to the HOST:PORT at which the other members reach it", listeners[0])
	}
	if k.Name != "" {
		errs.check("cluster.name: ", CheckMemberName(k.Name))
	}
	if k.Founder != "" {
		errs.check("cluster.founder: ", CheckMemberName(k.Founder))
	}
	errs.addIf(k.MaxLagBytes < 0, "cluster.maxLagBytes: must not be negative")
	return errs
}

func isWildcard(host string) bool {
	a, err := netip.ParseAddr(host)
	return host == "" || err == nil && a.IsUnspecified()
}

// maxHostName is the length of the longest name in the DNS.
const maxHostName = 253

func isHostName(name string) bool { return len(name) <= maxHostName && hostName.MatchString(name) }

// CheckMemberName returns an error unless a name has the form of a host name.
func CheckMemberName(name string) error {
	if !isHostName(name) {
		return fmt.Errorf("%q is no name of a member: want up to %d letters, digits, dots, dashes and underscores", name, maxHostName)
	}
	return nil
}

// CheckPeerAddress returns an error unless an address is a HOST:PORT to which a node can connect.
func CheckPeerAddress(address string) error {
	host, port, err := net.SplitHostPort(address)
	if _, notIP := netip.ParseAddr(host); err != nil || notIP != nil && !isHostName(host) {
		return fmt.Errorf("%q is no address: want HOST:PORT, such as 10.0.0.2:25671", address)
	}
	if isWildcard(host) {
		return fmt.Errorf("%q names no host: want an address that the other members can reach", address)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("%q: port %q is not a number from 1 to %d", address, port, math.MaxUint16)
	}
	return nil
}
