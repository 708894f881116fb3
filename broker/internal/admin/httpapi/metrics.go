package httpapi

import (
	"net/http"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
)

// MetricsOnly returns a handler that serves the metrics and the health checks without a login, and nothing else.
func (s *Server) MetricsOnly() http.Handler {
	mux := http.NewServeMux()
	for _, path := range []string{"/healthz", "/readyz", "/metrics", "/metrics/queues", "/metrics/per-object", "/metrics/detailed"} {
		serve := s.routes[path][http.MethodGet].serve
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
			deadline(w, answerTimeout)
			if readsList(r) {
				_, end, err := s.begin(w, r, management.Observer())
				if err != nil {
					s.refuse(w, r, err)
					return
				}
				defer end()
			}
			serve(w, r) //nolint:errcheck // these routes write their own answers and return no error
		})
	}
	return mux
}
