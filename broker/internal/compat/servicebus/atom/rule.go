package atom

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/rule"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/namespace"
)

// correlated are the system properties in a correlation filter, in the order of the service.
var correlated = []string{"CorrelationId", "MessageId", "To", "ReplyTo", "Label", "SessionId", "ReplyToSessionId", "ContentType"}

// The scopes of the keys in namespace.Rule.Equals.
const systemScope, userScope = "sys.", "user."

// The types of XML Schema that values have. A value that an argument cannot hold is a table whose only key is its type.
const (
	stringType   = "string"
	booleanType  = "boolean"
	intType      = "int"
	longType     = "long"
	doubleType   = rule.DoubleKey
	dateTimeType = rule.DateTimeKey
	durationType = rule.DurationKey
)

func decodeRule(description *node, name string) (r namespace.Rule, err error) {
	r = namespace.Rule{Name: name}
	switch filter := cmp.Or(description.child("Filter"), &node{typ: "TrueFilter"}); filter.typ {
	case "TrueFilter":
		r.SQL = namespace.TrueFilter
	case "FalseFilter":
		r.SQL = namespace.FalseFilter
	case "SqlFilter":
		r.SQL = filter.textOf("SqlExpression")
		r.Parameters, err = decodeTable(pairsIn(filter.child("Parameters")), "")
	case "CorrelationFilter":
		r.Equals, err = decodeCorrelation(filter, pairsIn(filter.child("Properties")))
	default:
		err = invalid("the type of a Filter must be SqlFilter, CorrelationFilter, TrueFilter or FalseFilter, not %.64q", filter.typ)
	}
	if err != nil {
		return r, err
	}
	switch action := cmp.Or(description.child("Action"), new(node)); {
	case action.typ == "SqlRuleAction":
		r.Action = action.textOf("SqlExpression")
		r.ActionParameters, err = decodeTable(pairsIn(action.child("Parameters")), "")
	case action.typ != "EmptyRuleAction" && (action.typ != "" || len(action.children) > 0):
		err = invalid("the type of an Action must be SqlRuleAction or EmptyRuleAction, not %.64q", action.typ)
	}
	return r, err
}

// pairsIn returns the values in a list of KeyValueOfstringanyType, with their keys as their names.
func pairsIn(list *node) (values []*node) {
	for _, pair := range list.all() {
		v := *cmp.Or(pair.child("Value"), &node{typ: nilType})
		v.name = pair.textOf("Key")
		values = append(values, &v)
	}
	return values
}

func decodeCorrelation(filter *node, properties []*node) (map[string]any, error) {
	equals, err := decodeTable(properties, userScope)
	for _, name := range correlated {
		if text := filter.textOf(name); text != "" {
			equals[systemScope+name] = text
		}
	}
	return equals, err
}

// decodeTable returns values by their names behind a prefix. The table is never nil.
func decodeTable(values []*node, prefix string) (table map[string]any, err error) {
	table = make(map[string]any)
	for _, v := range values {
		if _, twice := table[prefix+v.name]; twice || v.name == "" {
			return table, nodeError{v, invalid("the keys of parameters and properties must not be empty or repeated")}
		}
		if table[prefix+v.name], err = decodeTyped(v); err != nil {
			return table, err
		}
	}
	return table, nil
}

// decodeTyped returns a value in its form as an argument.
func decodeTyped(n *node) (v any, err error) {
	switch text := strings.TrimSpace(n.text); n.typ {
	case nilType:
	case stringType, "", "guid", "anyURI":
		v = n.text
	case booleanType:
		v, err = strconv.ParseBool(text)
	case intType, longType, "short", "byte", "unsignedLong", "unsignedInt", "unsignedShort", "unsignedByte":
		v, err = strconv.ParseInt(text, 10, 64)
	case doubleType, "float", "decimal":
		f, wrong := strconv.ParseFloat(text, 64)
		if v = f; wrong != nil || math.IsNaN(f) || math.IsInf(f, 0) {
			err = strconv.ErrSyntax
		} else if f == math.Trunc(f) {
			v = map[string]any{doubleType: f}
		}
	case dateTimeType:
		t, wrong := time.Parse(time.RFC3339, text)
		if wrong != nil { // without a zone it is UTC
			t, err = time.Parse(time.RFC3339, text+"Z")
		}
		v = map[string]any{dateTimeType: t.UTC().Format(time.RFC3339Nano)}
	case durationType:
		if _, ok := parseDuration(strings.TrimPrefix(text, "-")); !ok {
			err = strconv.ErrSyntax
		}
		v = map[string]any{durationType: text}
	default:
		return nil, nodeError{n, invalid("%.64q must be a string, a number, a boolean, a dateTime or a duration", n.name)}
	}
	if err != nil {
		return nil, nodeError{n, invalid("%.64q must be a value of the type %s, not %.64q", n.name, n.typ, n.text)}
	}
	return v, nil
}

// typed writes a value. The SDK for JavaScript needs a prefix of four letters, and like the SDK for Go knows no long.
func (w *writer) typed(v any) {
	typ := stringType
	switch value := v.(type) {
	case nil:
		w.value("Value", "", "i:nil", "true")
		return
	case bool:
		typ = booleanType
	case int64:
		if typ = intType; value != int64(int32(value)) { //nolint:gosec // the test of the range
			typ = longType
		}
	case float64:
		typ = doubleType
	case map[string]any:
		for key, inner := range value {
			typ, v = key, inner
		}
	}
	w.value("Value", fmt.Sprint(v), "i:type", "d6p1:"+typ, "xmlns:d6p1", schemaSpace)
}

// table writes those entries of a table whose keys have a prefix, unless there are none.
func (w *writer) table(name string, table map[string]any, prefix string) {
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(table)), func(key string) bool {
		return len(key) < len(prefix) || !strings.EqualFold(key[:len(prefix)], prefix)
	})
	if len(keys) == 0 {
		return
	}
	w.element(name, func() {
		for _, key := range keys {
			w.element("KeyValueOfstringanyType", func() {
				w.value("Key", key[len(prefix):])
				w.typed(table[key])
			})
		}
	})
}

func (w *writer) expression(element, typ, text string, parameters map[string]any) {
	const compatibilityLevel = 20 // the only one of the service
	w.element(element, func() {
		w.value("SqlExpression", text)
		w.value("CompatibilityLevel", compatibilityLevel)
		w.table("Parameters", parameters, "")
	}, "i:type", typ)
}

func (w *writer) rule(r namespace.Rule) {
	switch {
	case r.Equals != nil:
		w.element("Filter", func() {
			for _, name := range correlated {
				for key, v := range r.Equals {
					if strings.EqualFold(key, systemScope+name) || name == "Label" && strings.EqualFold(key, systemScope+"Subject") {
						w.value(name, v)
					}
				}
			}
			w.table("Properties", r.Equals, userScope)
		}, "i:type", "CorrelationFilter")
	case r.SQL == namespace.TrueFilter && len(r.Parameters) == 0:
		w.expression("Filter", "TrueFilter", r.SQL, nil)
	case r.SQL == namespace.FalseFilter && len(r.Parameters) == 0:
		w.expression("Filter", "FalseFilter", r.SQL, nil)
	default:
		w.expression("Filter", "SqlFilter", r.SQL, r.Parameters)
	}
	if r.Action == "" {
		w.value("Action", "", "i:type", "EmptyRuleAction")
	} else {
		w.expression("Action", "SqlRuleAction", r.Action, r.ActionParameters)
	}
	w.value("Name", r.Name)
}

const ruleDescription = "RuleDescription"

// writeRule writes the entry of a rule, with the time of its subscription: a binding has none.
func (r *request) writeRule(subscription *namespace.Entity, rule namespace.Rule) {
	created, _ := subscription.Times()
	r.writeEntry(entry{subscription.Name + "/Rules/" + rule.Name, rule.Name, ruleDescription, created, created}, func() { r.out.rule(rule) })
}

// onSubscription serves a request about the rules of a subscription.
func (r *request) onSubscription(serve func(*namespace.Entity) error) error {
	subscription, err := r.find(namespace.Subscription)
	if err != nil {
		return err
	}
	return serve(subscription)
}

func (r *request) listRules(subscription *namespace.Entity) error {
	p, err := r.page()
	if err != nil {
		return err
	}
	rules := r.ns.Rules(subscription)
	rules = rules[min(p.skip, len(rules)):]
	r.writeFeed("Rules", p, len(rules) > p.top, func() {
		for _, rule := range rules[:min(p.top, len(rules))] {
			r.writeRule(subscription, rule)
		}
	})
	return nil
}

func (r *request) getRule(subscription *namespace.Entity) error {
	rule, err := r.ns.Rule(subscription, r.rule)
	r.writeRule(subscription, rule)
	return err
}

func (r *request) putRule(subscription *namespace.Entity) error {
	description, err := r.readDescription()
	if err != nil {
		return err
	} else if description.name != ruleDescription {
		return invalid("this path cannot have a %.64s", description.name)
	}
	rule, err := decodeRule(description, r.rule)
	if err != nil {
		return err
	}
	put := r.ns.AddRule
	if r.isUpdate() {
		put = r.ns.ReplaceRule
	}
	r.writeRule(subscription, rule)
	return put(r.Context(), subscription, rule)
}
