package shardrpc

import "time"

// call is a Call without a result.
type call struct {
	request Call
	since   time.Duration
	joins   *Consumer // nil unless the call is a Join
	// apply changes a consumer by a successful result, under the client's lock, before later events; nil for none.
	apply func(*Result)

	// done gets the outcome, under the client's lock. The error is also the result's.
	done func(*Result, error)
}

// Call sends a call, and waits for its result for Timeout at most. The error is also that of the result.
func (c *Client) Call(r Call) (Result, error) { return c.call(r, nil) }

func (c *Client) call(r Call, apply func(*Result)) (Result, error) {
	return c.await(&call{request: r, apply: apply})
}

// await sends a call that has no done, and waits for its outcome.
func (c *Client) await(k *call) (result Result, err error) {
	answered := make(chan struct{})
	k.done = func(r *Result, failure error) {
		result, err = *r, failure
		close(answered)
	}
	c.beginCall(k)
	<-answered
	return result, err
}

// Start is Call that does not wait. The rules of a Sink apply to done, whose result has any error.
func (c *Client) Start(r Call, done func(*Result)) {
	c.beginCall(&call{request: r, done: func(r *Result, err error) {
		r.Fail(err)
		done(r)
	}})
}

// beginCall sends a call, and does not wait for it.
func (c *Client) beginCall(k *call) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := &k.request
	if k.joins != nil {
		r.Options = k.joins.leaderOptions()
	}
	if r.Operation == DiscardWhenEmpty {
		if delete(c.discards, r.Queue); r.On {
			c.discards[r.Queue] = true
		}
	}
	c.lastID++
	if r.ID = c.lastID; c.failure != nil {
		k.done(new(Result), c.failure)
		return
	}
	k.since, c.calls[r.ID] = c.o.Now(), k
	if r.isPatient() {
		c.patient++
	}
	c.addCall(*r)
}

// endCall removes a call, and gives it its outcome; mu is held.
func (c *Client) endCall(k *call, r *Result, err error) {
	if delete(c.calls, k.request.ID); k.request.isPatient() {
		c.patient--
	}
	k.done(r, err)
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
	result, err := *r, r.Err()
	if err == nil && !r.Gone && !r.Busy && k.apply != nil {
		k.apply(&result)
	}
	c.endCall(k, &result, err)
}

// expireCalls ends the calls that have waited for Timeout, and all after a failure; mu is held. A new epoch keeps the leader from
// making them later, or undoes what they did to consumers.
func (c *Client) expireCalls(now time.Duration) {
	before := len(c.calls)
	for _, k := range c.calls {
		err := c.failure
		if err == nil && now-k.since >= Timeout {
			err = c.errTimeout()
		}
		if err != nil {
			c.endCall(k, new(Result), err)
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
