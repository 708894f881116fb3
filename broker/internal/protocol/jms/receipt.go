package jms

import (
	"sync"
	"time"
	"unsafe"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A receipt is the encoded answer to a request. Receipts leave in the order of their requests, and only when all earlier messages that are
// persistent or have a receipt are in their queues.

// maxReceiptBytes is how much memory the waiting receipts may take before the reader waits for them.
const maxReceiptBytes = 256 << 10

// receipts has the receipts that wait.
type receipts struct {
	issued  uint64 // the last token; owned by the reader
	counted int64  // bytes in the account; owned by the reader
	used    bool   // there was a receipt since the last call of count; owned by the reader
	caught  endpoint.Signal

	mu        sync.Mutex
	confirmed uint64    // guarded by mu
	waiting   []receipt // guarded by mu
	bytes     []byte    // guarded by mu; of the waiting receipts
}

type receipt struct {
	after     uint64 // the token that must be confirmed first
	size      int32
	ofMessage bool // the message with that token has asked for it
}

// Answer sends a receipt, at the next Flush at the earliest. It copies the bytes.
func (c *Client) Answer(encoded []byte) { c.receipts.add(encoded, false) }

func (r *receipts) add(encoded []byte, ofMessage bool) {
	if len(encoded) == 0 {
		return
	}
	r.used = true
	r.mu.Lock()
	defer r.mu.Unlock()
	r.waiting, r.bytes = append(r.waiting, receipt{r.issued, int32(len(encoded)), ofMessage}), append(r.bytes, encoded...)
}

// confirm is the publisher's callback.
func (c *Client) confirm(done hub.Confirmation) {
	defer crash.ContainCallback(c)
	c.receipts.release(c, &done)
	c.receipts.caught.Raise()
}

// release sends the receipts that are due, after a confirmation unless that is nil.
func (r *receipts) release(c *Client, done *hub.Confirmation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var refused []hub.Refusal
	if done != nil {
		r.confirmed, refused = done.UpTo, done.Refused
	}
	if len(refused) == 0 && (len(r.waiting) == 0 || r.waiting[0].after > r.confirmed) {
		return
	}
	due, size := 0, 0
	for ; due < len(r.waiting) && r.waiting[due].after <= r.confirmed; due++ {
		size += int(r.waiting[due].size)
	}
	if len(refused) == 0 {
		c.Out.Write(r.bytes[:size])
	} else {
		c.Out.Append(func(dst []byte) []byte { return appendWithRefusals(dst, c.protocol, r.waiting[:due], r.bytes, refused) })
	}
	r.waiting, r.bytes = r.waiting[:copy(r.waiting, r.waiting[due:])], r.bytes[:copy(r.bytes, r.bytes[size:])]
}

func appendWithRefusals(dst []byte, p Protocol, due []receipt, bytes []byte, refused []hub.Refusal) []byte {
	last := uint64(0) // a message to several destinations may be refused by each
	for len(due) > 0 || len(refused) > 0 {
		var encoded []byte
		if len(refused) == 0 || len(due) > 0 && (due[0].after < refused[0].Token || due[0].after == refused[0].Token && due[0].ofMessage) {
			next := due[0]
			encoded, bytes, due = bytes[:next.size], bytes[next.size:], due[1:]
			if len(refused) == 0 || next.after < refused[0].Token {
				dst = append(dst, encoded...)
				continue
			}
		}
		if refused[0].Token != last {
			dst = p.AppendRefusal(dst, encoded, refused[0].Err)
		}
		last, refused = refused[0].Token, refused[1:]
	}
	return dst
}

// AwaitReceipts submits the client's work, and waits until all receipts are sent. A connection that is ending waits only for a moment.
func (c *Client) AwaitReceipts() {
	const lastTimeout = time.Second
	c.submit()
	caught, ending := c.receipts.caught.Channel(), c.End.Done()
	var timeout <-chan time.Time
	for !c.receipts.isConfirmed() {
		select {
		case <-caught:
		case <-ending:
			ending, timeout = nil, time.After(lastTimeout)
		case <-timeout:
			return
		}
	}
}

func (r *receipts) isConfirmed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.confirmed >= r.issued
}

// count brings the account up to date, and returns the bytes of the waiting receipts.
func (r *receipts) count(a *budget.Account) (waiting int) {
	if !r.used {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	const each = int(unsafe.Sizeof(receipt{}))
	if size := int64(cap(r.bytes) + cap(r.waiting)*each); size != r.counted {
		a.Add(size - r.counted)
		r.counted = size
	}
	r.used = false
	return len(r.bytes) + len(r.waiting)*each
}

// shrink frees the memory if no receipt waits.
func (r *receipts) shrink(a *budget.Account) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.waiting) == 0 {
		a.Add(-r.counted)
		r.waiting, r.bytes, r.counted = nil, nil, 0
	}
}
