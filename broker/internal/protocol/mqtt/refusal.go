package mqtt

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A PUBREC that refuses a message frees its packet identifier. [MQTT5-4.3.3-9] Some shards may have taken the message nevertheless, and
// would drop the next one with that identifier as a repetition. So the PUBREC, like PUBCOMP, waits until their deduplication entries are
// removed durably, and the later acknowledgements wait behind it.

// postponed has the confirmations that wait for such a removal. A goroutine answers them while there are any.
type postponed struct {
	mu   sync.Mutex
	list []hub.Confirmation // guarded by mu; the first one is being answered
}

// postpone takes a confirmation that cannot be answered at once, and reports whether it did.
func (c *connection) postpone(done hub.Confirmation) bool {
	p := &c.postponed
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.list) == 0 && len(c.freedIDs(done.Refused)) == 0 {
		return false
	}
	done.Refused = slices.Clone(done.Refused)
	if p.list = append(p.list, done); len(p.list) == 1 {
		go c.answerPostponed(done) // ends when none is left, or with the connection
	}
	return true
}

// next removes the first confirmation, and returns the one behind it.
func (p *postponed) next() (done hub.Confirmation, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.list = p.list[1:]; len(p.list) == 0 {
		p.list = nil
		return done, false
	}
	return p.list[0], true
}

func (c *connection) answerPostponed(done hub.Confirmation) {
	defer crash.Contain(c)
	for ok := true; ok; done, ok = c.postponed.next() {
		if err := c.free(c.freedIDs(done.Refused)); err != nil {
			c.Stop(err)
			return
		}
		c.acknowledge(done)
	}
}

// freedIDs returns the packet identifiers that refusals free, as far as the session has them.
func (c *connection) freedIDs(refused []hub.Refusal) (ids []uint16) {
	if c.version != packet.V5 || c.interruption(refused) != nil {
		return nil
	}
	for _, r := range refused {
		if a := c.acks.of(r.Token); a.kind == packet.TypePubrec && c.session.HasPacketID(a.id) {
			ids = append(ids, a.id)
		}
	}
	return ids
}

// free ends exchanges of QoS 2, and waits until that is durable. It leaves them to the next connection if this one is ending.
func (c *connection) free(ids []uint16) error {
	if len(ids) == 0 {
		return nil
	}
	if c.End.Begun() {
		return c.End.Cause()
	}
	freed := make(chan error, 1)
	c.session.Complete(ids, func(err error) { freed <- err })
	select {
	case err := <-freed:
		return err
	case <-c.End.Done():
		return c.End.Cause()
	}
}

// interruption returns why the connection ends instead of refusing messages, or nil. A client takes a refusal for final, so an outage
// is none. When a part of a cluster fails, the others may have a message of QoS 2. Its exchange stays open, so that the client repeats
// it and each shard stores it once.
func (c *connection) interruption(refused []hub.Refusal) error {
	for _, r := range refused {
		switch {
		case errors.Is(r.Err, hub.ErrClaimLost):
			return errClaimLost
		case errcode.CodeOf(r.Err) != errcode.Unavailable || errors.As(r.Err, new(hub.FullError)):
		case c.Host.IsOutage(r.Err), c.acks.of(r.Token).kind == packet.TypePubrec && c.session.Claim() != nil && c.session.Resumable():
			return fmt.Errorf("%w: %w", endpoint.ErrUnavailable, r.Err)
		}
	}
	return nil
}
