package shardrpc

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// An outcome is that of a request with a callback, which is called without the client's lock.
type outcome struct {
	done     func([]sequence.Refusal, error)
	refusals []sequence.Refusal
}

// scratch is the memory into which events are decoded.
type scratch struct {
	event    Event
	messages []message.Message
}

// ReceiveEvents handles a peer message of an Outlet on a member. Ahead is by how many milliseconds that member's clock is ahead.
// Only large data is used after the call.
func (c *Client) ReceiveEvents(member uint64, data []byte, ahead int64) error {
	in := reading(data, ahead)
	var s Stamp
	if in.stamp(new(int), &s); in.Err() != nil {
		return in.Err()
	}
	r := c.begin(member, s)
	defer r.end()
	for e := &c.scratch.event; in.In.More(); {
		messages := c.scratch.messages[:0]
		if in.event(e, &messages); in.Err() != nil {
			r.gap = true
			break
		}
		for i := range messages {
			e.Deliveries[i].Message = &messages[i]
		}
		r.handle(e)
		clear(messages) // they alias the peer message
		c.scratch.messages, e.Result = messages, nil
	}
	return in.Err()
}

func (c *Client) receiveLocal(s Stamp, e *Event) {
	r := c.begin(c.o.Origin.Member, s)
	defer r.end()
	if e != nil {
		r.handle(e)
	}
}

// A reception handles the events of one stamp, under the client's lock.
type reception struct {
	client   *Client
	stamp    Stamp
	deposed  bool // the events are those of an earlier leader
	current  bool // they are the next ones of the epoch
	gap      bool // some are missing
	progress bool // a request or a call has ended
	outcomes []outcome
}

func (c *Client) begin(member uint64, s Stamp) reception {
	c.mu.Lock()
	r := reception{client: c, stamp: s, deposed: c.closed || s.Term == 0 || !c.sender.Follow(s.Term)}
	if r.deposed {
		return r
	}
	c.heard = c.o.Now()
	switch {
	case s.Term > c.term:
		c.term, c.leader = s.Term, member
		c.beginEpoch()
	case s.Epoch != c.epoch:
	case s.Sequence == c.sequence+1:
		c.sequence, r.current = s.Sequence, true
	default:
		r.gap = true
	}
	return r
}

func (r *reception) handle(e *Event) {
	switch c := r.client; {
	case r.deposed:
	case e.Kind == Done, e.Kind == Applied:
		if e.Kind == Applied && e.Index > c.applied.Load() {
			c.applied.Store(e.Index)
		}
		c.sender.Receive(sequence.Response{Term: r.stamp.Term, Watermark: e.Watermark}, c.heard, r.finish)
	case e.Kind == Resend:
		c.sender.Rewind()
	case !r.current || r.stamp.Epoch != c.epoch:
	case e.Kind == Counted:
		c.o.OnCounts(slices.Clone(e.Counts), e.All)
	case e.Kind == Answered:
		r.progress = true
		c.answer(e.Call, e.Result)
	default:
		if k := c.consumers[e.Consumer]; k != nil {
			k.handle(e)
		}
	}
}

func (r *reception) finish(p *pending, refusals []sequence.Refusal) {
	if r.progress = true; p == r.client.register {
		r.client.register = nil
	}
	if p.of != nil {
		refusals = p.of.carry(refusals, p.done != nil)
	}
	if p.done != nil {
		r.outcomes = append(r.outcomes, outcome{p.done, slices.Clone(refusals)})
	}
}

func (r *reception) end() {
	c := r.client
	if !r.deposed {
		if r.progress {
			c.advanced()
		}
		givenUp := r.stamp.Epoch != c.epoch && c.register == nil
		if r.gap || givenUp {
			c.beginEpoch()
		}
		c.flush(c.heard)
	}
	c.mu.Unlock()
	for _, o := range r.outcomes {
		o.done(o.refusals, nil)
	}
}

// advanced records that a request or a call has ended; mu is held.
func (c *Client) advanced() {
	c.failure = nil
	c.room.Broadcast()
	if c.sender.Len() == 0 && len(c.calls) == c.patient {
		c.waiting.Store(0)
	} else {
		c.waiting.Store(int64(c.heard))
	}
}
