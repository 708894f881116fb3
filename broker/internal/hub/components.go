package hub

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/watchdog"
)

// Components returns the locks and loops without which the node cannot serve, for one watchdog. Each may wait for those before it: a
// shard takes the locks of routers and of the catalogue, and a change of the catalogue waits for shards.
func (h *Hub) Components() []watchdog.Component {
	j := h.store.Journal()
	all := []watchdog.Component{
		{Name: named("the journal"), Probe: j.Probe, Steps: j.Steps, Mark: "journal.(*Journal).run"},
		h.eachHost("the router of virtual host %q", (*VirtualHost).probeRouter, "broker/internal/model/router."),
		{Name: named("the catalogue"), Probe: h.metadata.Probe, Steps: h.metadata.Group().Steps, Mark: "broker/internal/engine/metadata."},
	}
	for _, s := range h.store.Shards() {
		all = append(all, watchdog.Component{Name: s.Name, Probe: s.Probe, Steps: s.Group().Steps, Mark: watchdog.LabelMark(s.Name())})
	}
	all = append(all, h.node.Components()...)
	all = append(all, h.eachHost("a transient queue of virtual host %q", func(v *VirtualHost) { v.Queues.probe() }, "broker/internal/model/queue."))
	hosts := h.eachHost("virtual host %q", (*VirtualHost).probeLocks, "broker/internal/hub.")
	hosts.Excused = h.logsWait
	return append(all, hosts, watchdog.Component{
		Name: named("a change of the catalogue"), Probe: h.metadata.AwaitChange, Steps: h.metadata.ChangeSteps, Mark: "broker/internal/engine/metadata.",
		Excused: func() bool { return h.metadata.Committing() || h.logsWait() },
	})
}

func named(name string) func() string { return func() string { return name } }

// logsWait reports whether entries may wait for the disk, for space or for a quorum. It takes no lock.
func (h *Hub) logsWait() bool {
	v := h.node.Members()
	return h.store.Journal().Behind() || h.store.Pressure().Disk.Blocked() || !v.HasQuorum()
}

// eachHost returns a component whose probe visits one virtual host after the other, and whose name has the one that it is at.
func (h *Hub) eachHost(format string, probe func(*VirtualHost), mark string) watchdog.Component {
	var (
		hosts   []*VirtualHost // owned by the probe
		current atomic.Pointer[string]
		steps   atomic.Uint64
	)
	current.Store(new(""))
	return watchdog.Component{
		Name: func() string { return fmt.Sprintf(format, *current.Load()) }, Steps: steps.Load, Mark: mark,
		Probe: func() {
			if h.mu.TryRLock() { // otherwise the last list serves: the holder may wait for what is probed
				hosts = slices.Collect(maps.Values(h.hosts))
				h.mu.RUnlock()
			}
			for _, v := range hosts {
				current.Store(new(v.Name()))
				probe(v)
				steps.Add(1)
			}
		},
	}
}

// A probe looks for a moment at which a router is free before it waits for the lock: behind a long listing of bindings, the wait
// would hold up publishers.
const (
	routerTries    = 20
	routerInterval = 25 * time.Millisecond
)

func (v *VirtualHost) probeRouter() {
	for range routerTries {
		if v.router.TryProbe() {
			return
		}
		time.Sleep(routerInterval)
	}
	v.router.Probe()
}

// maxProbedQueues is how many queues of a virtual host one probe visits.
const maxProbedQueues = 2000

// probe passes through the locks of the next transient queues. They have no shard: clients run their code.
func (qs *Queues) probe() {
	if !qs.mu.TryRLock() { // probeLocks waits for this lock
		return
	}
	all := qs.listed.all
	if qs.probed >= len(all) {
		qs.probed = 0
	}
	next := slices.Clone(all[qs.probed:min(qs.probed+maxProbedQueues, len(all))])
	qs.mu.RUnlock()
	qs.probed += len(next)
	for _, q := range next {
		q.Unwrap().Probe()
	}
}

// probeLocks passes through the locks by which clients find the virtual host, its users, queues, sessions and retained messages.
func (v *VirtualHost) probeLocks() {
	v.hub.stopping()
	v.hub.authority.Probe()
	v.sessions.Count()
	v.state.Retained().Len()
	v.Queues.mu.RLock()
	defer v.Queues.mu.RUnlock()
}
