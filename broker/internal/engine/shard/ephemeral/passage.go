package ephemeral

import (
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/stream"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// A passage has the messages of a shortcut to a consumer; see package shardrpc. Its reply is empty, and means that they are refused.
type passage struct {
	shard    int
	to       shardrpc.Shortcut
	messages []*message.Message // they point into decoded
	decoded  []message.Message
}

// maxKeptMessages is for how many messages a reader keeps the memory of a passage.
const maxKeptMessages = 4096

// A PassageOutcome is the outcome of some of the messages of Peer.Pass.
type PassageOutcome struct {
	Refused []*message.Message // all of them, or none
	InDoubt bool               // they count as refused because the peer is away or has ended, and may have arrived
	Last    bool               // the others have had their outcomes
}

// Pass sends messages to a consumer of the peer. It waits while the peer has much to apply. Done gets the outcomes in their order,
// and must not block.
func (p *Peer) Pass(shard int, to shardrpc.Shortcut, messages []*message.Message, done func(PassageOutcome)) {
	for len(messages) > 0 {
		n, size := 0, 0
		for ; n < len(messages) && size < MaxParcelBytes; n++ {
			size += MessageBytes(messages[n])
		}
		data := append(stream.NewRecord(size+3*destinationBytes), kindPassage)
		fields, last := len(data), n == len(messages)
		data = codec.AppendNumbers(data, uint64(shard), to.Consumer, to.Permit)
		for _, m := range messages[:n] {
			data = m.AppendForPeer(data)
		}
		p.parcels.Offer(data, func(reply []byte, err error) {
			var refused passage
			if reply != nil || err != nil {
				refused.read(new(codec.NewReader(data[fields:], errMalformed)), 0)
			}
			done(PassageOutcome{Refused: refused.messages, InDoubt: err != nil, Last: last})
		})
		messages = messages[n:]
	}
}

// read reads the fields behind the kind. The messages alias the input.
func (p *passage) read(in *codec.Reader, ahead int64) {
	p.shard, p.to = int(in.AtMost(math.MaxInt32)), shardrpc.Shortcut{Consumer: in.Uvarint(), Permit: in.Uvarint()}
	for m := (message.Message{}); in.More(); {
		m.ReadFromPeer(in, ahead)
		p.decoded = append(p.decoded, m)
	}
	for i := range p.decoded {
		p.messages = append(p.messages, &p.decoded[i])
	}
}

func (r *parcelReader) readPassage(in *codec.Reader) (reply []byte) {
	p, o := &r.passing, &r.peer.node.o
	if p.read(in, o.Peers.ClockAhead(r.peer.lease.Member)); in.Err() != nil || len(p.messages) > 0 && !o.Pass(p.shard, p.to, p.messages) {
		reply = stream.NewRecord(0)
	}
	clear(p.decoded) // nothing keeps the record
	if p.decoded, p.messages = p.decoded[:0], p.messages[:0]; cap(p.decoded) > maxKeptMessages {
		*p = passage{}
	}
	return reply
}
