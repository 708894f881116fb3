package shard

import (
	"errors"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// A RetainOp makes a message the retained message of its topic, whatever its QoS; an empty payload clears the topic.
// [MQTT-3.3.1-5], [MQTT-3.3.1-7], [MQTT-3.3.1-10], [MQTT-3.3.1-11]
type RetainOp struct {
	Host    *Host
	Message *message.Message
	Version uint64 // under which the message is staged in its retain.Store
	Reply   Reply
	Token   uint64
	Reports bool // Reply gets a refusal if the virtual host has too many retained messages

	// OverLimit is set by Run if the virtual host has too many.
	OverLimit bool

	topic  string
	record record.Retain
	late   bool // the topic already has a newer message: nothing is written
}

// Size returns the bytes of the message.
func (o *RetainOp) Size() int64 { return int64(o.Message.Size()) + 64 }

// Abandon refuses the message, as the shard stops.
func (o *RetainOp) Abandon() {
	o.topic = o.Message.Topic()
	o.refuse(errcode.ErrClosed)
}

// Run writes the message.
func (o *RetainOp) Run(s *Shard, now int64) {
	o.topic, o.record = o.Message.Topic(), record.Retain{VirtualHost: o.Host.Name(), Message: o.Message}
	if err := s.CheckLeader(); err != nil {
		o.refuse(err)
		return
	}
	if o.Host.Deleted() {
		o.done()
		return
	}
	entry := o.Host.Retained().Admit(o.topic, o.Version, len(o.Message.Payload) > 0, o.Host.maxRetained())
	if o.OverLimit = entry == retain.Refused; o.OverLimit {
		err := o.Host.ErrTooManyRetained()
		if o.Host.NoteUnretained(o.topic, err); o.Reports {
			o.Reply.Refuse(nil, o.Token, err)
		}
		o.done()
		return
	}
	if o.late = entry == retain.Late; !o.late {
		o.record.Offset = s.WriteRecord(now, journal.Always, &o.record)
		if len(o.Message.Payload) > 0 {
			s.SetHasMessages()
		}
	}
	s.OnCommit(o)
	s.ProposeIfFull(now)
}

// Commit applies the record.
func (o *RetainOp) Commit(s *Shard, now int64, index uint64) {
	if !o.late {
		s.Replica.ApplyProposed(now, index, o.Host.Host, &o.record)
	}
	o.done()
}

// Fail leaves the topic as it was. To clear it takes no room.
func (o *RetainOp) Fail(s *Shard, err error) {
	if commit.Repeats(err) && len(o.Message.Payload) == 0 {
		o.Run(s, s.store.Now())
		return
	}
	if !IsDeposed(err) { // otherwise the next leader gets the request
		s.store.Logger().Warn("cannot store retained message", "vhost", o.Host.Name(), "topic", o.topic, "error", err)
	}
	o.refuse(Unavailable(err))
}

func (o *RetainOp) refuse(err error) {
	o.Reply.Refuse(nil, o.Token, err)
	o.done()
}

func (o *RetainOp) done() {
	o.Host.Retained().Unstage(o.topic, o.Version)
	o.Reply.Done()
}

func (h *Host) maxRetained() int { return h.store.Limits().RetainedMessages + h.Announcements() }

// CheckRetained refuses and counts a message for a new topic while the virtual host has no room for one. Any goroutine may call it.
func (h *Host) CheckRetained(m *message.Message) error {
	err := h.Retained().CheckMemory(m)
	if err == nil && len(m.Payload) > 0 && h.Retained().Len() >= h.maxRetained() && !h.Retained().HasOrStages(m.Topic()) {
		err = h.ErrTooManyRetained()
	}
	if err != nil {
		h.NoteUnretained(m.Topic(), err)
	}
	return err
}

// ErrTooManyRetained returns the error for a message beyond limits.retainedMessages.
func (h *Host) ErrTooManyRetained() error {
	return errcode.Errorf(errcode.TooMany, "message was not retained: vhost '%s' has as many retained messages as limits.retainedMessages allows", h.Name())
}

// NoteUnretained counts a message that was not retained because of a limit, and logs one now and then.
func (h *Host) NoteUnretained(topic string, why error) {
	st := h.store
	if st.Stats().RetainRefused.Add(1); st.unretained.due(st.Now()) {
		st.Logger().Warn("cannot retain a message; turnstone_retained_refused_total counts further ones", "vhost", h.Name(), "topic", topic, "error", why)
	}
}

// expireOverdue removes the retained messages that expired while the shard followed: their store reports each only once.
func (s leadership) expireOverdue(now int64) {
	var all []state.Topic
	s.Replica.Retained.Each(func(t state.Topic, _ queue.Ref) { all = append(all, t) })
	for _, t := range all {
		if t.Host.Retained().Expired(t.Name, now) {
			ExpiryOf(t, now).Run(s.Shard, now)
		}
	}
}

var errNotExpired = errors.New("the topic has another message")

// ExpiryOf returns the operation that removes a retained message which has expired by a time, unless its topic has another message meanwhile.
func ExpiryOf(t state.Topic, due int64) *RecordOp {
	clearing := &record.Retain{VirtualHost: t.Host.Name(), Message: &message.Message{Encoding: message.MQTT, Key: t.Name}}
	return &RecordOp{Host: t.Host, Records: []record.Record{clearing}, Admit: func() error {
		if t.Host.Deleted() || !t.Host.Retained().Expired(t.Name, due) {
			return errNotExpired
		}
		return nil
	}}
}
