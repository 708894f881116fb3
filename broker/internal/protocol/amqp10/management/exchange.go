package management

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func (mn Node) performExchange(verb, name string, fields frame.Map) reply {
	ctx := context.Background() // the catalogue needs milliseconds for a durable change
	switch verb {
	case "PUT":
		kind := cmp.Or(text(fields, "type"), "direct")
		if !slices.Contains(object.ExchangeTypes, kind) {
			return badRequest("invalid exchange type '%s'; there are %s", kind, strings.Join(object.ExchangeTypes, ", "))
		}
		d := hub.ExchangeDeclaration{Name: name, Spec: object.ExchangeSpec{
			Type: kind, Durable: flag(fields, "durable", true), AutoDelete: flag(fields, "auto_delete", false), Internal: flag(fields, "internal", false), Arguments: arguments(fields),
		}}
		return done(mn.Host.Exchanges.Declare(ctx, mn.Access, d))
	case "DELETE":
		return done(mn.Host.Exchanges.Delete(ctx, mn.Access, name, false))
	case "GET":
		return mn.describeExchange(name)
	}
	return badRequest("%s on an exchange is not supported", verb)
}

func (mn Node) describeExchange(name string) reply {
	spec, err := mn.Host.Exchanges.Get(mn.Access, name)
	if err != nil {
		return refusal(err)
	}
	var m frame.Map
	m = frame.AppendString(frame.AppendString(m, "name"), mapping.Text(name))
	m = frame.AppendString(frame.AppendString(m, "vhost"), mapping.Text(mn.Host.Name()))
	m = frame.AppendString(frame.AppendString(m, "type"), spec.Type)
	m = frame.AppendBool(frame.AppendString(m, "durable"), spec.Durable)
	m = frame.AppendBool(frame.AppendString(m, "auto_delete"), spec.AutoDelete)
	m = frame.AppendBool(frame.AppendString(m, "internal"), spec.Internal)
	return reply{status: http.StatusOK, body: frame.AppendMap(nil, appendArguments(m, spec.Arguments))}
}
