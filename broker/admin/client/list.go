package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// DefaultExchange is the name of the exchange "" where an empty name means any exchange.
const DefaultExchange = "amq.default"

// A Query selects, orders and pages a list. The zero Query is the whole list. A list ignores fields that are not for it.
type Query struct {
	// VirtualHost is empty for all that the user may see.
	VirtualHost string
	// Name is a part of the name in any case, or with Regex a regular expression (RE2).
	Name  string
	Regex bool
	// Sort is a field of the items as JSON names it, such as "ready" or "rates.publish".
	Sort    string
	Reverse bool
	// Page counts from 1. A PageSize of zero puts all items on the first page.
	Page, PageSize int

	// User selects connections, channels and sessions; Connection selects channels and consumers.
	User       string
	Connection uint64
	// Queue selects its consumers, or the bindings to it.
	Queue string
	// Source selects the bindings from an exchange, Exchange those to one. See DefaultExchange.
	Source, Exchange string
	// Sessions adds the queues, bindings or consumers of MQTT sessions.
	Sessions bool
	// History adds the recent samples to queues and virtual hosts.
	History bool
	// Kind selects objects.
	Kind object.Kind
	// Filter selects retained messages by a topic filter; empty is "#". Truncate bounds their payloads; zero does not.
	Filter   string
	Truncate int
}

// Values returns the query as parameters of a URL.
func (q Query) Values() url.Values {
	v := url.Values{}
	for name, value := range map[string]string{
		"vhost": q.VirtualHost, "name": q.Name, "sort": q.Sort, "user": q.User, "queue": q.Queue, "source": q.Source,
		"exchange": q.Exchange, "kind": string(q.Kind), "filter": q.Filter,
	} {
		if value != "" {
			v.Set(name, value)
		}
	}
	for name, on := range map[string]bool{"regex": q.Regex, "reverse": q.Reverse, "sessions": q.Sessions, "history": q.History} {
		if on {
			v.Set(name, "true")
		}
	}
	for name, n := range map[string]int{"page": q.Page, "pageSize": q.PageSize, "truncate": q.Truncate} {
		if n != 0 {
			v.Set(name, strconv.Itoa(n))
		}
	}
	if q.Connection != 0 {
		v.Set("connection", strconv.FormatUint(q.Connection, 10))
	}
	return v
}

// Paging is the place of a page in its list.
type Paging struct {
	Page      int `json:"page"`
	PageSize  int `json:"pageSize"` // zero when the page has the whole list
	PageCount int `json:"pageCount"`
	Filtered  int `json:"filtered"` // items that match the name
	Total     int `json:"total"`    // items before the name was applied
}

// A Page is the answer to a GET below /v1/list/. A page beyond the last one has no items.
type Page[T any] struct {
	Paging
	Items []T `json:"items"`
}

func list[T any](ctx context.Context, c *Client, name string, q Query) (Page[T], error) {
	return ask[Page[T]](ctx, c, http.MethodGet, "/v1/list/"+name, q.Values(), nil)
}

// ListVirtualHosts returns a page of the virtual hosts.
func (c *Client) ListVirtualHosts(ctx context.Context, q Query) (Page[VirtualHost], error) {
	return list[VirtualHost](ctx, c, "vhosts", q)
}

// ListQueues returns a page of the queues.
func (c *Client) ListQueues(ctx context.Context, q Query) (Page[Queue], error) {
	return list[Queue](ctx, c, "queues", q)
}

// ListExchanges returns a page of the exchanges.
func (c *Client) ListExchanges(ctx context.Context, q Query) (Page[Exchange], error) {
	return list[Exchange](ctx, c, "exchanges", q)
}

// ListBindings returns a page of the bindings.
func (c *Client) ListBindings(ctx context.Context, q Query) (Page[Binding], error) {
	return list[Binding](ctx, c, "bindings", q)
}

// ListConnections returns a page of the connections.
func (c *Client) ListConnections(ctx context.Context, q Query) (Page[Connection], error) {
	return list[Connection](ctx, c, "connections", q)
}

// ListChannels returns a page of the channels of AMQP 0-9-1 and the sessions of AMQP 1.0.
func (c *Client) ListChannels(ctx context.Context, q Query) (Page[Channel], error) {
	return list[Channel](ctx, c, "channels", q)
}

// ListConsumers returns a page of the consumers.
func (c *Client) ListConsumers(ctx context.Context, q Query) (Page[Consumer], error) {
	return list[Consumer](ctx, c, "consumers", q)
}

// ListSessions returns a page of the MQTT sessions.
func (c *Client) ListSessions(ctx context.Context, q Query) (Page[Session], error) {
	return list[Session](ctx, c, "sessions", q)
}

// ListRetained returns a page of the retained messages of one virtual host.
func (c *Client) ListRetained(ctx context.Context, q Query) (Page[Message], error) {
	return list[Message](ctx, c, "retained", q)
}

// ListObjects returns a page of the objects of the catalogue that the user may see.
func (c *Client) ListObjects(ctx context.Context, q Query) (Page[object.Object], error) {
	return list[object.Object](ctx, c, "objects", q)
}

// Each calls fn for the items of a list below /v1/list/, such as "queues", as they arrive, so that a long list is never
// in memory as a whole. It stops at the first error of fn, and returns it.
func Each[T any](ctx context.Context, c *Client, list string, q Query, fn func(T) error) error {
	return each(ctx, c, "/v1/list/"+list, q, fn)
}

// each is Each for the first array in the response of a path.
func each[T any](ctx context.Context, c *Client, path string, q Query, fn func(T) error) error {
	resp, err := c.send(ctx, http.MethodGet, path, q.Values(), nil, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	malformed := func(err error) error { return fmt.Errorf("GET %s: decode response: %w", path, err) }
	d := json.NewDecoder(resp.Body)
	for token := json.Token(nil); token != json.Delim('['); { // the items are the only array of a Page
		if token, err = d.Token(); err != nil {
			return malformed(err)
		}
	}
	for d.More() {
		var item T
		if err := d.Decode(&item); err != nil {
			return malformed(err)
		}
		if err := fn(item); err != nil {
			return err
		}
	}
	if _, err := d.Token(); err != nil { // a list that was cut off lacks its ]
		return malformed(err)
	}
	return nil
}
