package state

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
)

// The state of a shard follows from its log alone, and the catalogue of a node may be behind or ahead of that log. A queue or a
// virtual host that the log has and the catalogue lacks is an orphan. It keeps its data, and does nothing else, until the
// catalogue declares it or a leader writes its deletion.

// A Set has the replicas of all shards of one node, and the virtual hosts that they share. Its methods for virtual hosts are safe for
// concurrent use.
type Set struct {
	// Immutable once the replicas are added.
	slots     *slot.Layout
	replicas  []*Replica
	clustered bool
	detached  bool
	newHost   func(name string) *Host
	unknown   *Host // of the queues that are orphans

	replaying Position // owned by the goroutine that recovers the node

	mu      sync.RWMutex
	hosts   map[string]*Host // guarded by mu; of the catalogue
	orphans map[string]*Host // guarded by mu
}

// NewSet returns a set without replicas. NewHost makes its virtual hosts, including a host without a name for orphaned queues.
func NewSet(clustered bool, newHost func(name string) *Host) *Set {
	return &Set{
		clustered: clustered, newHost: newHost, unknown: newHost(""),
		hosts: make(map[string]*Host), orphans: make(map[string]*Host),
	}
}

// SetSlots sets the slot tables, before the replicas are added.
func (s *Set) SetSlots(l *slot.Layout) { s.slots = l }

// AddReplica returns the empty replica of the next shard. It recovers until EndRecovery.
func (s *Set) AddReplica(o Owner) *Replica {
	r := newReplica(s, len(s.replicas), o)
	r.recovering = true
	s.replicas = append(s.replicas, r)
	return r
}

// ShardFor returns the number of the shard of a name in a virtual host. It is part of the format of a data directory.
func (s *Set) ShardFor(vhost, name string) int { return s.slots.Shard(slot.Hash(vhost, name)) }

// owns reports whether a name in a virtual host belongs to the replica's shard.
func (r *Replica) owns(h *Host, name string) bool { return r.set.ShardFor(h.name, name) == r.number }

// Host returns a virtual host of the catalogue; nil if there is none.
func (s *Set) Host(name string) *Host {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.hosts[name]
}

// Hosts returns the virtual hosts of the catalogue.
func (s *Set) Hosts() []*Host {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Collect(maps.Values(s.hosts))
}

// AddHost returns a new virtual host of the catalogue, with the data that the logs have for it. Host.Observe follows.
func (s *Set) AddHost(name string) *Host {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.orphans[name]
	if delete(s.orphans, name); h == nil || h.Deleted() {
		h = s.newHost(name)
	}
	s.hosts[name] = h
	return h
}

// RemoveHost forgets a virtual host of the catalogue.
func (s *Set) RemoveHost(h *Host) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hosts[h.name] == h {
		delete(s.hosts, h.name)
	}
	h.closeAccounts()
}

// DeleteOrphan marks a virtual host as deleted, unless the catalogue has it.
func (s *Set) DeleteOrphan(h *Host) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hosts[h.name] != h {
		h.Delete()
		h.closeAccounts()
	}
}

// ForgetOrphans forgets the orphaned virtual hosts, when all shards have dropped them.
func (s *Set) ForgetOrphans() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.orphans)
}

// hostOrOrphan returns a virtual host, and makes an orphan if there is none.
func (s *Set) hostOrOrphan(name string) *Host {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := cmp.Or(s.hosts[name], s.orphans[name])
	if h == nil {
		h = s.newHost(name)
		s.orphans[name] = h
	}
	return h
}

// isSuperseded reports whether the catalogue has deleted a virtual host and made another with its name.
func (s *Set) isSuperseded(h *Host) bool { return h.Deleted() && s.Host(h.name) != nil }

// hostOf returns the virtual host of a record in the log. A name stands for the same host until the log drops it, or until
// the catalogue has a new host with that name.
func (r *Replica) hostOf(name string) *Host {
	h := r.hosts[name]
	if h == nil {
		h = r.set.hostOrOrphan(name)
		r.hosts[name] = h
	}
	return h
}

// Hosts returns the virtual hosts by the names that the log has used. A leader adds a host whose deletion it writes.
func (r *Replica) Hosts() map[string]*Host { return r.hosts }

// HasSupersededHosts reports whether the replica has data of a virtual host whose name the catalogue has given to a new host.
// Replace gives the data to that host.
func (r *Replica) HasSupersededHosts() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(r.hosts)), r.set.isSuperseded)
}

// AdoptHost hands the data under the name of a newly declared virtual host to it.
func (r *Replica) AdoptHost(h *Host) {
	if r.hosts[h.name] == h {
		r.Clients.report(h)
		r.Delays.Unpark(func(d Delayed) bool { return d.Host == h })
	}
}

// HasDeletedData reports whether the replica has data under a name that the catalogue lacks. It counts the retained and delayed
// messages of all shards, which are only counted together.
func (r *Replica) HasDeletedData(vhost string) bool {
	h := r.hosts[vhost]
	return h != nil && r.set.Host(vhost) == nil && (len(r.Clients.idsIn(h)) > 0 || h.RetainedCount() > 0 || h.Delayed() > 0 || r.Documents.Of(h) != nil)
}
