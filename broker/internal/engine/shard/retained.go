package shard

import (
	"cmp"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// retainedCounts counts the shard's retained messages in the log, by virtual host. The virtual host's retain.Store
// has their positions. They belong to no session. [MQTT-3.1.2-7]
type retainedCounts map[*Host]int

// eachRetained calls fn for each retained message in the log.
func (s *Shard) eachRetained(fn func(h *Host, topic string, at queue.Ref)) {
	for h := range s.retainedCounts {
		h.retained.Each(func(topic string, at retain.Position) {
			if at.Index != 0 && s.store.ShardFor(h.name, topic) == s {
				fn(h, topic, queue.Ref(at))
			}
		})
	}
	for _, all := range [...]positions{s.misplaced, s.unread} {
		for t, ref := range all {
			fn(t.host, t.topic, ref)
		}
	}
}

// positions are retained messages that the log has and subscribers cannot see.
type positions map[retainedTopic]queue.Ref

// setPosition applies a retain record to positions.
func (s *Shard) setPosition(all positions, t retainedTopic, m *message.Message, ref queue.Ref) {
	s.forgetPosition(all, t)
	if len(m.Payload) > 0 {
		s.addLive(ref)
		all[t] = ref
	}
}

func (s *Shard) forgetPosition(all positions, t retainedTopic) {
	if ref, ok := all[t]; ok {
		s.removeLive(ref)
		delete(all, t)
	}
}

// retainedPosition returns where the shard's log has the retained message of a topic.
func (s *Shard) retainedPosition(t retainedTopic) (ref queue.Ref, ok bool) {
	ref = cmp.Or(s.unread[t], s.misplaced[t])
	if ref.Index == 0 && s.retainedCounts[t.host] > 0 && s.store.ShardFor(t.host.name, t.topic) == s {
		at, _ := t.host.retained.Position(t.topic)
		ref = queue.Ref(at)
	}
	return ref, ref.Index != 0
}

func (h *Host) newRetainOp(m *message.Message, staging Staging, token uint64, reply Reply) *retainOp {
	return &retainOp{
		reply: reply, host: h, topic: m.Topic(), record: record.Retain{VirtualHost: h.name, Message: m},
		token: token, version: staging.version, reports: staging.reports,
	}
}

// retainOp makes a message the retained one of its topic, whatever its QoS; an empty payload clears the topic.
// [MQTT-3.3.1-5], [MQTT-3.3.1-7], [MQTT-3.3.1-10], [MQTT-3.3.1-11]
type retainOp struct {
	reply   Reply
	host    *Host
	topic   string
	record  record.Retain
	token   uint64
	version uint64 // of retain.Store
	reports bool   // see Host.Stage

	late      bool // the topic already has a newer message: nothing is written
	overLimit bool // the virtual host has too many: nothing is written
}

func (o *retainOp) Size() int64 { return int64(o.record.Message.Size()) + 64 }
func (o *retainOp) Abandon()    { o.refuse(errcode.ErrClosed) }

func (o *retainOp) Run(s *Shard, now int64) {
	if err := s.CheckLeader(); err != nil {
		o.refuse(err)
		return
	}
	if o.host.deleted.Load() {
		o.done()
		return
	}
	limit := s.store.Limits().RetainedMessages + int(o.host.announced.Load())
	entry := o.host.retained.Admit(o.topic, o.version, len(o.record.Message.Payload) > 0, limit)
	if o.overLimit = entry == retain.Refused; o.overLimit {
		err := errTooManyRetained(o.host)
		if o.host.noteUnretained(o.topic, err); o.reports {
			o.reply.Refuse(nil, o.token, err)
		}
		o.done()
		return
	}
	if o.late = entry == retain.Late; !o.late {
		o.record.Offset = s.writeRecord(now, journal.Always, &o.record)
		if len(o.record.Message.Payload) > 0 {
			s.SetHasMessages()
		}
	}
	s.OnCommit(o)
	s.ProposeIfFull(now)
}

func (o *retainOp) Commit(s *Shard, now int64, index uint64) {
	if !o.late {
		s.applyProposed(now, index, o.host, &o.record)
	}
	o.done()
}

// Fail leaves the topic as it was. To clear it takes no room.
func (o *retainOp) Fail(s *Shard, err error) {
	if commit.Repeats(err) && len(o.record.Message.Payload) == 0 {
		o.Run(s, s.store.Now())
		return
	}
	if !IsDeposed(err) { // otherwise the next leader gets the request
		s.store.Logger().Warn("cannot store retained message", "vhost", o.host.name, "topic", o.topic, "error", err)
	}
	o.refuse(unavailable(err))
}

func (o *retainOp) refuse(err error) {
	o.reply.Refuse(nil, o.token, err)
	o.done()
}

func (o *retainOp) done() {
	o.host.retained.Unstage(o.topic, o.version)
	o.reply.Done()
}

func errTooManyRetained(h *Host) error {
	return errcode.Errorf(errcode.TooMany, "message was not retained: vhost '%s' has as many retained messages as limits.retainedMessages allows", h.name)
}

// noteUnretained counts a message that was not retained because of a limit, and logs one now and then.
func (h *Host) noteUnretained(topic string, why error) {
	st := h.store
	if st.Stats().RetainRefused.Add(1); st.unretained.due(st.Now()) {
		st.Logger().Warn("cannot retain a message; turnstone_retained_refused_total counts further ones", "vhost", h.name, "topic", topic, "error", why)
	}
}

// retain applies a retain record.
func (s *Shard) retain(h *Host, m *message.Message, ref queue.Ref) {
	topic := m.Topic()
	switch t := (retainedTopic{h, topic}); {
	case s.store.detached():
		s.setPosition(s.unread, t, m, ref)
		return
	case s.store.ShardFor(h.name, topic) != s:
		s.setPosition(s.misplaced, t, m, ref)
		return
	default:
		s.forgetPosition(s.unread, t)
	}
	if len(m.Payload) == 0 {
		previous, _ := h.retained.Clear(topic)
		s.unretain(h, previous)
		return
	}
	previous, _ := h.retained.Set(topic, m, retain.Position(ref))
	s.unretain(h, previous)
	s.retainedCounts[h]++
	s.addLive(ref)
}

// readUnread reads the bodies of some unread messages. One that the log lacks stays unread, until it is repaired or replaced.
func (s *Shard) readUnread(which func(queue.Ref) bool) {
	for t, ref := range s.unread {
		if !which(ref) {
			continue
		}
		if m, err := s.bodies.Read(ref); err == nil {
			s.retain(t.host, m, ref)
		}
	}
}

// unretain releases the log's record of a message, if it has one.
func (s *Shard) unretain(h *Host, at retain.Position) {
	if at.Index == 0 {
		return
	}
	s.removeLive(queue.Ref(at))
	if s.retainedCounts[h]--; s.retainedCounts[h] == 0 {
		delete(s.retainedCounts, h)
	}
}

// expireRetained has the shards remove expired retained messages, which subscribers no longer see.
func (st *Store) expireRetained() {
	st.mu.RLock()
	defer st.mu.RUnlock()
	const atOnce = 10_000
	now := st.Now()
	for _, h := range st.hosts {
		for _, topic := range h.retained.Due(now, atOnce) {
			st.ShardFor(h.name, topic).Post(&expireOp{host: h, topic: topic, due: now})
		}
	}
}

// expireOverdue removes the retained messages that expired while the shard followed: expireRetained reports each only once.
func (s *Shard) expireOverdue(now int64) {
	var all []retainedTopic
	s.eachRetained(func(h *Host, topic string, _ queue.Ref) { all = append(all, retainedTopic{h, topic}) })
	for _, t := range all {
		(&expireOp{host: t.host, topic: t.topic, due: now}).Run(s, now)
	}
}

// expireOp removes an expired retained message, unless the topic has another one meanwhile. No caller waits for it.
type expireOp struct {
	host  *Host
	topic string
	due   int64
}

func (o *expireOp) Size() int64 { return 0 }
func (o *expireOp) Abandon()    {}

func (o *expireOp) Run(s *Shard, now int64) {
	if s.following.Load() || o.host.deleted.Load() || !o.host.retained.Expired(o.topic, o.due) {
		return
	}
	s.writeRecord(now, journal.Always, o.clearing())
	s.OnLazyCommit(o)
	s.ProposeIfFull(now)
}

// clearing returns the record that clears the topic.
func (o *expireOp) clearing() *record.Retain {
	return &record.Retain{VirtualHost: o.host.name, Message: &message.Message{Encoding: message.MQTT, Key: o.topic}}
}

func (o *expireOp) Commit(s *Shard, now int64, index uint64) {
	s.applyProposed(now, index, o.host, o.clearing())
}

func (o *expireOp) Fail(s *Shard, err error) {
	if commit.Repeats(err) {
		o.Run(s, s.store.Now())
	}
}
