package rabbitapi

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

type binding struct {
	VirtualHost     string                 `json:"vhost"`
	Source          string                 `json:"source"`
	Destination     string                 `json:"destination"`
	DestinationType object.DestinationType `json:"destination_type"`
	RoutingKey      string                 `json:"routing_key"`
	Arguments       fields                 `json:"arguments"`
	PropertiesKey   string                 `json:"properties_key"`
}

func bindingOf(b client.Binding) binding {
	return binding{
		VirtualHost: b.VirtualHost, Source: b.Source, Destination: b.Destination, DestinationType: b.DestinationType,
		RoutingKey: b.RoutingKey, Arguments: fieldsOf(b.Arguments), PropertiesKey: propertiesKey(b.BindingSpec),
	}
}

// propertiesKey returns the name of a binding among the bindings with the same ends: the escaped routing key, and with arguments
// a tilde and their hash. A binding with neither is a tilde alone.
func propertiesKey(b object.BindingSpec) string {
	key := strings.ReplaceAll(url.QueryEscape(b.RoutingKey), "~", "%7E")
	if len(b.Arguments) == 0 {
		return cmp.Or(key, "~")
	}
	const hashBytes = 9
	sum := sha256.Sum256([]byte(object.BindingSpec{Arguments: b.Arguments}.Name()))
	return key + "~" + base64.RawURLEncoding.EncodeToString(sum[:hashBytes])
}

var bindingSorts = map[string]string{"vhost": "vhost", "source": "source", "destination": "destination", "routing_key": "routingKey"}

// bindings lists the bindings. A queue or exchange of a missing virtual host has none, as in RabbitMQ: Terraform forgets a
// binding that a list lacks, but stops at a 404.
func (a *API) bindings(c *management.Caller, q management.Query) (management.List[client.Binding], error) {
	l, err := a.service.Bindings(c, q)
	if errcode.CodeOf(err) == errcode.NotFound && cmp.Or(q.Source, q.Queue, q.Exchange) != "" {
		return management.List[client.Binding]{Items: slices.Values([]client.Binding{})}, nil
	}
	return l, err
}

// findBinding returns the binding that the path names. Clients that compute the key of a binding without arguments leave
// the routing key unescaped.
func (a *API) findBinding(r *request) (client.Binding, error) {
	l, err := a.service.Bindings(r.caller, r.scope())
	if err != nil {
		return client.Binding{}, err
	}
	key := r.path["key"]
	if b, err := find(l.Items, func(b client.Binding) bool { return propertiesKey(b.BindingSpec) == key }); err == nil {
		return b, nil
	}
	return find(l.Items, func(b client.Binding) bool { return len(b.Arguments) == 0 && b.RoutingKey == key })
}

// bind responds with 201 also for a binding that existed. Terraform takes the binding's key from the header Location.
func (a *API) bind(r *request) error {
	var body struct {
		RoutingKey string            `json:"routing_key"`
		Arguments  definitions.Pairs `json:"arguments"`
	}
	if err := r.decode(a.may(r, auth.ActionRead, auth.OnExchange, r.path["source"]), &body); err != nil {
		return err
	}
	spec := object.BindingSpec{
		Source: r.path["source"], DestinationType: object.DestinationQueue, Destination: r.path["queue"],
		RoutingKey: body.RoutingKey, Arguments: object.Arguments(body.Arguments),
	}
	if name, ok := r.path["exchange"]; ok {
		spec.DestinationType, spec.Destination = object.DestinationExchange, name
	}
	if _, err := a.service.Bind(r.Context(), r.caller, r.path["vhost"], spec); err != nil {
		return err
	}
	destination := strings.ReplaceAll(url.PathEscape(spec.Destination), ":", "%3A") // a colon would end the scheme of a URL
	r.w.Header().Set("Location", destination+"/"+url.QueryEscape(propertiesKey(spec)))
	r.w.WriteHeader(http.StatusCreated)
	return nil
}

func (a *API) unbind(r *request, b client.Binding) error {
	return r.done(a.service.Unbind(r.Context(), r.caller, b.VirtualHost, b.BindingSpec))
}
