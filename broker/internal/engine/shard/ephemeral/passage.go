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

// Pass sends the first messages to a consumer of the peer, and returns how many it has sent. It waits while the peer has much to apply.
// Done must not block. It gets the messages if they are refused, which it may keep. After an error they may have arrived or not.
func (p *Peer) Pass(shard int, to shardrpc.Shortcut, messages []*message.Message, done func(refused []*message.Message, err error)) (n int) {
	size := 0
	for ; n < len(messages) && size < MaxParcelBytes; n++ {
		size += MessageBytes(messages[n])
	}
	data := stream.NewRecord(size + 3*destinationBytes)
	start := len(data)
	data = codec.AppendNumbers(append(data, kindPassage), uint64(shard), to.Consumer, to.Permit)
	for _, m := range messages[:n] {
		data = appendMessage(data, m)
	}
	p.parcels.SendWhenRoom(data, func(reply []byte, err error) {
		var refused passage
		if reply != nil {
			refused.read(new(codec.NewReader(data[start+1:], errMalformed)), 0)
		}
		done(refused.messages, err)
	})
	return n
}

// read reads the fields behind the kind. The messages alias the input.
func (p *passage) read(in *codec.Reader, ahead int64) {
	p.shard, p.to = int(in.AtMost(math.MaxInt32)), shardrpc.Shortcut{Consumer: in.Uvarint(), Permit: in.Uvarint()}
	for m := (message.Message{}); in.More(); {
		readMessage(in, &m, ahead)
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
