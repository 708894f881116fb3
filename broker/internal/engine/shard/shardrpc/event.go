package shardrpc

import (
	"cmp"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A Stamp accompanies the events that a leader sends together.
type Stamp struct {
	Term     uint64
	Epoch    uint64 // of the client's last Register; zero if the leader has none, or has given the client up
	Sequence uint64 // from 1 on in each epoch
}

// An Event is a message of a leader to a client. Its kind says which fields it has.
type Event struct {
	Kind EventKind

	Watermark sequence.Watermark // Done, Applied
	Index     uint64             // Applied: of the leader's newest applied entry

	Consumer, Round uint64           // Delivered, Credited, Permitted; Cancelled has no round
	Deliveries      []queue.Delivery // Delivered; valid during the call
	Credit          queue.Credit     // Credited
	Asks            uint64           // Credited: how many grants it answers
	Permit          uint64           // Permitted; zero revokes all

	Call   uint64  // Answered
	Result *Result // Answered

	Counts []Counts // Counted
	All    bool     // Counted: other queues have no consumers and no deliveries
}

// Counts are those of a queue that only its leader has.
type Counts struct {
	Queue                         uint64
	Unacked, Consumers            int
	Published, Delivered, Settled uint64 // since the last ones
	Backlog                       bool   // messages wait
}

// An EventKind is the kind of an Event. The values are on the wire.
type EventKind uint8

// The kinds of events.
const (
	Done      EventKind = 1 + iota // requests have their outcomes
	Resend                         // requests were dropped, and would be taken now
	Delivered                      // to a consumer
	Credited                       // the answer to a grant
	Cancelled                      // the consumer's queue is gone, or in exclusive use
	Answered                       // a call
	Counted                        // queues have changed
	Applied                        // Done with an index
	Permitted                      // a shortcut to a consumer
)

// A Result answers a Call.
type Result struct {
	Code errcode.Code // zero for success
	Text string
	Gone bool // the queue does not exist
	Busy bool // it is locked for a deletion whose outcome is not known yet
	OK   bool // Get has a delivery; Lock has locked; the queue stays after DiscardWhenEmpty

	Ready, Unacked, Consumers int    // Count; Get and Lock have Ready
	Removed, Unreadable       int    // Purge; for Count, Removed is how many messages have overflowed
	Before                    uint64 // Purge and Count: the items so far have lower IDs; Get: the size of an item that is too large
	Order                     uint64 // Join
	Delivery                  queue.Delivery
	Runs                      []queue.Run // Claim, CountLost: all that the consumer holds
	NextTag                   uint64      // likewise
	Standby                   []uint64    // the caller's consumers that wait behind a single active one
	Shortcut                  Shortcut    // OpenShortcut; zero for none
	Work                      *WorkResult // nil for other operations, and after some errors
}

// Fail sets the error of a result; nil leaves it as it is.
func (r *Result) Fail(err error) {
	if err != nil {
		r.Code, r.Text = cmp.Or(errcode.CodeOf(err), errcode.Unavailable), err.Error()
	}
}

// Err returns the error of Fail.
func (r *Result) Err() error {
	if r.Code == 0 {
		return nil
	}
	return &errcode.Error{Code: r.Code, Text: r.Text}
}

// An Outlet passes the events of a leader to one client. It belongs to the leader's goroutine.
type Outlet struct {
	stamp Stamp
	shard int

	client *Client           // if that is on the leader's node
	send   func(data []byte) // otherwise
	coder  coder             // has the events since the last Flush
	used   bool              // since the last Flush
	size   int               // of the last peer message
}

// NewOutlet returns an outlet to another node, which gets peer messages for ReceiveEvents. The data belongs to send.
func NewOutlet(shard int, term uint64, send func(data []byte)) *Outlet {
	return &Outlet{stamp: Stamp{Term: term}, shard: shard, send: send}
}

// Outlet returns an outlet for a leader on the client's own node.
func (c *Client) Outlet(term uint64) *Outlet { return &Outlet{stamp: Stamp{Term: term}, client: c} }

// Epoch returns the epoch of the events.
func (o *Outlet) Epoch() uint64 { return o.stamp.Epoch }

// Begin begins an epoch.
func (o *Outlet) Begin(epoch uint64) {
	o.Flush()
	o.stamp.Epoch, o.stamp.Sequence = epoch, 0
}

// maxPeerMessage is the size from which events are sent without waiting for Flush.
const maxPeerMessage = 256 << 10

// Send sends an event, with the next Flush at the latest. With nil the client gets only the stamp.
func (o *Outlet) Send(e *Event) {
	if o.client != nil {
		o.stamp.Sequence++
		o.client.receiveLocal(o.stamp, e)
		return
	}
	if !o.used {
		o.stamp.Sequence++
		o.used, o.coder = true, coder{}
		o.coder.grow(requestOverhead + max(e.sizeHint(), o.size/2)) // with the stamp
		o.coder.stamp(&o.shard, &o.stamp)
	}
	if e != nil {
		o.coder.grow(e.sizeHint())
		o.coder.event(e, nil)
	}
	if len(o.coder.Out) >= maxPeerMessage {
		o.Flush()
	}
}

// Flush sends the events that wait.
func (o *Outlet) Flush() {
	if o.used {
		o.send(o.coder.Out)
		o.used, o.size, o.coder = false, min(len(o.coder.Out), maxPeerMessage), coder{}
	}
}

// sizeHint returns about how many bytes the encoding of an event has.
func (e *Event) sizeHint() int {
	n := requestOverhead
	for i := 0; e != nil && i < len(e.Deliveries); i++ {
		n += int(e.Deliveries[i].Size) + itemOverhead
	}
	if e != nil && e.Result != nil && e.Result.Delivery.Message != nil {
		n += int(e.Result.Delivery.Size)
	}
	return n
}
