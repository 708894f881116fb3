package servicebus

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/namespace"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The response to schedule-message has the messages' IDs, which a publisher does not learn. So each message gets a random ticket, is published
// like any other, with all limits and exactly once, and is then looked for among the scheduled messages. The rejected alternative is a call
// that enqueues: it would be repeated after a change of the leader.

// notScheduled is the number of a message that was not found: it was a duplicate, or is due already. Cancelling it does nothing.
const notScheduled = 0

// A scheduleCursor lets the search of a request begin where the link's previous search has ended.
type scheduleCursor struct {
	queue *hub.Queue
	at    time.Time     // of the previous request
	next  <-chan uint64 // gets a lower bound for the IDs of later messages, when that request is done
}

// maxCursorAge is how long a link may pause before its cursor is not worth using: others may have scheduled much meanwhile.
const maxCursorAge = time.Second

// advance returns the channel with the ID at which a new request begins, and the channel for the ID at which it ends.
func (c *scheduleCursor) advance(q *hub.Queue) (from <-chan uint64, to chan<- uint64, err error) {
	if from = c.next; c.queue != q || time.Since(c.at) > maxCursorAge {
		id, err := q.NextID()
		if err != nil {
			return nil, nil, err
		}
		first := make(chan uint64, 1)
		first <- id
		from = first
	}
	next := make(chan uint64, 1)
	*c = scheduleCursor{q, time.Now(), next}
	return from, next, nil
}

// scheduler returns the queue that has the scheduled messages of the entity.
func (c *call) scheduler() (*hub.Queue, error) {
	switch e := c.entity; {
	case e.Kind == namespace.Topic:
		return c.client.Namespace.Inbox(context.Background(), e)
	case !e.Schedules() || c.address.DeadLetters:
		return nil, notAllowed("The entity '%s' keeps no scheduled messages: give it the argument %s.", c.address.Entity, object.Scheduling)
	default:
		return e.Queue, nil
	}
}

func (c *call) scheduleMessages() (Job, error) {
	t, err := c.client.OpenTarget(c.address, nil)
	if err != nil {
		return nil, err
	}
	encoded, err := c.encodedMessages()
	if err != nil {
		return nil, err
	}
	ticket := 1 + rand.Uint64N(math.MaxInt64)
	all, err := t.acceptAll(encoded, ticket)
	if err != nil {
		return nil, err
	}
	q, err := c.scheduler()
	if err != nil {
		return nil, err
	}
	from, to, err := c.schedule.advance(q)
	if err != nil {
		return nil, err
	}
	confirmed, count := t.publishAlone(all), len(all)
	return func() Response {
		id := <-from
		defer func() { to <- id }()
		if err := <-confirmed; err != nil {
			return Failure(err)
		}
		numbers, err := c.findTickets(q, &id, ticket, count)
		return respond(appendArray(key(nil, "sequence-numbers"), constructorLong, numbers), err)
	}, nil
}

func (c *call) encodedMessages() (encoded [][]byte, err error) {
	entries, err := c.elements("messages")
	for _, v := range entries {
		entry, _ := v.Map()
		b, ok := fields(entry).get("message").Bytes()
		if !ok {
			return nil, invalid("Each of 'messages' must be a map with the encoded 'message'.")
		}
		if err := checkSize(c.entity, len(b)); err != nil {
			return nil, err
		}
		encoded = append(encoded, b)
	}
	return encoded, err
}

// publishAlone publishes messages with a publisher of their own, and returns a channel that gets the outcome.
func (t *Target) publishAlone(all []accepted) <-chan error {
	outcome := make(chan error, 1)
	var failure error // set before the messages are submitted
	p := t.client.NewPublisher(func(c hub.Confirmation) {
		if failure == nil && len(c.Refused) > 0 {
			failure = c.Refused[0].Err
		}
		outcome <- failure
	})
	defer p.Close()
	const token = 1
	failure = t.publishAll(Outlet{Publisher: p}, all, token)
	p.Confirm(token)
	p.Flush()
	return outcome
}

// findTickets returns the IDs of the scheduled messages with some consecutive tickets. It searches from an ID on, and moves that behind them.
func (c *call) findTickets(q *hub.Queue, from *uint64, first uint64, count int) ([]int64, error) {
	numbers := make([]int64, count)
	v := queue.View{From: *from, Count: count, States: queue.StatesOf(queue.StateScheduled)}
	for missing := count; missing > 0 && numbers[count-1] == notScheduled; v.Count = min(2*v.Count, maxPeeked) {
		c.room.release()
		found, next, err := c.room.reading(q).Peek(v, nil)
		if errors.Is(err, budget.ErrExhausted) { // the messages are stored, and the client would send them again: one at a time needs no room
			v.Count = 1
			found, next, err = q.Work().Peek(v, nil)
		}
		if v.From = next; err != nil {
			return nil, err
		}
		for i := range found {
			ticket, _ := fields(storedOf(&found[i].Delivery).annotations).get(annotationTicket).Uint()
			if n := ticket - first; n < uint64(count) {
				numbers[n], *from = int64(found[i].ID), found[i].ID+1
				missing--
			}
		}
		if v.From == 0 {
			break
		}
	}
	return numbers, nil
}

func (c *call) cancelScheduled() (Job, error) {
	ids, err := c.sequenceNumbers()
	if err != nil {
		return nil, err
	}
	q, err := c.scheduler()
	if err != nil {
		return nil, err
	}
	return c.afterCommit(len(ids)*8, func() error {
		_, err := q.Work().Cancel(ids)
		return err
	}), nil
}
