package webhook

import (
	"context"
	"errors"
	"fmt"
	"net/http"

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

// Exists reports whether the only URL of an end answers GET with 200. Any answer but that and 404 is an error.
func Exists(ctx context.Context, o end.Options) (bool, error) {
	s := newService(o, nil)
	defer s.Close()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, o.End.URLs[0], nil)
	if err != nil {
		return false, errors.New("cannot make a request: its URL is invalid")
	}
	if o.End.Username != "" {
		request.SetBasicAuth(o.End.Username, o.End.Password)
	}
	response, err := s.transport.RoundTrip(request)
	if err != nil {
		return false, fmt.Errorf("request to %s: %w", o.End.Location(), s.withoutEcho(ctx, err))
	}
	response.Body.Close()
	if status := response.StatusCode; status != http.StatusOK && status != http.StatusNotFound {
		return false, fmt.Errorf("%s has answered %d %s", o.End.Location(), status, http.StatusText(status))
	}
	return response.StatusCode == http.StatusOK, nil
}
