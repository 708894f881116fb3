// Package scatter sends a request to all other nodes of a cluster and gathers their responses, for actions of administrators on
// things that only one node has. It does not know what a request says. A request is sent once, and takes effect at most once on
// each node. The hub calls it.
//
//	kind u8 | number of the request u64, big-endian | body
package scatter

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// The kinds of messages. The values are on the wire.
const (
	request byte = 1 + iota
	response
)

const headerBytes = 1 + 8

const (
	timeout       = 5 * time.Second        // of Ask; longer than the lease of a lost node, unless the cluster has slowed down
	checkInterval = 100 * time.Millisecond // of the peers that Ask waits for
	inboxSize     = 64                     // of requests that wait for Serve, and of responses that wait for one Ask; more are dropped
)

// Options of New. The functions must not block.
type Options struct {
	// Peers returns the numbers of the members that must respond.
	Peers func() []uint64
	// Awaited returns the peers that are worth waiting for; nil stands for all. Ask counts the others as silent at once.
	Awaited func() []uint64
	// Send passes a message to a member's Handle, or loses it.
	Send func(member uint64, data []byte)
	// Respond, unless it is nil, returns the response to a request at once, in place of Serve.
	Respond func(request []byte) []byte
}

// A Node asks its peers, and responds to them. Its methods are safe for concurrent use.
type Node struct {
	o        Options
	requests chan message
	calls    sync.Map // has a chan message for the responses, by the number of their request
}

type message struct {
	from, number uint64
	body         []byte
}

// New returns a node.
func New(o Options) *Node {
	if o.Awaited == nil {
		o.Awaited = o.Peers
	}
	return &Node{o: o, requests: make(chan message, inboxSize)}
}

func (n *Node) send(member uint64, kind byte, number uint64, body []byte) {
	n.o.Send(member, append(binary.BigEndian.AppendUint64([]byte{kind}, number), body...))
}

// Handle takes a message of a peer, and keeps its data. It does not block.
func (n *Node) Handle(member uint64, data []byte) {
	if len(data) < headerBytes {
		return
	}
	m := message{from: member, number: binary.BigEndian.Uint64(data[1:]), body: data[headerBytes:]}
	switch data[0] {
	case request:
		if n.o.Respond != nil {
			n.send(member, response, m.number, n.o.Respond(m.body))
		} else {
			syncs.Offer(n.requests, m)
		}
	case response:
		if inbox, ok := n.calls.Load(m.number); ok {
			syncs.Offer(inbox.(chan message), m)
		}
	}
}

// Serve responds to the requests of peers, one at a time, until ctx ends.
func (n *Node) Serve(ctx context.Context, respond func(request []byte) []byte) {
	for {
		select {
		case m := <-n.requests:
			n.send(m.from, response, m.number, respond(m.body))
		case <-ctx.Done():
			return
		}
	}
}

// Ask returns the responses of the peers, and the peers that have not responded in time. It ceases to wait for a member that is no
// longer a peer.
func (n *Node) Ask(ctx context.Context, body []byte) (responses [][]byte, silent []uint64) {
	number, inbox := rand.Uint64(), make(chan message, inboxSize) // a counter would repeat after a restart
	n.calls.Store(number, inbox)
	defer n.calls.Delete(number)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	check := time.NewTicker(checkInterval)
	defer check.Stop()
	silent = n.o.Peers()
	for _, member := range silent {
		n.send(member, request, number, body)
	}
	isAwaited := func(member uint64) bool { return slices.Contains(n.o.Awaited(), member) }
	for slices.ContainsFunc(silent, isAwaited) && ctx.Err() == nil {
		select {
		case m := <-inbox:
			if i := slices.Index(silent, m.from); i >= 0 {
				responses, silent = append(responses, m.body), slices.Delete(silent, i, i+1)
			}
		case <-check.C:
		case <-ctx.Done():
		}
	}
	peers := n.o.Peers()
	return responses, slices.DeleteFunc(silent, func(member uint64) bool { return !slices.Contains(peers, member) })
}
