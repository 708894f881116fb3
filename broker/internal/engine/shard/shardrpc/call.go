package shardrpc

import "time"

// call is a Call without a result.
type call struct {
	request Call
	since   time.Duration
	// apply changes a consumer by a successful result, under the client's lock, before later events; nil for none.
	apply func(*Result)

	result Result
	err    error
	done   chan struct{}
}

// Call sends a call, and waits for its result for Timeout at most. The error is also that of the result.
func (c *Client) Call(r Call) (Result, error) { return c.call(r, nil) }

func (c *Client) call(r Call, apply func(*Result)) (Result, error) {
	k := c.beginCall(r, apply)
	<-k.done
	return k.result, k.err
}

// beginCall sends a call, and does not wait for it.
func (c *Client) beginCall(r Call, apply func(*Result)) *call {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.Operation == DiscardWhenEmpty {
		if delete(c.discards, r.Queue); r.On {
			c.discards[r.Queue] = true
		}
	}
	c.lastID++
	r.ID = c.lastID
	k := &call{request: r, since: c.o.Now(), apply: apply, err: c.failure, done: make(chan struct{})}
	if k.err != nil {
		close(k.done)
		return k
	}
	c.calls[r.ID] = k
	c.addCall(r)
	return k
}

// addCall queues a call for the present epoch; mu is held. Before the first epoch, beginEpoch will.
func (c *Client) addCall(r Call) {
	r.Epoch = c.epoch
	c.add(&pending{request: &r})
}

// answer ends a call; mu is held.
func (c *Client) answer(id uint64, r *Result) {
	k := c.calls[id]
	if k == nil {
		return
	}
	delete(c.calls, id)
	if k.result, k.err = *r, r.Err(); k.err == nil && !r.Gone && !r.Busy && k.apply != nil {
		k.apply(&k.result)
	}
	close(k.done)
}

// expireCalls ends the calls that have waited for Timeout, and all after a failure; mu is held. A new epoch keeps the leader from
// making them later, or undoes what they did to consumers.
func (c *Client) expireCalls(now time.Duration) {
	before := len(c.calls)
	for id, k := range c.calls {
		if k.err = c.failure; k.err == nil && now-k.since >= Timeout {
			k.err = c.errTimeout()
		}
		if k.err != nil {
			delete(c.calls, id)
			close(k.done)
		}
	}
	if len(c.calls) < before && c.leader != 0 {
		c.beginEpoch()
	}
}

// Forget drops what the client knows of a queue that was deleted.
func (c *Client) Forget(queue uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.discards, queue)
}
