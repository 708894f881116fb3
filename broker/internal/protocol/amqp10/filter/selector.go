package filter

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/selector"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
)

// The descriptors of filters with a message selector, as registered for AMQP: docs/messaging/filters.md.
const (
	selectorCode   = 0x0000468c00000004
	selectorSymbol = "apache.org:selector-filter:string"
)

// OfSelector returns the set that has only a message selector.
func OfSelector(text string) (*Set, error) {
	s, err := selector.Compile(text, selector.DefaultLimits)
	if err != nil {
		return nil, err
	}
	return &Set{selector: s}, nil
}

// New returns the set with a message selector, for a front end without filters of its own. Unless the origin is zero, the messages of that
// connection do not match.
func New(text string, withoutOrigin uint64) (*Set, error) {
	fs := new(Set)
	if text != "" {
		var err error
		if fs, err = OfSelector(text); err != nil {
			return nil, err
		}
		fs.encoded = string(frame.AppendString(frame.AppendDescriptor(frame.AppendSymbol(nil, "selector"), selectorCode), text))
	}
	fs.noLocal, fs.origin = withoutOrigin != 0, withoutOrigin
	return fs, nil
}

// addSelector adds a message selector. 3 §3.5.8/selector
func (fs *Set) addSelector(v frame.Value) error {
	text, isText := v.Bytes()
	switch {
	case fs.selector != nil:
		return fault.Link(frame.InvalidField, "there are several message selectors: join them with AND")
	case !isText || v.Kind() != frame.KindString:
		return fault.Link(frame.InvalidField, "a message selector must be a string")
	}
	s, err := selector.Compile(string(text), selector.DefaultLimits)
	if err != nil {
		return fault.Link(frame.InvalidField, "%v", err)
	}
	fs.selector = s
	return nil
}

// decoded returns the properties of the message.
func (fs *Set) decoded() *frame.Properties {
	if fs.read {
		return &fs.properties
	}
	fs.read = true
	if fs.properties = (frame.Properties{}); len(fs.sections.Properties) > 0 {
		fs.properties.Decode(fs.sections.Properties) //nolint:errcheck // it was checked when the message was published
	}
	return &fs.properties
}

// Property implements selector.Properties.
func (fs *Set) Property(name string) selector.Value {
	v, _ := fs.lookUp(name)
	return mapping.Operand(v)
}

// Header implements selector.Properties.
func (fs *Set) Header(h selector.Header) selector.Value {
	m := fs.item.Message
	switch h {
	case selector.Durable:
		return selector.Bool(m.Durable)
	case selector.Priority:
		return selector.Int(int64(mapping.Priority(m)))
	case selector.TTL:
		if m.Expiry != 0 {
			return selector.Int(max(m.Expiry-time.Now().UnixMilli(), 0))
		}
	case selector.FirstAcquirer:
		return selector.Bool(!fs.item.Returned)
	case selector.DeliveryCount:
		return selector.Int(int64(fs.item.Count))
	case selector.Deliveries:
		return selector.Int(int64(fs.item.Count) + 1)
	case selector.Redelivered:
		return selector.Bool(fs.item.Count > 0)
	case selector.DeliveryMode:
		if m.Durable {
			return selector.String("PERSISTENT")
		}
		return selector.String("NON_PERSISTENT")
	case selector.MessageID:
		return mapping.Operand(fs.decoded().MessageID)
	case selector.CorrelationID:
		return mapping.Operand(fs.decoded().CorrelationID)
	case selector.AbsoluteExpiryTime:
		return number(fs.decoded().AbsoluteExpiryTime)
	case selector.CreationTime:
		return number(fs.decoded().CreationTime)
	case selector.GroupSequence:
		return number(frame.Optional[int64]{Value: int64(fs.decoded().GroupSequence.Value), Present: fs.decoded().GroupSequence.Present})
	default:
		if text := fs.text(h); text != nil {
			return selector.Bytes(text)
		}
	}
	return selector.Value{}
}

// text returns a header that is a string, a symbol or binary; nil for any other.
func (fs *Set) text(h selector.Header) []byte {
	p := fs.decoded()
	switch h {
	case selector.MessageID:
		text, _ := p.MessageID.Bytes()
		return text
	case selector.CorrelationID:
		text, _ := p.CorrelationID.Bytes()
		return text
	case selector.UserID:
		return p.UserID
	case selector.To:
		return p.To
	case selector.Subject:
		return p.Subject
	case selector.ReplyTo:
		return p.ReplyTo
	case selector.ContentType:
		return p.ContentType
	case selector.ContentEncoding:
		return p.ContentEncoding
	case selector.GroupID:
		return p.GroupID
	case selector.ReplyToGroupID:
		return p.ReplyToGroupID
	}
	return nil
}

func number(v frame.Optional[int64]) selector.Value {
	if !v.Present {
		return selector.Value{}
	}
	return selector.Int(v.Value)
}
