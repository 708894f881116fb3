package hub

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/quota"
)

// Usage returns the counts of the other members; nil on a single node.
func (h *Hub) Usage() *quota.Tracker { return h.usage }

// trackUsage connects the limits of a member with those of its peers.
func (h *Hub) trackUsage(version string) {
	peers := h.store.Replication()
	h.usage = quota.New(quota.Options{
		Version: version, Authority: h.authority, Peers: h.livePeers, Leases: h.metadata.Leases, Lease: h.keeper.Lease,
		Send: func(member uint64, report []byte) { peers.SendParcel(member, replication.Usage, report) },
	})
	peers.Handle(replication.Usage, func(from replication.Process, report []byte) { h.usage.Handle(visibility.Process(from), report) })
}

// livePeers returns the other members that respond or hold a lease.
func (h *Hub) livePeers() []uint64 {
	members := h.LeaseHolders()
	for _, r := range h.Members().Reports {
		members = append(members, r.Member)
	}
	slices.Sort(members)
	return slices.DeleteFunc(slices.Compact(members), func(m uint64) bool { return m == h.Member() })
}

func accountKey(account string) quota.Key {
	return quota.Key{Kind: quota.AccountConnections, Name: account}
}

func (v *VirtualHost) usageKey() quota.Key {
	return quota.Key{Kind: quota.HostConnections, Name: v.Name()}
}

// report tells the other nodes of a connection that has come (1) or gone (-1).
func (v *VirtualHost) report(a *auth.Access, change int) {
	for _, k := range [...]quota.Key{accountKey(a.Account()), v.usageKey(), {Kind: quota.Clients}} {
		v.hub.usage.Add(k, change)
	}
}
