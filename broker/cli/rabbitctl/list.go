package rabbitctl

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/console"
)

var listCommands = map[string]command{
	"list_queues":      {usage: "[-p VHOST] [COLUMN...]", max: many, run: listQueues},
	"list_vhosts":      {usage: "[COLUMN...]", max: many, run: listVirtualHosts},
	"list_users":       {run: listUsers},
	"list_permissions": {usage: "[-p VHOST]", run: listPermissions},
}

// columns return the cells of an item, by their names.
type columns[T any] map[string]func(T) any

// choose returns the columns that arguments name, or else the defaults.
func (all columns[T]) choose(args []string, defaults ...string) ([]string, error) {
	names := strings.Fields(strings.ReplaceAll(strings.Join(args, " "), ",", " "))
	for _, name := range names {
		if all[name] == nil {
			return nil, failf(exitUsage, "Info key(s) %s are not supported. There are: %s", name, strings.Join(slices.Sorted(maps.Keys(all)), ", "))
		}
	}
	if len(names) == 0 {
		return defaults, nil
	}
	return names, nil
}

// print writes items as a table with tabs, or as JSON. An empty table has no header.
func (all columns[T]) print(c *call, names []string, items []T) error {
	if c.formatter == "json" {
		rows := make([]map[string]any, len(items))
		for n, item := range items {
			rows[n] = make(map[string]any)
			for _, name := range names {
				rows[n][name] = all[name](item)
			}
		}
		return c.printJSON(rows)
	}
	var text strings.Builder
	if len(items) > 0 && !c.silent && !c.noHeaders {
		text.WriteString(strings.Join(names, "\t") + "\n")
	}
	for _, item := range items {
		cells := make([]string, len(names))
		for n, name := range names {
			cells[n] = cell(all[name](item))
		}
		text.WriteString(strings.Join(cells, "\t") + "\n")
	}
	_, err := fmt.Fprint(c.Out, text.String())
	return err
}

func (c *call) printJSON(value any) error { return json.NewEncoder(c.Out).Encode(value) }

// pairs are arguments as RabbitMQ prints them.
type pairs object.Arguments

// MarshalJSON returns a list of names, types and values.
func (p pairs) MarshalJSON() ([]byte, error) {
	triples := [][]any{}
	for _, key := range slices.Sorted(maps.Keys(p)) {
		text, err := json.Marshal(p[key])
		if err != nil {
			return nil, err
		}
		kind := map[byte]string{'"': "longstr", 't': "bool", 'f': "bool", '[': "array", '{': "table", 'n': "void"}[text[0]]
		triples = append(triples, []any{key, cmp.Or(kind, "long"), p[key]})
	}
	return json.Marshal(triples)
}

// cell returns the text of a value. Control characters are escaped, since clients choose the names.
func cell(value any) string {
	var parts []string
	switch v := value.(type) {
	case []string:
		return "[" + strings.Join(v, ", ") + "]"
	case pairs:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			text, _ := json.Marshal(v[key]) // it came as JSON
			parts = append(parts, fmt.Sprintf("{%q,%s}", key, text))
		}
		return "[" + strings.Join(parts, ",") + "]"
	}
	return console.Visible(fmt.Sprint(value))
}

var queueColumns = columns[client.Queue]{
	"name":                         func(q client.Queue) any { return q.Name },
	"durable":                      func(q client.Queue) any { return q.Spec.Durable },
	"auto_delete":                  func(q client.Queue) any { return q.Spec.AutoDelete },
	"exclusive":                    func(q client.Queue) any { return q.Exclusive },
	"arguments":                    func(q client.Queue) any { return pairs(q.Spec.Arguments) },
	"policy":                       func(q client.Queue) any { return q.Policy },
	"operator_policy":              func(q client.Queue) any { return q.OperatorPolicy },
	"type":                         func(q client.Queue) any { return q.Type },
	"state":                        func(client.Queue) any { return "running" },
	"messages":                     func(q client.Queue) any { return q.Messages },
	"messages_ready":               func(q client.Queue) any { return q.Ready },
	"messages_unacknowledged":      func(q client.Queue) any { return q.Unacked },
	"message_bytes":                func(q client.Queue) any { return q.Bytes },
	"message_bytes_ready":          func(q client.Queue) any { return q.Bytes - q.UnackedBytes },
	"message_bytes_unacknowledged": func(q client.Queue) any { return q.UnackedBytes },
	"consumers":                    func(q client.Queue) any { return q.Consumers },
}

func listQueues(ctx context.Context, c *call, args []string) error {
	names, err := queueColumns.choose(args, "name", "messages")
	if err != nil {
		return err
	}
	c.announce("Timeout: %d.0 seconds ...\nListing queues for vhost %s ...", c.timeoutSeconds, c.vhost)
	if found, err := c.hasHost(ctx, c.vhost); err != nil {
		return err
	} else if !found { // which is no error in RabbitMQ
		fmt.Fprintf(c.Err, "Warning: virtual host '%s' does not exist\n", c.vhost)
		return queueColumns.print(c, names, nil)
	}
	page, err := c.api.ListQueues(ctx, client.Query{VirtualHost: c.vhost, Sessions: true})
	if err != nil {
		return err
	}
	return queueColumns.print(c, names, page.Items)
}

// An entry is an object of the catalogue, with its spec.
type entry[S any] struct {
	Name string `json:"name"`
	Spec S      `json:"spec"`
}

func entries[S any](ctx context.Context, c *call, q client.Query) (all []entry[S], err error) {
	err = client.Each(ctx, c.api, "objects", q, func(e entry[S]) error {
		all = append(all, e)
		return nil
	})
	return all, err
}

var hostColumns = columns[client.VirtualHost]{
	"name":               func(v client.VirtualHost) any { return v.Name },
	"description":        func(v client.VirtualHost) any { return v.Spec.Description },
	"default_queue_type": func(v client.VirtualHost) any { return cmp.Or(v.Spec.DefaultQueueType, object.QueueClassic) },
}

func listVirtualHosts(ctx context.Context, c *call, args []string) error {
	names, err := hostColumns.choose(args, "name")
	if err != nil {
		return err
	}
	c.announce("Listing vhosts ...")
	page, err := c.api.ListVirtualHosts(ctx, client.Query{})
	if err != nil {
		return err
	}
	return hostColumns.print(c, names, page.Items)
}

func listUsers(ctx context.Context, c *call, _ []string) error {
	type user = entry[object.UserSpec]
	c.announce("Listing users ...")
	all, err := entries[object.UserSpec](ctx, c, client.Query{Kind: object.KindUser})
	if err != nil {
		return err
	}
	return columns[user]{
		"user": func(u user) any { return u.Name }, "tags": func(u user) any { return append([]string{}, u.Spec.Tags...) },
	}.print(c, []string{"user", "tags"}, all)
}

func listPermissions(ctx context.Context, c *call, _ []string) error {
	type permission = entry[object.PermissionSpec]
	c.announce("Listing permissions for vhost %q ...", c.vhost)
	if err := c.requireHost(ctx, c.vhost, exitUnavailable); err != nil {
		return err
	}
	all, err := entries[object.PermissionSpec](ctx, c, client.Query{Kind: object.KindPermission, VirtualHost: c.vhost})
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(p permission) bool { return p.Spec.NoAccess })
	return columns[permission]{
		"user": func(p permission) any { return p.Name }, "configure": func(p permission) any { return p.Spec.Configure },
		"write": func(p permission) any { return p.Spec.Write }, "read": func(p permission) any { return p.Spec.Read },
	}.print(c, []string{"user", "configure", "write", "read"}, all)
}
