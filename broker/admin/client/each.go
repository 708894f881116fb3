package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
)

// Each calls fn for the items of a list below /v1/list/, such as "queues", as they arrive, so that a long list is never
// in memory as a whole. It stops at the first error of fn, and returns it.
func Each[T any](ctx context.Context, c *Client, list string, q Query, fn func(T) error) error {
	return each(ctx, c, "/v1/list/"+list, q, fn)
}

// each is Each for the first array in the response of a path.
func each[T any](ctx context.Context, c *Client, path string, q Query, fn func(T) error) error {
	resp, err := c.send(ctx, http.MethodGet, path, q.Values(), nil)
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
