// Package sequence makes the requests of a node to a shard take effect once and in order, whichever replica leads and however
// often they are sent. It has three state machines without goroutine, lock or clock: the Sender at the node, the Admission at the
// shard's leader, and the Watermarks in the shard's replicated state. It does not know what a request says or how it travels.
//
// A process numbers its requests to a shard from 1 on, and sends them again until it has their outcome. The invariants:
//
//   - The log has a prefix of these requests, each once. A leader begins with the watermarks of all earlier terms, admits only the next
//     number, and proposes in that order; the committed entries of a term are a prefix of its proposals.
//   - The entry with a request also has its Watermark, so every later leader knows the outcome. Refusals stay until the sender has them.
//   - The log has no request behind the Fence of its lease.
//   - A Suspension is a fence that keeps the tenure of its lease. The member is then away, until the Resumption of its next lease or the
//     Fence that ends the tenure.
//   - A member gets a lease only when its last one is fenced in every shard (package visibility). So the requests of two processes
//     of a member never alternate, and a random id tells them apart. A count of starts could repeat: it is not durable at once.
//
// A sender does not ask a new leader for the watermark before it sends again. That would save at most one window of bytes, and cost a
// round trip and a state; the response to a duplicate says the same.
package sequence

// An Origin is the process that numbers requests.
type Origin struct {
	Member  uint64
	Process uint64 // random, and not zero
}

// A Header accompanies a request each time that it is sent.
type Header struct {
	Origin
	Number   uint64
	Received uint64 // up to which number the sender has the outcomes
	Term     uint64 // of the leader for which it is meant
	Lease    uint64 // under which it is sent
}

// A Refusal names a message that a request did not store.
type Refusal struct {
	Request uint64
	Token   uint64 // the sender's name for the message
	Reason  uint64 // the caller's code
}

// A Response tells a sender the outcomes of its requests. It makes all earlier responses unnecessary.
type Response struct {
	Term      uint64
	Watermark // as applied
}
