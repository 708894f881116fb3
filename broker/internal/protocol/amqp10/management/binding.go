package management

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Bindings have no name of their own: their path below /bindings is made of their fields.
//
//	/bindings/src=SOURCE;dstq=QUEUE;key=KEY;args=HASH      dste=EXCHANGE for one to an exchange; args is empty without arguments

// bindingPath returns the last part of a binding's path.
func bindingPath(b hub.Binding) string {
	to := "dstq="
	if b.ToExchange {
		to = "dste="
	}
	return "src=" + escape(b.Source) + ";" + to + escape(b.Destination) + ";key=" + escape(b.Key) + ";args=" + argumentsHash(b)
}

// escape is percent-encoding of all that has a meaning in a binding's path.
func escape(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }

// argumentsHash distinguishes bindings that differ in their arguments alone. It is empty without arguments.
func argumentsHash(b hub.Binding) string {
	if len(b.Arguments) == 0 {
		return ""
	}
	s := object.BindingSpec{Source: b.Source, DestinationType: object.DestinationQueue, Destination: b.Destination, RoutingKey: b.Key, Arguments: b.Arguments}
	sum := sha256.Sum256([]byte(s.Name()))
	return hex.EncodeToString(sum[:8])
}

func (mn Node) bind(fields frame.Map) reply {
	b := hub.Binding{Source: text(fields, "source"), Key: text(fields, "binding_key"), Arguments: arguments(fields), Origin: mn.Origin}
	if _, toQueue := fields.Lookup("destination_queue"); toQueue {
		b.Destination = text(fields, "destination_queue")
	} else {
		b.Destination, b.ToExchange = text(fields, "destination_exchange"), true
	}
	if b.Source == "" || b.Destination == "" {
		return badRequest("a binding needs source, and destination_queue or destination_exchange")
	}
	return done(mn.Host.Exchanges.Bind(context.Background(), mn.Access, b))
}

// parseBindingPath reads the last part of a binding's path, still encoded.
func parseBindingPath(last string) (b hub.Binding, args string, ok bool) {
	for field := range strings.SplitSeq(last, ";") {
		name, value, _ := strings.Cut(field, "=")
		value, err := url.PathUnescape(value)
		if err != nil {
			return b, "", false
		}
		switch name {
		case "src":
			b.Source = value
		case "dstq":
			b.Destination = value
		case "dste":
			b.Destination, b.ToExchange = value, true
		case "key":
			b.Key = value
		case "args":
			args = value
		default:
			return b, "", false
		}
	}
	return b, args, b.Source != "" && b.Destination != ""
}

func (mn Node) unbind(last string) reply {
	wanted, args, ok := parseBindingPath(last)
	if !ok {
		return badRequest("binding %q is not src=SOURCE;dstq=QUEUE;key=KEY;args=, or with dste=EXCHANGE", last)
	}
	all, err := mn.bindingsBetween(wanted)
	if err != nil {
		return refusal(err)
	}
	for _, b := range all {
		if b.Key != wanted.Key || argumentsHash(b) != args {
			continue
		}
		b.Origin = mn.Origin
		if err := mn.Host.Exchanges.Unbind(context.Background(), mn.Access, b); err != nil {
			return refusal(err)
		}
	}
	return reply{status: http.StatusNoContent}
}

// bindingsBetween returns the bindings from a source to a destination. The user must be allowed to bind there, because the
// result shows bindings of other users.
func (mn Node) bindingsBetween(wanted hub.Binding) (all []hub.Binding, err error) {
	if err := mn.Access.Read(auth.OnExchange, wanted.Source); err != nil {
		return nil, err
	}
	if err := mn.Access.Write(wanted.DestinationResource(), wanted.Destination); err != nil {
		return nil, err
	}
	list := mn.Host.Exchanges.BindingsOf(wanted.Destination)
	if wanted.ToExchange {
		list = mn.Host.Exchanges.BindingsTo(wanted.Destination)
	}
	for _, b := range list {
		if b.Source == wanted.Source {
			all = append(all, b)
		}
	}
	return all, nil
}

// bindings lists those that a query names by source, destination and key.
func (mn Node) bindings(query string) reply {
	q, err := url.ParseQuery(query)
	if err != nil {
		return badRequest("query %q: %v", query, err)
	}
	wanted := hub.Binding{Source: q.Get("src"), Destination: q.Get("dstq")}
	if to := q.Get("dste"); to != "" {
		wanted.Destination, wanted.ToExchange = to, true
	}
	if wanted.Source == "" || wanted.Destination == "" {
		return badRequest("query needs src, and dstq or dste")
	}
	all, err := mn.bindingsBetween(wanted)
	if err != nil {
		return refusal(err)
	}
	var list frame.List
	for _, b := range all {
		if !q.Has("key") || q.Get("key") == b.Key {
			list = frame.AppendMap(list, describeBinding(b))
		}
	}
	return reply{status: http.StatusOK, body: frame.AppendList(nil, list)}
}

func describeBinding(b hub.Binding) (m frame.Map) {
	to := "destination_queue"
	if b.ToExchange {
		to = "destination_exchange"
	}
	for _, f := range [...][2]string{{"source", b.Source}, {to, b.Destination}, {"binding_key", b.Key}, {"location", "/bindings/" + bindingPath(b)}} {
		m = frame.AppendString(frame.AppendString(m, f[0]), mapping.Text(f[1]))
	}
	return appendArguments(m, narrowed(b.Arguments))
}

// narrowed returns arguments with their integers as ints where they fit. The type that they were declared with is not kept, and
// RabbitMQ's clients for Java and .NET find a binding that they want to remove by arguments that are equal in type, too.
func narrowed(a object.Arguments) object.Arguments {
	a = maps.Clone(a)
	for k, v := range a {
		if n, ok := v.(int64); ok && n == int64(int32(n)) {
			a[k] = int32(n)
		}
	}
	return a
}
