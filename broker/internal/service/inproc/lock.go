package inproc

import (
	"slices"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// minRenewalInterval bounds the work for very short locks.
const minRenewalInterval = 20 * time.Millisecond

// locks renews the locks of a stream's deliveries until they are settled. A service that waits for another system has not failed, and the
// end of a lock would count against the queue's delivery limit.
type locks struct {
	mu       sync.Mutex // guards all fields
	queue    *hub.Queue // nil before the stream has joined it, and after Close
	held     []heldLock // by tag
	interval time.Duration
	timer    *time.Timer // nil while no renewal is due
}

type heldLock struct {
	tag   uint64
	token queue.Token
}

func (l *locks) setQueue(q *hub.Queue) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue = q
}

// add records the locks of deliveries. It does not block for long, and does not call the hub.
func (l *locks) add(ds []queue.Delivery) {
	if len(ds) == 0 || ds[0].Lock == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range ds {
		if d := &ds[i]; d.Lock != nil {
			l.held = append(l.held, heldLock{d.Tag, queue.Token{ID: d.ID, Secret: d.Lock.Secret}})
		}
	}
	l.interval = max(time.Until(time.UnixMilli(ds[0].Lock.Until))/3, minRenewalInterval)
	if l.timer == nil {
		l.timer = crash.AfterFunc(l.interval, l.renew)
	}
}

// remove forgets the locks of deliveries with some tags, which rise.
func (l *locks) remove(tags []uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held = slices.DeleteFunc(l.held, func(h heldLock) bool {
		_, isSettled := slices.BinarySearch(tags, h.tag)
		return isSettled
	})
}

func (l *locks) renew() {
	if q, tokens := l.due(); len(tokens) > 0 {
		q.Work().Renew(tokens) //nolint:errcheck // a lost lock causes only a redelivery
	}
}

// due returns the tokens to renew, and schedules the next renewal.
func (l *locks) due() (_ *hub.Queue, tokens []queue.Token) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.queue == nil || len(l.held) == 0 {
		l.timer = nil
		return nil, nil
	}
	for _, h := range l.held {
		tokens = append(tokens, h.token)
	}
	l.timer.Reset(l.interval)
	return l.queue, tokens
}
