package servicebus

import (
	"math"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/namespace"
)

// Bounds of the response to a peek.
const (
	maxPeeked      = 250
	maxPeekedBytes = 1 << 20
)

// withBody is the argument of form.messages for whole messages.
const withBody = true

// messages returns the body of a response with messages.
func (f form) messages(all []queue.Peeked, whole bool) frame.Map {
	var list frame.List
	var encoded, entry []byte
	for i := range all {
		d := all[i].Delivery
		if !whole {
			d.Message = new(*d.Message)
			d.Message.Payload = nil
		}
		encoded = append(f.appendHead(encoded[:0], &d), d.Message.Payload...)
		entry = frame.AppendBinary(key(entry[:0], "message"), encoded)
		if d.Lock != nil {
			entry = frame.AppendUUID(key(entry, "lock-token"), tokenOf(&d).UUID())
		}
		list = frame.AppendMap(list, entry)
	}
	return frame.AppendList(key(nil, "messages"), list)
}

// peek shows the messages of a source, or the scheduled messages of a topic.
func (c *call) peek() (Job, error) {
	var q *hub.Queue
	var f form
	if c.entity.Kind == namespace.Topic {
		q = c.client.Namespace.ExistingInbox(c.entity)
	} else if s, err := c.source(); err == nil {
		q, f = s.Queue, s.form
	} else {
		return nil, err
	}
	from, _ := c.number("from-sequence-number")
	count, _ := c.number("message-count")
	if count < 1 {
		return nil, invalid("'message-count' must be at least 1.")
	}
	omitsBody, _ := c.get("omit-message-body").Bool()
	session := c.sessionID(q)
	return func() Response {
		if q == nil {
			return noContent
		}
		found, err := peek(c.room.reading(q), queue.View{From: uint64(max(from, 0)), Count: int(min(count, maxPeeked))}, session)
		if err == nil && len(found) == 0 {
			return noContent
		}
		return respond(f.messages(found, !omitsBody), err)
	}, nil
}

// peek returns as many messages as a view asks for, unless there are no more or they are large.
func peek(w hub.Work, v queue.View, session *string) (all []queue.Peeked, err error) {
	for bytes, wanted := 0, v.Count; len(all) < wanted && bytes < maxPeekedBytes; v.Count = wanted - len(all) {
		var found []queue.Peeked
		if found, v.From, err = w.Peek(v, session); err != nil {
			return nil, err
		}
		for i := range found {
			bytes += found[i].Message.Size() + len(found[i].Annotations)
		}
		if all = append(all, found...); v.From == 0 {
			break
		}
	}
	return all, nil
}

// maxDeleted is how many messages one request deletes.
const maxDeleted = 4000

// deleteMessages deletes the oldest messages that are not locked and were enqueued before a time.
func (c *call) deleteMessages() (Job, error) {
	s, err := c.source()
	if err != nil {
		return nil, err
	}
	count, _ := c.number("message-count")
	before, limited := c.number("enqueued-time-utc")
	if !limited {
		before = math.MaxInt64
	}
	session := c.sessionID(s.Queue)
	return func() Response {
		deleted, err := c.deleteOldest(s.Queue, int(min(count, maxDeleted)), before, session)
		if err == nil && deleted == 0 {
			return noContent
		}
		return respond(frame.AppendInt(key(nil, "message-count"), int32(deleted)), err)
	}, nil
}

func (c *call) deleteOldest(q *hub.Queue, count int, before int64, session *string) (deleted int, err error) {
	v := queue.View{States: queue.StatesOf(queue.StateReady, queue.StateRetrying)}
	for more := true; more && deleted < count; {
		var found []queue.Peeked
		v.Count = count - deleted
		c.room.release()
		if found, v.From, err = c.room.reading(q).Peek(v, session); err != nil {
			return deleted, err
		}
		isNewer := func(p queue.Peeked) bool { return new(storedOf(&p.Delivery)).enqueuedAfter(before) }
		if at := slices.IndexFunc(found, isNewer); at >= 0 {
			found, v.From = found[:at], 0
		}
		ids := make([]uint64, len(found))
		for i := range found {
			ids[i] = found[i].ID
		}
		n, err := q.Work().Discard(ids)
		if deleted, more = deleted+n, v.From != 0; err != nil {
			return deleted, err
		}
	}
	return deleted, nil
}

// enqueuedAfter reports whether the message is known to be newer than a time.
func (s *stored) enqueuedAfter(t int64) bool {
	at, known := fields(s.annotations).number(annotationEnqueued)
	return known && at > t
}
