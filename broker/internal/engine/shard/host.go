package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/alarm"
)

// A Host is a virtual host as the shards see it.
type Host struct {
	*state.Host
	// Hooks are nil until the catalogue has declared the host.
	Hooks  Hooks
	store  *Store
	memory *alarm.Host
}

// Hooks are the functions that the shards need from the layer that knows names and permissions. They may wait for shards.
type Hooks interface {
	// Remove takes a queue out of its virtual host.
	Remove(q *Queue)
	// RemoveUnused removes an unused queue that is locked for deletion.
	RemoveUnused(q *Queue)
	// MayPublishWill reports whether the user of a session may publish its will.
	MayPublishWill(s *state.Session, m *message.Message) bool
	// DeliverDue publishes messages whose time has come. From is the shard that they waited in.
	DeliverDue(from *Shard, run []DueMessage)
}

// HostOf returns the virtual host that a state belongs to.
func HostOf(h *state.Host) *Host { return h.Owner.(*Host) }

// newHost makes a virtual host. On a standalone node subscribers see a retained message as soon as it is staged, and in a cluster when
// it is committed.
func (st *Store) newHost(name string) *state.Host {
	retained, accounts := retain.New, st.Budget()
	if st.Replication() != nil {
		retained = retain.NewReplica
	}
	if name == "" { // it has only orphaned queues
		accounts = nil
	}
	h := &Host{Host: state.NewHost(name, retained(), accounts), store: st, memory: st.Pressure().Memory.NewHost(name)}
	h.Owner = h
	return h.Host
}

// Host returns a virtual host of the catalogue; nil if there is none.
func (st *Store) Host(name string) *state.Host { return st.replicas.Host(name) }

// AddHost returns a new virtual host, with the data that the logs have for it. Host.Declare follows.
func (st *Store) AddHost(name string) *Host { return HostOf(st.replicas.AddHost(name)) }

// Declare completes a virtual host of AddHost. The observers get the clients that the shards have already.
func (h *Host) Declare(o *state.Observers) {
	h.Observe(o)
	for _, s := range h.store.shards {
		if !s.started.Load() {
			continue
		}
		s.Later(func(s *Shard, _ int64) {
			if !s.IsLeader() {
				leadership{s}.followHosts()
			}
			s.Replica.AdoptHost(h.Host)
		})
	}
}

// Remove forgets the virtual host.
func (h *Host) Remove() {
	h.store.replicas.RemoveHost(h.Host)
	h.memory.Close()
}

// Memory returns the memory of the virtual host's messages.
func (h *Host) Memory() *alarm.Host { return h.memory }

// Store returns the store of the virtual host.
func (h *Host) Store() *Store { return h.store }
