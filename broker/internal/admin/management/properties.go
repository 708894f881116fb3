package management

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Values that come as JSON get the bounds here that the frames of AMQP 0-9-1 impose on a client, since its consumers must be
// able to receive them.
const (
	maxShort = 255 // bytes of a short string
	// headerOverhead is the bytes of a content header frame beside its properties.
	headerOverhead = frame.Overhead + 12
)

// The headers with further routing keys. Consumers do not get BCC.
const (
	headerCC  = "CC"
	headerBCC = "BCC"
)

func checkShort(what, text string) error {
	if len(text) > maxShort {
		return errcode.Errorf(errcode.Invalid, "%s is %d bytes long, the maximum is %d", what, len(text), maxShort)
	}
	return nil
}

// checkDeclaration checks the name, unless it is empty, and the arguments of a queue or an exchange.
func checkDeclaration(limits *config.Limits, name string, arguments object.Arguments) error {
	if err := catalog.CheckName(name); err != nil && name != "" {
		return errcode.Errorf(errcode.Invalid, "name %v", err)
	}
	_, err := tableOf(limits, arguments)
	return err
}

// tableOf encodes headers or arguments, within the limits of tables.
func tableOf(limits *config.Limits, fields map[string]any) (frame.Table, error) {
	if err := checkValue(fields, limits.TableDepth+1); err != nil {
		return nil, err
	}
	t := frame.NewTable(fields)
	if err := t.Check(frame.Limits{Depth: limits.TableDepth, Entries: limits.TableEntries}); err != nil {
		return nil, errcode.Errorf(errcode.Invalid, "headers or arguments: %v", err)
	}
	return t, nil
}

// checkValue returns an error unless a table can hold a value, with at most depth levels of tables and arrays.
func checkValue(value any, depth int) error {
	var elements []any
	switch v := value.(type) {
	case nil, bool, int64, float64, string:
		return nil
	case []any:
		elements = v
	case map[string]any:
		for name, element := range v {
			if err := checkShort("name of a header or argument", name); err != nil {
				return err
			}
			elements = append(elements, element)
		}
	default:
		return errcode.Errorf(errcode.Invalid, "a header or argument cannot be a %T", value)
	}
	if depth == 0 {
		return errcode.Errorf(errcode.Invalid, "headers or arguments are nested more deeply than limits.tableDepth allows")
	}
	for _, element := range elements {
		if err := checkValue(element, depth-1); err != nil {
			return err
		}
	}
	return nil
}

// encodeAMQP returns properties as a message of AMQP 0-9-1 keeps them.
func encodeAMQP(c *config.Config, p *client.Properties) (frame.Properties, error) {
	headers := maps.Clone(p.Headers)
	delete(headers, headerBCC)
	table, err := tableOf(&c.Limits, headers)
	short := func(name, text string) []byte {
		err = cmp.Or(err, checkShort("property "+name, text))
		return []byte(text)
	}
	b := frame.Basic{
		ContentType: short("contentType", p.ContentType), ContentEncoding: short("contentEncoding", p.ContentEncoding), Headers: table,
		DeliveryMode: p.DeliveryMode, Priority: p.Priority, CorrelationID: short("correlationID", p.CorrelationID),
		ReplyTo: short("replyTo", p.ReplyTo), Expiration: short("expiration", p.Expiration), MessageID: short("messageID", p.MessageID),
		Timestamp: p.Timestamp, Type: short("type", p.Type), UserID: short("userID", p.UserID), AppID: short("appID", p.AppID),
		ClusterID: short("clusterID", p.ClusterID),
	}
	if err != nil {
		return nil, err
	}
	encoded := b.Append(nil)
	if limit := c.AMQP.FrameMaxBytes - headerOverhead; len(encoded) > limit {
		return nil, errcode.Errorf(errcode.Invalid, "properties are %d bytes long, and a frame has room for %d", len(encoded), limit)
	}
	return encoded, nil
}

// extraKeys returns the routing keys of the headers CC and BCC.
func extraKeys(headers object.Arguments) (keys []string, err error) {
	for _, name := range []string{headerCC, headerBCC} {
		value, present := headers[name]
		list, ok := value.([]any)
		if present && !ok {
			return nil, errcode.Errorf(errcode.Invalid, "header '%s' must be an array of routing keys", name)
		}
		for _, element := range list {
			if key, ok := element.(string); ok && len(key) <= maxShort {
				keys = append(keys, key)
			}
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys), nil
}

// attributes are properties as exchanges see them.
type attributes struct{ properties *client.Properties }

// Header implements router.Attributes.
func (a attributes) Header(name string) (value any, ok bool) {
	value, ok = a.properties.Headers[name]
	return value, ok
}

// Property implements router.Attributes.
func (a attributes) Property(name string) string {
	switch p := a.properties; {
	case name == "message_id":
		return p.MessageID
	case name == "correlation_id":
		return p.CorrelationID
	case name == "timestamp" && p.Timestamp != 0:
		return strconv.FormatUint(p.Timestamp, 10)
	}
	return ""
}
