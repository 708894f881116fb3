package httpapi

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/pprof"
	runtimepprof "runtime/pprof"
	"strconv"
	"time"
)

// profiles are the profiles of the process under /debug/pprof/, as "go tool pprof" and "go tool trace" ask for them.
var profiles = map[string]http.Handler{
	"profile":   http.HandlerFunc(pprof.Profile),
	"trace":     http.HandlerFunc(pprof.Trace),
	"heap":      pprof.Handler("heap"),
	"allocs":    pprof.Handler("allocs"),
	"goroutine": pprof.Handler("goroutine"),
}

// maxProfileSeconds is how long a profile may take: it costs a few per cent of the CPU.
const maxProfileSeconds = 300

func (s *Server) profileRoutes() (routes []route) {
	options := query{
		param[int]("seconds", "How long, from 1 to 300. The default is 30 for profile and 1 for trace; the others return the difference over that time."),
		param[int]("debug", "1 is text instead of the format of pprof."),
		param[int]("gc", "1 runs a garbage collection first."),
	}
	for name, h := range profiles {
		routes = append(routes, route{get, "/debug/pprof/" + name, administrator, options, streams[none]("application/octet-stream", profile(h)), "Go's profile " + name})
	}
	return routes
}

func profile(h http.Handler) serveFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		if text := r.URL.Query().Get("seconds"); text != "" {
			seconds, err := strconv.Atoi(text)
			if err != nil || seconds < 1 || seconds > maxProfileSeconds {
				return failf(http.StatusBadRequest, "seconds is %q; want a number from 1 to %d", text, maxProfileSeconds)
			}
			deadline(w, time.Duration(seconds)*time.Second+answerTimeout)
		}
		h.ServeHTTP(w, r)
		return nil
	}
}

// goroutines responds with the process's goroutines, grouped by their stacks: functions and lines alone.
func (s *Server) goroutines(w http.ResponseWriter, _ *http.Request) error {
	const bySite = 1
	var text bytes.Buffer
	if err := runtimepprof.Lookup("goroutine").WriteTo(&text, bySite); err != nil {
		return fmt.Errorf("write goroutine profile: %w", err)
	}
	deadline(w, answerTimeout)
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Write(text.Bytes()) //nolint:errcheck // the peer is gone: no one can get the error
	return nil
}
