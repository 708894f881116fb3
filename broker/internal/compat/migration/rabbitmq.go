package migration

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A rabbitMQ is a client of RabbitMQ's management API.
type rabbitMQ struct {
	access
	http *http.Client
}

// RabbitMQ returns the broker whose management API is at an address. It makes no request.
func RabbitMQ(a Address) (OldBroker, error) {
	c, err := a.check([]string{"http", "https"}, []string{"amqp", "amqps"})
	if err != nil {
		return nil, err
	}
	if c.user == "" {
		c.user, c.password = "guest", cmp.Or(c.password, "guest")
	}
	if c.password == "" {
		return nil, fmt.Errorf("the password of %q is missing: write it into the URL, --old-password-file or $TURNSTONE_OLD_PASSWORD", c.user)
	}
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse } // another server must not get the password
	return &rabbitMQ{c, &http.Client{Transport: &http.Transport{TLSClientConfig: c.tls}, CheckRedirect: stay, Timeout: requestTimeout}}, nil
}

func (r *rabbitMQ) Close() { r.http.CloseIdleConnections() }

// api returns the URL of the management API, with a slash at its end.
func (r *rabbitMQ) api() string {
	return strings.TrimSuffix(strings.TrimSuffix(r.url.String(), "/"), "/api") + "/api/"
}

// get decodes the answer for a path below /api/.
func (r *rabbitMQ) get(ctx context.Context, path string, into any) error {
	address := r.api() + path
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	request.SetBasicAuth(r.user, r.password)
	response, err := r.http.Do(request)
	if err != nil {
		return connectionError(err)
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
	case http.StatusUnauthorized, http.StatusForbidden:
		return fmt.Errorf("RabbitMQ refuses the user %q: check the password, and that the user has the tag administrator", r.user)
	default:
		return fmt.Errorf("GET %s: %s; the URL must lead to RabbitMQ's management API, usually on port 15672", address, response.Status)
	}
	if err := json.NewDecoder(response.Body).Decode(into); err != nil {
		return fmt.Errorf("GET %s: decode response: %w", address, err)
	}
	return nil
}

// A table is a JSON object of RabbitMQ, which writes an empty one as [] in some places.
type table map[string]any

func (t *table) UnmarshalJSON(text []byte) error {
	if !strings.HasPrefix(string(text), "{") {
		return nil
	}
	return json.Unmarshal(text, (*map[string]any)(t))
}

func (t table) text(key string) string {
	text, _ := t[key].(string)
	return text
}

// The items of the management API, with the fields that a migration reads.
type (
	rabbitOverview struct {
		Cluster   string `json:"cluster_name"`
		Listeners []struct {
			Protocol string
			Port     int
		}
		Stats table `json:"message_stats"`
	}
	rabbitQueue struct {
		VHost, Name, Type string
		Exclusive         bool
		AutoDelete        bool `json:"auto_delete"`
		Arguments         table
		Policy            table `json:"effective_policy_definition"`
		Ready             int   `json:"messages_ready"`
		Unacked           int   `json:"messages_unacknowledged"`
	}
	rabbitBinding struct {
		VHost, Source, Destination string
		DestinationType            string `json:"destination_type"`
	}
	rabbitConsumer struct {
		Queue     table
		Channel   table `json:"channel_details"`
		Exclusive bool
	}
	rabbitConnection struct {
		Name, User string
		Properties table `json:"client_properties"`
	}
	rabbitParameter struct{ VHost, Component, Name string }
)

// A rabbitSurvey is what RabbitMQ has at one time.
type rabbitSurvey struct {
	overview    rabbitOverview
	definitions json.RawMessage
	queues      []rabbitQueue
	bindings    []rabbitBinding
	consumers   []rabbitConsumer
}

const (
	pathQueues = "queues?columns=vhost,name,type,exclusive,auto_delete,arguments,effective_policy_definition,messages_ready,messages_unacknowledged"
	// pathDepths is answered also by a RabbitMQ that collects no statistics.
	pathDepths = "queues?disable_stats=true&enable_queue_totals=true&columns=vhost,name,type,exclusive,auto_delete,messages_ready,messages_unacknowledged"
)

// pathDefinitions asks a Turnstone in RabbitMQ's place for the passwords of its shovels too. RabbitMQ ignores the parameter.
const pathDefinitions = "definitions?secrets=true"

func (r *rabbitMQ) survey(ctx context.Context, present inventory) (*plan, error) {
	var s rabbitSurvey
	for _, request := range []struct {
		path string
		into any
	}{{"overview", &s.overview}, {pathDefinitions, &s.definitions}, {pathQueues, &s.queues}, {"bindings", &s.bindings}} {
		if err := r.get(ctx, request.path, request.into); err != nil {
			return nil, err
		}
	}
	if err := r.get(ctx, "consumers", &s.consumers); err != nil {
		return nil, fmt.Errorf("%w; a migration needs RabbitMQ's statistics, so management_agent.disable_metrics_collector must be false", err)
	}
	address := cmp.Or(r.linkURL, present.state.LinkURL, s.overview.listener(r.url))
	if address == "" {
		return nil, errors.New("RabbitMQ has no AMQP listener that matches the scheme of the URL: name one with --link-url")
	}
	return planRabbitMQ(s, r.end(address, present), r.end(r.api(), present), present)
}

// listener returns the URL for AMQP at the host of the management API. It has TLS if the API has, or if there is no other.
func (o rabbitOverview) listener(api *url.URL) (address string) {
	for _, l := range o.Listeners {
		host := net.JoinHostPort(api.Hostname(), strconv.Itoa(l.Port))
		switch {
		case l.Protocol == "amqp" && api.Scheme == "http":
			return "amqp://" + host
		case l.Protocol == "amqp/ssl":
			address = "amqps://" + host
		}
	}
	return address
}

func (r *rabbitMQ) observe(ctx context.Context, _ []client.Link) (a activity, err error) {
	var overview rabbitOverview
	var tracked, connections []rabbitConnection
	var parameters []rabbitParameter
	var queues []rabbitQueue
	if err := r.get(ctx, "overview", &overview); err != nil {
		return a, err
	}
	err = cmp.Or(r.get(ctx, "connections?disable_stats=true&columns=name,user", &tracked), r.get(ctx, "connections?columns=name,user,client_properties", &connections),
		r.get(ctx, "parameters?columns=vhost,component,name", &parameters), r.get(ctx, pathDepths, &queues))
	return rabbitActivity(overview, append(connections, tracked...), parameters, queues), err
}

// rabbitActivity counts shovels and upstreams as clients: they may bring messages at any time. The first entry of a connection counts.
// RabbitMQ tracks a connection at once, and has its properties only some seconds later; until then, even a link's is a client.
func rabbitActivity(overview rabbitOverview, connections []rabbitConnection, parameters []rabbitParameter, queues []rabbitQueue) activity {
	published, _ := overview.Stats["publish"].(float64)
	a := activity{published: uint64(published), messages: make(map[object.Key]depth, len(queues))}
	seen := make(map[string]bool)
	for _, c := range connections {
		if seen[c.Name] {
			continue
		}
		if seen[c.Name] = true; c.Properties.text("product") != "Turnstone" || !isOfLink(c.Properties.text("connection_name")) {
			peer, _, _ := strings.Cut(c.Name, " -> ")
			a.clients = append(a.clients, c.User+" at "+peer)
		}
		if c.Properties == nil {
			a.undescribed++
		}
	}
	for _, p := range parameters {
		if p.Component == definitions.Shovel || p.Component == definitions.Upstream {
			a.clients = append(a.clients, fmt.Sprintf("%s %q in vhost %q", p.Component, p.Name, p.VHost))
		}
	}
	slices.Sort(a.clients)
	a.count = len(a.clients)
	for _, q := range queues {
		a.messages[queueKey(q.VHost, q.Name)] = depth{q.Ready, q.Unacked}
	}
	return a
}

// isOfLink reports whether a connection's name belongs to a migration's link.
func isOfLink(name string) bool { return strings.HasPrefix(name, "Link "+linkPrefix) }

func (r *rabbitMQ) stranded(ctx context.Context, _ *client.Client, links []client.Link) (notes []note, err error) {
	linked := make(map[object.Key]bool)
	for _, l := range links {
		linked[queueKey(l.VirtualHost, l.Spec.Source.Queue)] = true
	}
	var queues []rabbitQueue
	err = r.get(ctx, pathDepths, &queues)
	for _, q := range queues {
		switch key, n := queueKey(q.VHost, q.Name), q.Ready+q.Unacked; {
		case q.Type == "stream": // RabbitMQ may report no messages for a stream that has some
			notes = append(notes, note{key.String(), "it is a stream, which no link moves: delete it at RabbitMQ when its messages are no longer needed"})
		case n > 0 && !linked[key]:
			notes = append(notes, note{fmt.Sprintf("%s has %s", key, amount(n, "message")), "no link moves them: consume them at RabbitMQ, or delete the queue there"})
		}
	}
	return notes, err
}
