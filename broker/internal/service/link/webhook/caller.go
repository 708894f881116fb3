package webhook

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/model/template"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
)

// A Caller sends the requests of a rule's action, which has one URL and fills its templates itself. It is safe for concurrent use.
type Caller struct{ service *service }

// NewCaller returns a caller that keeps some connections open.
func NewCaller(o end.Options, settings *template.Webhook, connections int) *Caller {
	s := newService(o, settings)
	s.transport.MaxIdleConns, s.transport.MaxIdleConnsPerHost = connections, connections
	return &Caller{s}
}

// Post sends a request once. Its lines are the URL and the values of the headers. All attempts at a request have the same id.
func (c *Caller) Post(ctx context.Context, id string, lines []string, body []byte) error {
	if refusal := c.service.post(ctx, lines[0], c.service.header(&request{lines: lines, body: body}, id), body); refusal != nil {
		return refusal
	}
	return nil
}

// Close closes the idle connections.
func (c *Caller) Close() { c.service.Close() }
