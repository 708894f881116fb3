package servicebus

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/namespace"
)

// The descriptors of the lists that describe a rule.
const (
	codeRule        = 0x13700000004
	codeEmptyAction = 0x13700000005
	codeSQLAction   = 0x13700000006
	codeSQLFilter   = 0x1370000006
	codeTrueFilter  = 0x1370000007
	codeFalseFilter = 0x1370000008
	codeCorrelation = 0x1370000009
)

// compatibilityLevel is the only version of the SQL of rules.
const compatibilityLevel = 20

// correlated are the fields of a correlation filter in their order, with their keys in object.FilterEquals.
var correlated = [...]struct{ field, key string }{
	{"correlation-id", "sys.CorrelationId"}, {"message-id", "sys.MessageId"}, {"to", "sys.To"}, {"reply-to", "sys.ReplyTo"},
	{"label", "sys.Label"}, {"session-id", "sys.SessionId"}, {"reply-to-session-id", "sys.ReplyToSessionId"}, {"content-type", "sys.ContentType"},
}

// userScope begins the keys of application properties in object.FilterEquals.
const userScope = "user."

func (c *call) checkSubscription() error {
	if c.entity.Kind != namespace.Subscription || c.address.DeadLetters {
		return notAllowed("Only a subscription has rules, and '%s' is none.", c.address.Path)
	}
	return nil
}

func (c *call) addRule() (Job, error) {
	description := c.table("rule-description")
	var r namespace.Rule
	var err error
	r.Name, _ = c.text("rule-name")
	r.Action, _ = description.table("sql-rule-action").text("expression")
	sql, hasSQL := description.table("sql-filter").text("expression")
	switch {
	case r.Name == "":
		return nil, invalid("The request needs a 'rule-name'.")
	case hasSQL:
		r.SQL = sql
	case description.get("correlation-filter").Kind() == frame.KindMap:
		r.Equals, err = equalitiesOf(description.table("correlation-filter"))
	default:
		return nil, invalid("The rule needs an 'sql-filter' or a 'correlation-filter'.")
	}
	if err != nil {
		return nil, err
	}
	ns := c.client.Namespace
	return func() Response { return respond(nil, ns.AddRule(context.Background(), c.entity, r)) }, c.checkSubscription()
}

func equalitiesOf(filter fields) (map[string]any, error) {
	all := make(map[string]any)
	for _, f := range correlated {
		if text, ok := filter.text(f.field); ok {
			all[f.key] = text
		}
	}
	for k, v := range frame.Map(filter.table("properties")).All() {
		name, _ := k.Bytes()
		value := argumentOf(v)
		if value == nil {
			return nil, invalid("The property '%s' of a correlation filter must be a text, a number, a boolean or a time.", name)
		}
		all[userScope+string(name)] = value
	}
	return all, nil
}

// argumentOf returns a value in the form of object.FilterEquals; nil if it has none.
func argumentOf(v frame.Value) any {
	if v.Described() {
		return nil
	}
	if ms, _ := v.Int(); v.Kind() == frame.KindTimestamp {
		return map[string]any{"dateTime": time.UnixMilli(ms).UTC().Format(time.RFC3339Nano)}
	}
	if f, ok := v.Float(); ok {
		return map[string]any{"double": f}
	}
	switch plain := mapping.Plain(v); plain.(type) {
	case string, bool, int64:
		return plain
	}
	return nil
}

// appendArgument is the reverse of argumentOf. A duration is written as its text.
func appendArgument(dst []byte, value any) []byte {
	switch v := value.(type) {
	case string:
		return frame.AppendString(dst, v)
	case bool:
		return frame.AppendBool(dst, v)
	case float64:
		return frame.AppendDouble(dst, v)
	case int64:
		if v == int64(int32(v)) {
			return frame.AppendInt(dst, int32(v))
		}
		return frame.AppendLong(dst, v)
	case map[string]any:
		text, _ := v["dateTime"].(string)
		if at, err := time.Parse(time.RFC3339Nano, text); err == nil {
			return frame.AppendTimestamp(dst, at.UnixMilli())
		}
		if whole, ok := v["double"].(int64); ok {
			return frame.AppendDouble(dst, float64(whole))
		}
		for _, only := range v {
			return appendArgument(dst, only)
		}
	}
	return frame.AppendNull(dst)
}

func (c *call) removeRule() (Job, error) {
	name, _ := c.text("rule-name")
	ns := c.client.Namespace
	return func() Response { return respond(nil, ns.RemoveRule(context.Background(), c.entity, name)) }, c.checkSubscription()
}

func (c *call) listRules() (Job, error) {
	skip, _ := c.number("skip")
	top, limited := c.number("top")
	ns := c.client.Namespace
	return func() Response {
		rules := ns.Rules(c.entity)
		if rules = rules[min(max(skip, 0), int64(len(rules))):]; limited {
			rules = rules[:min(max(top, 0), int64(len(rules)))]
		}
		var list frame.List
		for i := range rules {
			list = frame.AppendMap(list, appendRule(key(nil, "rule-description"), &rules[i]))
		}
		return Response{body: frame.AppendList(key(nil, "rules"), list)}
	}, c.checkSubscription()
}

func appendRule(dst []byte, r *namespace.Rule) []byte {
	list := appendFilter(nil, r)
	if r.Action == "" {
		list = appendDescribed(list, codeEmptyAction, nil)
	} else {
		list = appendDescribed(list, codeSQLAction, expression(r.Action))
	}
	return appendDescribed(dst, codeRule, frame.AppendString(list, r.Name))
}

func appendFilter(dst []byte, r *namespace.Rule) []byte {
	switch {
	case r.Equals != nil:
	case r.SQL == namespace.TrueFilter:
		return appendDescribed(dst, codeTrueFilter, nil)
	case r.SQL == namespace.FalseFilter:
		return appendDescribed(dst, codeFalseFilter, nil)
	default:
		return appendDescribed(dst, codeSQLFilter, expression(r.SQL))
	}
	var list frame.List
	for _, f := range correlated {
		list = appendArgument(list, r.Equals[f.key])
	}
	var properties frame.Map
	for _, k := range slices.Sorted(maps.Keys(r.Equals)) {
		if name, is := strings.CutPrefix(k, userScope); is {
			properties = appendArgument(key(properties, name), r.Equals[k])
		}
	}
	return appendDescribed(dst, codeCorrelation, frame.AppendMap(list, properties))
}

func expression(sql string) frame.List {
	return frame.AppendInt(frame.AppendString(nil, sql), compatibilityLevel)
}

func appendDescribed(dst []byte, code frame.Descriptor, list frame.List) []byte {
	return frame.AppendList(frame.AppendDescriptor(dst, code), list)
}
