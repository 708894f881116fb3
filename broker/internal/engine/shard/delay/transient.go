package delay

import (
	"math"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/schedule"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/alarm"
)

// MaxBatch is the largest number of due messages that are published together.
const MaxBatch = 256

// A Host is a virtual host, in whose memory its messages are counted.
type Host interface {
	comparable
	Memory() *alarm.Host
}

// A Message is a delayed message of a virtual host H that waits in memory.
type Message[H Host] struct {
	Host      H
	Message   *message.Message
	ExtraKeys *[]string // further keys; nil for none
}

// Size returns how many bytes the message counts against the limit of memory.
func (m Message[H]) Size() int64 { return int64(m.Message.Size()) + message.Overhead }

// Transient has the delayed messages that are not durable, of all virtual hosts. It is safe for concurrent use.
type Transient[H Host] struct {
	timer *Timer

	mu       sync.Mutex
	schedule schedule.Schedule[Message[H]] // guarded by mu
}

// NewTransient returns an empty Transient that passes due messages to publish.
func NewTransient[H Host](c *Clock, publish func([]Message[H])) *Transient[H] {
	t := new(Transient[H])
	t.timer = c.NewTimer(func() {
		for due := t.takeDue(c.now()); len(due) > 0; due = t.takeDue(c.now()) {
			publish(due)
		}
	})
	return t
}

// Add adds messages with their times.
func (t *Transient[H]) Add(list []schedule.Entry[Message[H]]) {
	if len(list) == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range list {
		t.schedule.Add(e.Due, e.Value)
		e.Value.Host.Memory().AddTransient(e.Value.Size())
	}
	t.timer.Set(t.schedule.Next())
}

// Drop drops the messages of a virtual host and returns their number.
func (t *Transient[H]) Drop(host H) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	dropped := t.schedule.Drop(func(m Message[H]) bool { return m.Host == host })
	for _, e := range dropped {
		e.Value.Host.Memory().AddTransient(-e.Value.Size())
	}
	t.timer.Set(t.schedule.Next())
	return len(dropped)
}

// TakeAll removes and returns all messages, in the order of their times.
func (t *Transient[H]) TakeAll() (all []schedule.Entry[Message[H]]) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for e, ok := t.schedule.Take(math.MaxInt64); ok; e, ok = t.schedule.Take(math.MaxInt64) {
		all = append(all, e)
		e.Value.Host.Memory().AddTransient(-e.Value.Size())
	}
	t.timer.Set(t.schedule.Next())
	return all
}

// Each calls fn for every message.
func (t *Transient[H]) Each(fn func(Message[H])) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.schedule.Each(fn)
}

func (t *Transient[H]) takeDue(now int64) (due []Message[H]) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for len(due) < MaxBatch {
		e, ok := t.schedule.Take(now)
		if !ok {
			break
		}
		due = append(due, e.Value)
		e.Value.Host.Memory().AddTransient(-e.Value.Size())
	}
	t.timer.Set(t.schedule.Next())
	return due
}
