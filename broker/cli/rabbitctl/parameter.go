package rabbitctl

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

// These commands call the paths below /api, which translate between parameters and links.

var parameterCommands = map[string]command{
	"set_parameter":     {usage: "[-p VHOST] COMPONENT NAME VALUE", min: 3, max: 3, run: setParameter},
	"clear_parameter":   {usage: "[-p VHOST] COMPONENT NAME", min: 2, max: 2, run: clearParameter},
	"list_parameters":   {usage: "[-p VHOST]", run: listParameters},
	"shovel_status":     {run: shovelStatus},
	"federation_status": {run: federationStatus},
}

// request sends a request to a path below /api, prints its warnings, and decodes the response unless into is nil.
func (c *call) request(ctx context.Context, method, path string, body []byte, into any) error {
	request, err := http.NewRequestWithContext(ctx, method, socketURL+"/api/"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := c.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	for _, w := range response.Header.Values("Warning") {
		if text, err := strconv.Unquote(strings.TrimPrefix(w, "299 - ")); err == nil {
			fmt.Fprintf(c.Err, "Warning: %s\n", cell(text))
		}
	}
	if response.StatusCode >= http.StatusBadRequest {
		var refusal struct{ Reason, Detail string }
		json.NewDecoder(response.Body).Decode(&refusal) //nolint:errcheck // the status remains
		return &client.Error{Status: response.StatusCode, Message: cmp.Or(refusal.Detail, refusal.Reason, response.Status)}
	}
	if into == nil {
		return nil
	}
	d := json.NewDecoder(response.Body)
	d.UseNumber()
	return d.Decode(into)
}

func (c *call) parameterPath(component, name string) string {
	return "parameters/" + url.PathEscape(component) + "/" + url.PathEscape(c.vhost) + "/" + url.PathEscape(name)
}

// setParameter does not print the value, which may have passwords.
func setParameter(ctx context.Context, c *call, args []string) error {
	c.announce("Setting runtime parameter %q for component %q in vhost %q ...", args[1], args[0], c.vhost)
	if !json.Valid([]byte(args[2])) {
		return failf(exitData, `the value is not JSON, such as {"uri": "amqp://HOST"}`)
	}
	return c.request(ctx, http.MethodPut, c.parameterPath(args[0], args[1]), []byte(`{"value":`+args[2]+"}"), nil)
}

func clearParameter(ctx context.Context, c *call, args []string) error {
	c.announce("Clearing runtime parameter %q for component %q on vhost %q ...", args[1], args[0], c.vhost)
	return c.request(ctx, http.MethodDelete, c.parameterPath(args[0], args[1]), nil, nil)
}

// An item is an element of a list below /api.
type item map[string]any

// printItems prints some fields of a list's items. A virtual host selects its items, and an empty name selects all.
func (c *call) printItems(ctx context.Context, path, vhost string, names ...string) error {
	var items []item
	if err := c.request(ctx, http.MethodGet, path, nil, &items); err != nil {
		return err
	}
	items = slices.DeleteFunc(items, func(i item) bool { return vhost != "" && i["vhost"] != vhost })
	table := make(columns[item])
	for _, name := range names {
		table[name] = func(i item) any {
			switch value := i[name].(type) {
			case nil:
				return ""
			case map[string]any, []any:
				text, _ := json.Marshal(value) // it came as JSON
				return string(text)
			}
			return i[name]
		}
	}
	return table.print(c, names, items)
}

func listParameters(ctx context.Context, c *call, _ []string) error {
	c.announce("Listing runtime parameters for vhost %q ...", c.vhost)
	if err := c.requireHost(ctx, c.vhost, exitUnavailable); err != nil {
		return err
	}
	return c.printItems(ctx, "parameters", c.vhost, "component", "name", "value")
}

func shovelStatus(ctx context.Context, c *call, _ []string) error {
	c.announce("Shovels of the cluster of node %s", c.node)
	return c.printItems(ctx, "shovels", "", "vhost", "name", "type", "state", "src_uri", "dest_uri", "forwarded", "reason")
}

func federationStatus(ctx context.Context, c *call, _ []string) error {
	c.announce("Listing federation links of the cluster of node %s ...", c.node)
	return c.printItems(ctx, "federation-links", "", "vhost", "upstream", "type", "exchange", "queue", "status", "uri", "error")
}
