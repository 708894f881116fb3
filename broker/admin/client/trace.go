package client

import (
	"context"
	"net/http"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// A TracePage is some records of a trace, from all nodes, in the order of their times.
type TracePage struct {
	Records []object.TraceRecord `json:"records"`
	// Next asks for the records that follow, also those that are not made yet. More means that there are some already.
	Next string `json:"next"`
	More bool   `json:"more"` // further records are there already
	// Lost counts the records before and among these that newer ones have overwritten.
	Lost uint64 `json:"lost"`
}

// Trace returns records of a trace. After is empty for the first ones, or the Next of a page.
func (c *Client) Trace(ctx context.Context, vhost, name, after string) (TracePage, error) {
	return ask[TracePage](ctx, c, http.MethodGet, "/v1/trace", valuesOf("vhost", vhost, "name", name, "after", after), nil)
}
