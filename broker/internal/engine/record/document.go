package record

import (
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// Document sets the value of a key in a virtual host. The shard knows the meaning of neither.
type Document struct {
	Offset      uint32 // of the record in its entry
	VirtualHost string
	Key         string
	Expires     int64  // seconds since 1970; zero is never
	Value       []byte // empty removes the key
}

func (r *Document) code(c *codec.Codec) {
	c.Text(&r.VirtualHost)
	c.Text(&r.Key)
	codec.Number(c, &r.Expires)
	c.Require(r.Expires >= 0)
	c.Bytes(&r.Value)
}

// Size returns about how many bytes the record has.
func (r *Document) Size() int { return len(r.VirtualHost) + len(r.Key) + len(r.Value) }

// Ref returns the position of the record when it is in the entry of an index.
func (r *Document) Ref(index uint64) queue.Ref {
	return queue.Ref{Index: index, At: r.Offset, Share: uint32(r.Size())}
}
