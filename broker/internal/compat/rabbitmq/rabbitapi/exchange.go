package rabbitapi

import (
	"cmp"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/object"
)

type exchange struct {
	Name        string `json:"name"`
	VirtualHost string `json:"vhost"`
	Type        string `json:"type"`
	Durable     bool   `json:"durable"`
	AutoDelete  bool   `json:"auto_delete"`
	Internal    bool   `json:"internal"`
	Arguments   fields `json:"arguments"`
	Policy      string `json:"policy,omitzero"`

	// Lists do not have these.
	Incoming []fields `json:"incoming,omitzero"`
	Outgoing []fields `json:"outgoing,omitzero"`
}

var exchangeSorts = map[string]string{"name": "name", "vhost": "vhost", "type": "spec.type", "durable": "spec.durable"}

func exchangeOf(x client.Exchange) exchange {
	return exchange{
		Name: x.Name, VirtualHost: x.VirtualHost, Type: x.Spec.Type, Durable: x.Spec.Durable, AutoDelete: x.Spec.AutoDelete,
		Internal: x.Spec.Internal, Arguments: fieldsOf(x.Spec.Arguments), Policy: x.Policy,
	}
}

func (a *API) getExchange(r *request) error {
	x, err := a.service.Exchange(r.caller, r.path["vhost"], r.path["exchange"])
	if err != nil {
		return err
	}
	out := exchangeOf(x)
	out.Incoming, out.Outgoing = noRates, noRates
	return r.reply(out)
}

func (a *API) putExchange(r *request) error {
	var body struct {
		Type       string            `json:"type"`
		Durable    boolean           `json:"durable"`
		AutoDelete boolean           `json:"auto_delete"`
		Internal   boolean           `json:"internal"`
		Arguments  definitions.Pairs `json:"arguments"`
	}
	if err := r.decode(a.may(r, auth.ActionConfigure, auth.OnExchange, r.path["exchange"]), &body); err != nil {
		return err
	}
	declared, err := a.service.DeclareExchange(r.Context(), r.caller, r.path["vhost"], r.path["exchange"], object.ExchangeSpec{
		Type: cmp.Or(body.Type, object.ExchangeDirect), Durable: bool(body.Durable), AutoDelete: bool(body.AutoDelete),
		Internal: bool(body.Internal), Arguments: object.Arguments(body.Arguments),
	})
	return r.stored(declared.Created, err)
}

func (a *API) deleteExchange(r *request) error {
	return r.done(a.service.DeleteExchange(r.Context(), r.caller, r.path["vhost"], r.path["exchange"], r.flag("if-unused")))
}
