package mqtt

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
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
func (in *incoming) postpone(done hub.Confirmation) bool {
	p := &in.postponed
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.list) == 0 && len(in.freedIDs(done.Refused)) == 0 {
		return false
	}
	done.Refused = slices.Clone(done.Refused)
	if p.list = append(p.list, done); len(p.list) == 1 {
		go in.answerPostponed(done) // ends when none is left, or with the connection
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

func (in *incoming) answerPostponed(done hub.Confirmation) {
	defer crash.Contain(in.conn)
	for ok := true; ok; done, ok = in.postponed.next() {
		if err := in.free(in.freedIDs(done.Refused)); err != nil {
			in.conn.Stop(err)
			return
		}
		in.acknowledge(done)
	}
}

// freedIDs returns the packet identifiers that refusals free, as far as the session has them.
func (in *incoming) freedIDs(refused []hub.Refusal) (ids []uint16) {
	if in.conn.version != packet.V5 || in.draining.Load() || in.interruption(refused) != nil {
		return nil
	}
	for _, r := range refused {
		if a := in.acks.of(r.Token); a.kind == packet.TypePubrec && in.conn.session.HasPacketID(a.id) {
			ids = append(ids, a.id)
		}
	}
	return ids
}

// free ends exchanges of QoS 2, and waits until that is durable. It leaves them to the next connection if this one is ending.
func (in *incoming) free(ids []uint16) error {
	if len(ids) == 0 {
		return nil
	}
	if in.conn.End.Begun() {
		return in.conn.End.Cause()
	}
	freed := make(chan error, 1)
	in.conn.session.Complete(ids, func(err error) { freed <- err })
	select {
	case err := <-freed:
		return err
	case <-in.conn.End.Done():
		return in.conn.End.Cause()
	}
}

// interruption returns why the connection ends instead of refusing messages, or nil. A client takes a refusal for final, so an outage
// is none. When a part of a cluster fails, the others may have a message of QoS 2. Its exchange stays open, so that the client repeats
// it and each shard stores it once.
//
// The exchange of a repetition also stays open at a limit. A client that missed the refusal would repeat the message under a free packet
// identifier, and the queues that have the first copy would get a second. A queue at its length limit refuses only what it lacks.
func (in *incoming) interruption(refused []hub.Refusal) error {
	for _, r := range refused {
		code, a := errcode.CodeOf(r.Err), in.acks.of(r.Token)
		switch {
		case errors.Is(r.Err, hub.ErrClaimLost):
			return errClaimLost
		case errors.As(r.Err, new(hub.FullError)):
		case a.repeated && (code == errcode.TooMany || code == errcode.TooFast):
			return r.Err
		case code != errcode.Unavailable:
		case a.repeated, in.conn.Host.IsOutage(r.Err), a.kind == packet.TypePubrec && in.conn.session.InCluster() && in.conn.session.Resumable():
			return fmt.Errorf("%w: %w", endpoint.ErrUnavailable, r.Err)
		}
	}
	return nil
}

// drainTimeout is how long a client may go on consuming after its own backlog has refused its message.
const drainTimeout = 10 * time.Second

// interrupt ends a connection that acknowledges no further messages. A client whose own backlog has refused a message would repeat that message
// first on each connection, and its acknowledgements would never be read. So that client gets time to make room.
func (in *incoming) interrupt(cause error) {
	switch {
	case !errors.Is(cause, hub.ErrBacklogFull):
		in.conn.Stop(cause)
	case in.draining.CompareAndSwap(false, true):
		crash.Go(func() { // ends at the latest with the connection
			if syncs.Sleep(drainTimeout, in.conn.End.Done()) {
				in.conn.Stop(cause)
			}
		})
	}
}
