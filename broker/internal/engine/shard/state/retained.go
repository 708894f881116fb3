package state

import (
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// Retained has the shard's retained messages. They belong to no session. The retain.Store of each virtual host has the messages
// that subscribers can see, with their positions in the log. [MQTT-3.1.2-7]
type Retained struct {
	replica   *Replica
	counts    map[*Host]int // of the shard's messages in each retain.Store
	misplaced positions     // messages of topics that belong to another shard
	unread    positions     // messages whose bodies the shard lacks
	restored  []Topic       // during recovery: the messages of the checkpoint, whose bodies are not read yet
}

// A Topic is a topic of a virtual host.
type Topic struct {
	Host *Host
	Name string
}

// positions are retained messages that the log has and subscribers cannot see.
type positions map[Topic]queue.Ref

func newRetained(r *Replica) Retained {
	return Retained{replica: r, counts: make(map[*Host]int), misplaced: make(positions), unread: make(positions)}
}

// Each calls fn for each retained message in the log.
func (rt *Retained) Each(fn func(Topic, queue.Ref)) {
	for h := range rt.counts {
		h.retained.Each(func(topic string, at retain.Position) {
			if at.Index != 0 && rt.replica.owns(h, topic) {
				fn(Topic{h, topic}, queue.Ref(at))
			}
		})
	}
	for _, all := range [...]positions{rt.misplaced, rt.unread} {
		for t, ref := range all {
			fn(t, ref)
		}
	}
}

func (rt *Retained) apply(e entry, rec record.Record) bool {
	r, ok := rec.(*record.Retain)
	if !ok {
		return false
	}
	h, m := rt.replica.hostIn(e, r.VirtualHost), r.Message
	if !r.Undecided || !rt.replica.recovering || rt.decide(e, h, m) {
		rt.set(h, m, queue.Ref{Index: e.index, At: r.Offset, Share: uint32(m.Size())})
	}
	return true
}

// set makes a message the retained message of its topic. An empty payload clears the topic.
func (rt *Retained) set(h *Host, m *message.Message, ref queue.Ref) {
	t := Topic{h, m.Topic()}
	switch {
	case rt.replica.set.detached:
		rt.setPosition(rt.unread, t, m, ref)
		return
	case !rt.replica.owns(h, t.Name):
		rt.setPosition(rt.misplaced, t, m, ref)
		return
	}
	rt.forgetPosition(rt.unread, t)
	if len(m.Payload) == 0 {
		previous, _ := h.retained.Clear(t.Name)
		rt.release(h, previous)
		return
	}
	previous, _ := h.retained.Set(t.Name, m, retain.Position(ref))
	rt.release(h, previous)
	rt.counts[h]++
	rt.replica.addLive(ref)
}

// release releases the log's record of a message that has left its retain.Store, if it has a record.
func (rt *Retained) release(h *Host, at retain.Position) {
	if at.Index == 0 {
		return
	}
	rt.replica.RemoveLive(queue.Ref(at))
	if rt.counts[h]--; rt.counts[h] == 0 {
		delete(rt.counts, h)
	}
}

func (rt *Retained) setPosition(all positions, t Topic, m *message.Message, ref queue.Ref) {
	rt.forgetPosition(all, t)
	if len(m.Payload) > 0 {
		rt.replica.addLive(ref)
		all[t] = ref
	}
}

func (rt *Retained) forgetPosition(all positions, t Topic) {
	if ref, ok := all[t]; ok {
		rt.replica.RemoveLive(ref)
		delete(all, t)
	}
}

// ReadUnread reads some of the bodies that the shard lacks. A body that the log lacks stays unread, until it is repaired or replaced.
func (rt *Retained) ReadUnread(which func(queue.Ref) bool) {
	for t, ref := range rt.unread {
		if !which(ref) {
			continue
		}
		if m, err := rt.replica.owner.Read(ref); err == nil {
			rt.set(t.Host, m, ref)
		}
	}
}

func (rt *Retained) capture(c *checkpoint.State) {
	rt.Each(func(t Topic, ref queue.Ref) {
		c.Retained = append(c.Retained, checkpoint.Retained{VirtualHost: t.Host.name, Topic: t.Name, Ref: ref})
	})
}

// restore restores the positions of the messages. The messages themselves are read once it is known which of them are still needed: the
// log may have released the others.
func (rt *Retained) restore(c *checkpoint.State) error {
	for _, saved := range c.UnnamedRetained {
		if err := rt.restoreUnnamed(saved.VirtualHost, saved.Ref); err != nil {
			return err
		}
	}
	for _, saved := range c.Retained {
		t := Topic{rt.replica.hostOf(saved.VirtualHost), saved.Topic}
		if !rt.replica.recovering {
			rt.restorePosition(t, saved.Ref)
			continue
		}
		rt.set(t.Host, &message.Message{Encoding: message.MQTT, Key: t.Name, Payload: []byte{0}}, saved.Ref)
		if _, misplaced := rt.misplaced[t]; !misplaced {
			rt.restored = append(rt.restored, t)
		}
	}
	return nil
}

// restorePosition restores a message after recovery, when subscribers may read. Its virtual host may still have the body.
func (rt *Retained) restorePosition(t Topic, ref queue.Ref) {
	rt.replica.addLive(ref)
	if at, _ := t.Host.retained.Position(t.Name); queue.Ref(at) == ref && rt.replica.owns(t.Host, t.Name) {
		rt.counts[t.Host]++
	} else {
		rt.unread[t] = ref
	}
}

// restoreUnnamed reads a message of an older checkpoint, which lacks its topic. A message that the log has released was
// replaced or removed since: segments are deleted only when nothing in them is needed, and the journal reports any other loss.
func (rt *Retained) restoreUnnamed(vhost string, ref queue.Ref) error {
	switch m, err := rt.replica.owner.Read(ref); {
	case err == nil:
		rt.set(rt.replica.hostOf(vhost), m, ref)
	case !errors.Is(err, raftgroup.ErrReleased):
		return fmt.Errorf("retained message: %w", err)
	}
	return nil
}

// ReadRestored reads the messages of the checkpoint with an index that no later entry has replaced or removed. With peers, a message
// that cannot be read waits for its repair.
func (rt *Retained) ReadRestored(checkpointIndex uint64, hasPeers bool) error {
	for _, t := range rt.restored {
		at, exists := t.Host.retained.Position(t.Name)
		if !exists || at.Index > checkpointIndex {
			continue
		}
		switch m, err := rt.replica.owner.Read(queue.Ref(at)); {
		case err == nil:
			t.Host.retained.Set(t.Name, m, at)
		case hasPeers:
			t.Host.retained.Clear(t.Name)
			rt.release(t.Host, at)
			rt.restorePosition(t, queue.Ref(at))
		default:
			return fmt.Errorf("retained message of topic %q in vhost %q: %w", t.Name, t.Host.name, err)
		}
	}
	rt.restored = nil
	return nil
}

// clear keeps the bodies of the messages that next has too.
func (rt *Retained) clear(next *checkpoint.State) {
	clear(rt.misplaced)
	clear(rt.unread)
	gone := make(positions)
	rt.Each(func(t Topic, at queue.Ref) { gone[t] = at })
	for _, saved := range next.Retained {
		if t := (Topic{rt.replica.hostOf(saved.VirtualHost), saved.Topic}); gone[t] == saved.Ref {
			delete(gone, t)
		}
	}
	for t := range gone {
		t.Host.retained.Clear(t.Name)
	}
	clear(rt.counts)
}

func (rt *Retained) eachRef(_, _ uint64, fn func(queue.Ref)) {
	rt.Each(func(_ Topic, ref queue.Ref) { fn(ref) })
}

func (rt *Retained) dropHost(_ entry, h *Host) {
	var topics []string
	h.retained.Each(func(topic string, _ retain.Position) {
		if rt.replica.owns(h, topic) {
			topics = append(topics, topic)
		}
	})
	for _, previous := range h.retained.ClearAll(topics) {
		rt.release(h, previous)
	}
	for _, all := range [...]positions{rt.misplaced, rt.unread} {
		for t := range all {
			if t.Host == h {
				rt.forgetPosition(all, t)
			}
		}
	}
}
