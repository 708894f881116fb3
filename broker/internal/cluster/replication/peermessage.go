package replication

import "github.com/turnstone-mq/turnstone/broker/internal/platform/budget"

// A PeerMessage is a message between the layers above the groups on two nodes. The messages of one service from one process to
// another arrive in order, or not at all.
type PeerMessage struct {
	Service Service
	From    uint64 // the sender's member number
	Data    []byte // never changed after Send; the receiver may keep it, unless it IsBorrowed
	Pooled  bool   // the sending transport may pass Data to pool.PutBytes when it has written it; not on the wire
}

// A Service is the layer that a peer message is for. The values are on the wire.
type Service uint8

// The services.
const (
	Leases     Service = 1 + iota // requests, grants and reports: small, and never behind data
	Calls                         // to the leader of the metadata, and its responses
	Requests                      // to the leaders of shards
	Events                        // from the leaders of shards: responses and deliveries
	Barriers                      // between all nodes: which changes of shards they have applied; small
	Claims                        // to the holder of a claim that another node wants; small
	Direct                        // to the node that serves a session: messages of QoS 0
	Usage                         // between all nodes: their counts of clients and messages
	Management                    // between all nodes: actions of administrators, and their results
	Changes                       // between all nodes: a stream with the changes of clean sessions and exclusive queues
	Parcels                       // between all nodes: a stream with the messages for those
	Policies                      // between all nodes, from feature.Fates on: whether their queues follow the installed policies

	// MaxService is the highest service.
	MaxService = Policies
)

// Urgent reports whether the peer messages of the service are small, and go before the log and other data.
func (s Service) Urgent() bool { return s == Leases || s == Barriers || s == Claims }

// IsBorrowed reports whether the data of a peer message is valid only during the call of its Handler. Large data never is.
func (p *PeerMessage) IsBorrowed() bool {
	return (p.Service == Requests || p.Service == Events) && len(p.Data) < budget.Large
}

// A Process is one life of a member.
type Process struct{ Member, ID uint64 }

// A Handler gets the peer messages of a service, on the goroutine that reads the connection to their sender. It must not wait for another
// node or for the disk. The data is not trusted to be well-formed.
type Handler func(from Process, data []byte)

// Self returns the node's process.
func (n *Node) Self() Process { return Process{n.Member(), n.o.Process} }

// Handle sets the handler of a service. Messages without one are dropped.
func (n *Node) Handle(s Service, h Handler) { n.handlers[s].Store(&h) }

// SendPeerMessage sends data to the accepted process of another member, and reports whether there is one. It does not block.
func (n *Node) SendPeerMessage(member uint64, s Service, data []byte) bool {
	memory := n.unsent
	if s.Urgent() {
		memory = nil
	}
	return n.sendPeerMessage(member, &PeerMessage{Service: s, From: n.Member(), Data: data}, memory)
}

// SendPooled is SendPeerMessage for data that the caller does not use again, and whose memory goes back to package pool.
// The data counts in an account until it is sent.
func (n *Node) SendPooled(member uint64, s Service, data []byte, memory *budget.Account) {
	n.sendPeerMessage(member, &PeerMessage{Service: s, From: n.Member(), Data: data, Pooled: true}, memory)
}

func (n *Node) sendPeerMessage(member uint64, p *PeerMessage, memory *budget.Account) bool {
	r, ok := (*n.routes.Load())[member]
	if ok {
		n.o.Send(r.address, Message{Process: n.o.Process, To: r.process, PeerMessage: p, Memory: memory})
	}
	return ok
}

// Broadcast is SendPeerMessage for all other members.
func (n *Node) Broadcast(s Service, data []byte) {
	for member := range *n.routes.Load() {
		n.SendPeerMessage(member, s, data)
	}
}

func (n *Node) handlePeerMessage(process uint64, p *PeerMessage) {
	if r, ok := (*n.routes.Load())[p.From]; !ok || r.process != process || p.Service > MaxService {
		return
	}
	if h := n.handlers[p.Service].Load(); h != nil {
		(*h)(Process{p.From, process}, p.Data)
	}
}
