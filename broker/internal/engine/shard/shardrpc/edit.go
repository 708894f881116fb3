package shardrpc

import (
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// An Edit changes documents and publishes messages, as a whole and in one entry, if all its conditions hold.
type Edit struct {
	Host       Host
	Conditions []Condition // they include every key of Writes
	Writes     []DocumentWrite
	Notices    []*message.Message
	// Essential has the log take the edit also when it refuses messages.
	Essential bool
}

// A Condition holds while the value of a key is the one in an entry of the log. Zero means that the key has no value.
type Condition struct {
	Key   string
	Index uint64
}

// A DocumentWrite has the fields of a record.Document.
type DocumentWrite struct {
	Key     string
	Expires int64
	Value   []byte
}

// ErrConflict refuses an edit one of whose conditions does not hold.
var ErrConflict = errcode.Errorf(errcode.Precondition, "a document was changed meanwhile")

// Size implements Request.
func (r *Edit) Size() int {
	n := requestOverhead + itemOverhead*len(r.Conditions)
	for i := range r.Writes {
		n += len(r.Writes[i].Key) + len(r.Writes[i].Value)
	}
	for _, m := range r.Notices {
		n += itemOverhead + m.Size()
	}
	return n
}

// IsLarge reports whether an edit takes much more memory than a connection does, so that only few such edits may be on their way.
func (r *Edit) IsLarge() bool { return r.Size() > 16<<10 }

func (r *Edit) code(c *coder) {
	r.Host.code(c)
	list(c, &r.Conditions, func(c *coder, v *Condition) {
		c.Text(&v.Key)
		number(c, &v.Index)
	})
	list(c, &r.Writes, func(c *coder, v *DocumentWrite) {
		c.Text(&v.Key)
		number(c, &v.Expires)
		c.Require(v.Expires >= 0)
		c.Bytes(&v.Value)
	})
	list(c, &r.Notices, func(c *coder, m **message.Message) {
		if c.message(*m); c.Reads() {
			*m = c.last.Clone()
		}
	})
	c.Flags(&r.Essential)
}
