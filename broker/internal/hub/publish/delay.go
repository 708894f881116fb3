package publish

import (
	"errors"
	"math"
	"reflect"
	"strconv"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish/batch"
	"github.com/turnstone-mq/turnstone/broker/internal/model/known"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Delay delays the routing of the next message. Until then it counts against limits.delayedMessages, and its token
// is confirmed when the delayed message is stored: durably, if it is durable. A message kept by Hold is stored at
// the commit, with the same due time.
func (p *Publisher) Delay(wait time.Duration) {
	p.delayUntil = p.host.Node.Now() + wait.Milliseconds()
}

// IgnoreDelays has the following messages routed at once, whatever their headers say: they have waited before.
func (p *Publisher) IgnoreDelays() { p.undelayed = true }

// delayAsHeaders delays the next message as its headers say; a time that is not in the future is ignored.
func (p *Publisher) delayAsHeaders(r *Route, m *message.Message, a router.Attributes) {
	if r.Delays {
		v, _ := a.Header(object.DelayHeader)
		p.delayBy(m, milliseconds(v))
	}
	if p.host.Conventions.SchedulesByHeaders && p.delayUntil == 0 && p.access != internal && known.MayBeInProperties(m.Properties) {
		p.schedule(m, a)
	}
}

// delayBy delays the next message by some milliseconds, if they are positive. Its time to live begins when it is due.
func (p *Publisher) delayBy(m *message.Message, ms int64) {
	if ms = min(ms, object.MaxMillis); ms <= 0 {
		return
	}
	p.Delay(time.Duration(ms) * time.Millisecond)
	if m.Expiry != 0 {
		m.Expiry += ms
	}
}

// milliseconds returns a number of any type that a header can have, or its text; zero for none.
func milliseconds(v any) int64 {
	switch v := v.(type) {
	case string:
		n, err := strconv.ParseInt(v, 10, 64)
		if err == nil {
			return n
		}
	case float32:
		return int64(v)
	case float64:
		return int64(v)
	default:
		switch r := reflect.ValueOf(v); {
		case r.CanInt():
			return r.Int()
		case r.CanUint():
			return int64(min(r.Uint(), math.MaxInt64))
		}
	}
	return 0
}

// publishDelayed publishes a delayed message.
func (p *Publisher) publishDelayed(r *Route, m *message.Message, asks demands, token uint64) (routed int, err error) {
	due := p.delayUntil
	p.delayUntil = 0
	if p.dropsSequencing(m) {
		m = new(*m)
		m.Sequencing = message.Unsequenced
	}
	err = p.access.MayDelay(r.Key)
	if err == nil && !r.perMessage {
		err = p.checkDemands(r, demands{deduplication: asks.deduplication})
	}
	if err == nil && !p.batch.IsRepeated() {
		err = r.checkBacklogs(p.batch.Refuses)
	}
	if err == nil {
		err = p.limit(r, m)
	}
	if err == nil {
		err = p.batch.Delay(m, r.Key, due, r.extraKeys, token)
	}
	if err != nil {
		return 0, p.refused(r, err)
	}
	for i := range r.to {
		p.batch.Feeds(r.to[i].Queue)
	}
	if p.host.Traces.On() {
		p.traceDelay(r, m, due)
	}
	return 1, nil
}

// retryInterval is the time before a failed move is tried again: there was no room, or the member of a shared
// subscription left in between.
const retryInterval = 100 * time.Millisecond

// DeliverDue publishes delayed messages whose time has come; see client.Hooks.
func (h *Host) DeliverDue(from *client.Shard, run []shard.DueMessage) {
	for len(run) > 0 {
		waits, err := h.tryDue(from, run)
		if len(waits) > 0 {
			run = h.holdDue(from, run, waits)
			continue
		}
		if err == nil {
			return
		}
		if errors.Is(err, errcode.ErrClosed) || h.Node.Stopping() {
			return // they are still in the log at the next start
		}
		if errors.Is(err, shard.ErrNotMoving) || from.CheckLeader() != nil {
			return // the leader of the shard takes them again
		}
		if n := len(run) / 2; n > 0 && errors.Is(err, journal.ErrTooLarge) {
			h.DeliverDue(from, run[:n])
			h.DeliverDue(from, run[n:])
			return
		}
		h.Node.Logger().Debug("cannot deliver delayed messages, retrying", "vhost", h.Name(), "count", len(run), "error", err)
		h.Node.Pressure().Disk.Wait(h.Closing, nil)
		if !syncs.Sleep(retryInterval, h.Closing) { // the stop waits for due messages, and the disk may stay full
			return
		}
	}
}

// tryDue is one attempt of DeliverDue. It moves nothing if messages must wait, and returns their reasons by their indexes.
func (h *Host) tryDue(from *client.Shard, run []shard.DueMessage) (waits map[int]batch.Stall, err error) {
	if err := h.AwaitLease(nil); err != nil {
		return nil, err
	}
	r := h.routeDue(from, run)
	forget := r.batch.ForgetMoved(from)
	if waits, err := h.offerDue(from, run, r); err != nil || len(waits) > 0 {
		r.discard()
		return waits, err
	}
	if err := r.keepUnrouted(r.unrouted); err != nil {
		return nil, err
	}
	if err := r.batch.Move(from, run); err != nil {
		return nil, err
	}
	forget()
	r.Submit()
	return nil, nil
}

// offerDue precedes the move of a shard's due messages, and returns those that must wait.
func (h *Host) offerDue(from *client.Shard, run []shard.DueMessage, r *dueRouting) (map[int]batch.Stall, error) {
	if run[0].Passes { // later messages may have stalled their queues
		return r.batch.OfferDue(run, r.series, new(batch.Stalls))
	}
	stalls := h.stallsOf(from)
	stalls.DropEnded() // first, so that MayOvertake sees the end of each
	if from.MayOvertake(&run[0], h.hasRoomForHeld) {
		r.waits = behindHeld(run)
	}
	if len(r.waits) > 0 {
		return r.waits, nil
	}
	waits, err := r.batch.OfferDue(run, r.series, stalls)
	for i := range run {
		_, isStalled := waits[i]
		run[i].Passes = err == nil && !isStalled
	}
	return waits, err
}

// A dueRouting is a publisher whose batch has due messages.
type dueRouting struct {
	*Publisher
	series   batch.Series
	unrouted []*shard.DueMessage
	waits    map[int]batch.Stall // for full backlogs, by the indexes of the messages
}

func (h *Host) routeDue(from *client.Shard, run []shard.DueMessage) *dueRouting {
	encoding := message.MQTT
	for _, d := range run {
		if d.Message != nil {
			encoding = d.Message.Encoding
		}
	}
	p := h.NewPublisher(Options{Access: internal, Encoding: encoding, Sequences: true})
	p.byClient, p.undelayed, p.flags = true, true, record.FlagDue
	r := &dueRouting{Publisher: p, waits: make(map[int]batch.Stall)}
	for i := range run {
		d := &run[i]
		p.batch.BeginIn(&r.series)
		p.beginMove(d.Key(from.Number()))
		switch p.skip = nil; {
		case d.IsWill:
			p.SkipFloodedQueues()
		case !d.IsNotice && d.Offer == nil: // a notice was admitted with its edit, and other messages with their offer
			p.skip = func(q *client.Queue) bool {
				if full, ok := p.holdsDue(q, d.Message); ok {
					r.waits[i] = full
				}
				return false
			}
		}
		if !p.publishDue(d) {
			r.unrouted = append(r.unrouted, d)
		}
	}
	p.skip = nil
	return r
}

// rerouteInterval is the time for which a message without a queue is delayed again if it cannot be set aside.
const rerouteInterval = time.Minute

// keepUnrouted adds due messages that no queue takes to the batch, to be set aside.
func (p *Publisher) keepUnrouted(unrouted []*shard.DueMessage) error {
	if len(unrouted) == 0 {
		return nil
	}
	if err := p.Retain(); err != nil { // new subscribers wait for staged messages, and the declaration may wait for them
		return err
	}
	h := p.host
	q, err := h.DeclareQueue(object.UnroutedQueue)
	if to, ok := p.asideFor(q, queue.Unroutable); ok {
		for _, d := range unrouted {
			p.add(p.batch.Add(h.WithKeys(d.Message, d.ExtraKeys)), &to, 0)
		}
		return nil
	}
	h.Node.Logger().Warn("due messages have no queue and cannot be set aside: they are delayed again", "vhost", h.Name(), "count", len(unrouted),
		"queue", object.UnroutedQueue, "error", err)
	for _, d := range unrouted {
		p.batch.DelayAgain(d.Message, h.Node.Now()+rerouteInterval.Milliseconds(), d.ExtraKeys)
	}
	return nil
}

// publishDue adds a due message to the batch. It drops one that has expired, a will that its user may not publish any more, and a message
// for a topic of MQTT without subscribers. It returns false for any other message that goes to no queue.
func (p *Publisher) publishDue(d *shard.DueMessage) (done bool) {
	h, m := p.host, d.Message
	if m == nil || m.Expiry != 0 && m.Expiry <= h.Node.Now() {
		return true
	}
	if d.Lifetime > 0 {
		c := *m
		c.Expiry = h.Node.Now() + d.Lifetime
		m = &c
	}
	routed := 0
	r, err := p.RouteKeys([]byte(m.Exchange), []byte(m.Key), d.ExtraKeys)
	if err == nil {
		var a router.Attributes
		if h.Attributes != nil {
			a = h.Attributes(m)
		}
		routed, err = p.Publish(r, m, a, 0)
	}
	if err != nil {
		h.Node.Logger().Warn("cannot publish delayed message", "vhost", p.host.Name(), "exchange", m.Exchange, "key", m.Key, "error", err)
		return false
	}
	return routed > 0 || m.Encoding == message.MQTT || m.Exchange == h.Node.Configuration().MQTT.Exchange
}
