package management

import (
	"context"
	"unsafe"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Exchanges lists the exchanges: declared, transient and built-in ones.
func (s *Service) Exchanges(c *Caller, q Query) (List[client.Exchange], error) {
	hosts, err := s.visibleHosts(c, q.VirtualHost)
	if err != nil {
		return List[client.Exchange]{}, err
	}
	type row struct {
		host *hub.VirtualHost
		*router.Exchange
	}
	var rows []row
	for _, v := range hosts {
		all := v.Router().Exchanges()
		for i := range all {
			rows = append(rows, row{v, &all[i]})
		}
	}
	t := table[row, client.Exchange]{
		key: func(r row) (string, string) { return r.host.Name(), r.Name },
		texts: map[string]func(row) string{
			"name":      func(r row) string { return r.Name },
			"vhost":     func(r row) string { return r.host.Name() },
			"spec.type": func(r row) string { return r.Spec.Type },
		},
		numbers: map[string]func(row) float64{
			"bindings":     func(r row) float64 { return float64(r.host.Router().BindingCount(r.Name)) },
			"spec.durable": func(r row) float64 { return metrics.OneIf(r.Spec.Durable) },
		},
		item:     func(r row) client.Exchange { return s.describeExchange(r.host, r.Name, r.Spec) },
		rowBytes: unsafe.Sizeof(router.Exchange{}),
	}
	return t.list(c, rows, q)
}

func (s *Service) describeExchange(v *hub.VirtualHost, name string, spec object.ExchangeSpec) client.Exchange {
	out := client.Exchange{
		VirtualHost: v.Name(), Name: name, Spec: spec, BuiltIn: router.IsPredeclared(name), Bindings: v.Router().BindingCount(name),
		Owner: s.hub.OwnerOf(object.Key{Kind: object.KindExchange, VirtualHost: v.Name(), Name: name}),
	}
	if name != "" { // no policy applies to the default exchange
		applied := v.Policies().Exchange(name, spec.Arguments)
		out.Policy, out.Definition = applied.Policy, v.Policies().Definition(applied)
		out.Alternate, _ = applied.Arguments[object.AlternateExchange].(string)
	}
	return out
}

// exchangeNamed returns the name by which the hub knows an exchange.
func exchangeNamed(name string) string {
	if name == client.DefaultExchange {
		return ""
	}
	return name
}

func noExchange(v *hub.VirtualHost, name string) error {
	return errcode.Errorf(errcode.NotFound, "no exchange '%s' in vhost '%s'", name, v.Name())
}

// Exchange returns an exchange. Here and in other requests, the default exchange is "" or client.DefaultExchange.
func (s *Service) Exchange(c *Caller, vhost, name string) (client.Exchange, error) {
	v, err := s.visibleHost(c, vhost)
	if err != nil {
		return client.Exchange{}, err
	}
	name = exchangeNamed(name)
	spec, ok := v.Router().Exchange(name)
	if !ok {
		return client.Exchange{}, noExchange(v, name)
	}
	return s.describeExchange(v, name, spec), nil
}

// DeclareExchange declares an exchange as an AMQP client does.
func (s *Service) DeclareExchange(ctx context.Context, c *Caller, vhost, name string, spec object.ExchangeSpec) (client.Declared, error) {
	v, access, err := s.connect(c, vhost)
	if err != nil {
		return client.Declared{}, err
	}
	if name = exchangeNamed(name); name == "" {
		return client.Declared{}, errcode.Errorf(errcode.Refused, "operation not permitted on the default exchange")
	}
	if err := checkDeclaration(s.hub.Limits(), name, spec.Arguments); err != nil {
		return client.Declared{}, err
	}
	_, existed := v.Router().Exchange(name)
	if err := v.Exchanges.Declare(ctx, access, hub.ExchangeDeclaration{Name: name, Spec: spec}); err != nil {
		return client.Declared{}, err
	}
	if !existed {
		c.actor.Change("exchange created", "vhost", v.Name(), "exchange", name, "spec", spec)
	}
	return client.Declared{Name: name, Created: !existed}, nil
}

// DeleteExchange deletes an exchange as an AMQP client does, but an exchange that does not exist is an error.
func (s *Service) DeleteExchange(ctx context.Context, c *Caller, vhost, name string, ifUnused bool) error {
	v, access, err := s.connect(c, vhost)
	if err != nil {
		return err
	}
	name = exchangeNamed(name)
	if err := access.Configure(auth.OnExchange, name); err != nil {
		return err
	}
	if _, err := v.Exchanges.Get(access, name); err != nil { // see DeleteQueue
		return err
	}
	if err := v.Exchanges.Delete(ctx, access, name, ifUnused); err != nil {
		return err
	}
	s.options.logAction(c, "exchange deleted", "vhost", v.Name(), "exchange", name)
	return nil
}
