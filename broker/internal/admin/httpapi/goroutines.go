package httpapi

import (
	"bytes"
	"fmt"
	"net/http"
	"runtime/pprof"
)

// goroutines responds with the process's goroutines, grouped by their stacks: functions and lines alone.
func (s *Server) goroutines(w http.ResponseWriter, _ *http.Request) error {
	const bySite = 1
	var text bytes.Buffer
	if err := pprof.Lookup("goroutine").WriteTo(&text, bySite); err != nil {
		return fmt.Errorf("write goroutine profile: %w", err)
	}
	deadline(w, answerTimeout)
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Write(text.Bytes()) //nolint:errcheck // the peer is gone: no one can get the error
	return nil
}
