package jms

import (
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A credited subscription grants each queue as many deliveries as its client has seen, plus the prefetch. A browser, and a pull whose time
// is up, grant with drain: the queue then gives up the credit that it has no message for, and reports that. When all queues have done so,
// the client gets AppendEnd.

// refill grants credit when a quarter of the prefetch is used. Clients report what they have seen after two thirds at the latest.
func (k *source) refill() {
	s := k.subscription
	if s.Prefetch == 0 || s.state != open {
		return
	}
	s.client.mu.Lock()
	upTo, done := k.skipped+k.seen+uint32(s.Prefetch), s.Browse && k.dry
	s.client.mu.Unlock()
	if int32(upTo-k.granted) >= int32(max(s.Prefetch/4, 1)) && !done {
		k.granted = upTo
		k.consumer.Grant(upTo, s.Browse, false)
	}
}

// SetPrefetch changes the prefetch of a credited subscription. Credit that was granted stays.
func (s *Subscription) SetPrefetch(n int) {
	s.stopTimer()
	s.client.mu.Lock()
	s.Prefetch, s.waiting = n, s.Browse && n > 0
	s.client.mu.Unlock()
	for _, k := range s.sources {
		k.touch()
	}
	s.endIfEmpty()
}

// Widen lets each queue deliver some more than the prefetch of a subscription that is not credited.
func (s *Subscription) Widen(more int) {
	for _, k := range s.sources {
		k.consumer.SetLimit(s.limit(more))
	}
}

// Pull asks a subscription without prefetch for one message. After the timeout the client gets AppendEnd instead. Zero waits for ever, and
// a negative timeout not at all.
func (s *Subscription) Pull(timeout time.Duration) {
	if s.Prefetch > 0 || s.state != open {
		return
	}
	s.stopTimer()
	s.await()
	drain := timeout < 0 || s.Browse
	for _, k := range s.sources {
		k.grantMore(1, drain)
	}
	switch {
	case drain:
		s.endIfEmpty()
	case timeout > 0:
		var timer *time.Timer
		timer = crash.AfterFunc(timeout, func() {
			s.client.later(func() {
				if s.timer == timer {
					s.endPull()
				}
			})
		})
		s.timer = timer
	}
}

func (s *Subscription) await() {
	s.client.mu.Lock()
	defer s.client.mu.Unlock()
	s.waiting = true
	for _, k := range s.sources {
		k.dry = false
	}
}

func (s *Subscription) isPulling() bool {
	s.client.mu.Lock()
	defer s.client.mu.Unlock()
	return s.waiting && s.Prefetch == 0
}

// grantMore sets the credit to a number of further deliveries.
func (k *source) grantMore(n uint32, drain bool) {
	c := k.subscription.client
	c.mu.Lock()
	k.granted = k.skipped + uint32(k.delivered) + n
	c.mu.Unlock()
	k.consumer.Grant(k.granted, drain, false)
}

// endPull takes back the credit of a pull whose time is up.
func (s *Subscription) endPull() {
	s.timer = nil
	for _, k := range s.sources {
		k.consumer.Grant(k.granted, true, false)
	}
	s.endIfEmpty()
}

// revokePull takes back the credit that the other queues have left after a pull has got its message.
func (s *Subscription) revokePull() {
	if s.Prefetch > 0 || s.state != open || s.isPulling() {
		return
	}
	s.stopTimer()
	for _, k := range s.sources {
		k.grantMore(0, false)
	}
}

func (s *Subscription) stopTimer() {
	if s.timer != nil {
		s.timer.Stop()
		s.timer = nil
	}
}

// endIfEmpty ends the wait of a subscription without queues, which would get no report.
func (s *Subscription) endIfEmpty() {
	if len(s.sources) == 0 && s.timer == nil {
		s.client.mu.Lock()
		defer s.client.mu.Unlock()
		s.endIfDryLocked()
	}
}

func (s *Subscription) endIfDryLocked() {
	if s.waiting && !s.closed && !slices.ContainsFunc(s.sources, func(k *source) bool { return !k.dry }) {
		s.waiting = false
		s.client.Out.Append(s.Receiver.AppendEnd)
	}
}

// Credit implements client.CreditSink.
func (k *source) Credit(_ *hub.Consumer, state queue.Credit) {
	c := k.subscription.client
	defer crash.ContainCallback(c)
	c.mu.Lock()
	defer c.mu.Unlock()
	if state.Drained > 0 {
		k.skipped, k.dry = state.Given-uint32(k.delivered), true
		k.subscription.endIfDryLocked()
	}
}
