package httpapi

import (
	_ "embed"
	"net/http"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/ambient"
)

//go:embed openapi.json
var openAPI []byte

func (s *Server) openAPI(w http.ResponseWriter, _ *http.Request) error {
	w.Header().Set("Content-Type", "application/json")
	w.Write(openAPI) //nolint:errcheck // the peer is gone
	return nil
}

// health reports whether the process can go on without a restart; ready reports whether it serves.
func (s *Server) health(w http.ResponseWriter, _ *http.Request) error {
	var problems []string
	if s.Dead != nil {
		problems = s.Dead()
	}
	return answerCheck(w, client.Health{Version: s.Version, Problems: problems})
}

func (s *Server) ready(w http.ResponseWriter, _ *http.Request) error {
	problems := s.Problems()
	if s.Draining() {
		problems = append(slices.Clip(problems), drainingProblem)
	}
	if s.Hub.Node().OthersHaveRoom() {
		problems = append(slices.Clip(problems), "the disk of this node is full, and the other members store messages without it: enlarge the disk")
	}
	return answerCheck(w, client.Health{Version: s.Version, Problems: problems, Stuck: len(problems) > 0 && s.Stuck != nil && s.Stuck()})
}

func answerCheck(w http.ResponseWriter, h client.Health) error {
	status := http.StatusOK
	if h.OK = len(h.Problems) == 0; !h.OK {
		status = http.StatusServiceUnavailable
	}
	return answer(w, status, h)
}

// Starting serves while the broker recovers: it is alive, and not ready.
func Starting(version string) http.Handler {
	return NotReady(version, "broker is starting: recovering its data")
}

// Removed is Waiting for a node that its cluster has removed. A client that follows the removal through this node learns of its end.
func Removed(version, why string) http.Handler {
	others := Waiting(version, why)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != membersPath {
			others.ServeHTTP(w, r)
			return
		}
		answer(w, http.StatusGone, client.Error{Message: why}) //nolint:errcheck // plain data
	})
}

// NotReady serves while the broker has no data to serve: it is alive, and refuses all other requests with a reason.
func NotReady(version, why string) http.Handler {
	return notReady(client.Health{OK: true, Version: version}, why)
}

// Waiting is NotReady for a node that has no data that it may use, and waits until a cluster adds it.
func Waiting(version, why string) http.Handler {
	return notReady(client.Health{OK: true, Version: version, Waiting: true}, why)
}

func notReady(health client.Health, why string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/healthz":
			answer(w, http.StatusOK, health) //nolint:errcheck // plain data
		case "/readyz":
			answerCheck(w, client.Health{Version: health.Version, Problems: []string{why}}) //nolint:errcheck // plain data
		default:
			answer(w, http.StatusServiceUnavailable, client.Error{Message: why}) //nolint:errcheck // plain data
		}
	})
}

// MetricsOnly returns a handler that serves the metrics and the health checks without a login, and nothing else.
func (s *Server) MetricsOnly() http.Handler {
	mux := http.NewServeMux()
	for _, path := range []string{"/healthz", "/readyz", "/metrics", "/metrics/queues", "/metrics/per-object", "/metrics/detailed"} {
		serve := s.routes[path][http.MethodGet].serve
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
			deadline(w, answerTimeout)
			isConfined := below(path, "/metrics") && s.Hub.Config().Auth.MetricsFrom == config.MetricsFromNetwork
			if isConfined && !ambient.SenderOf(r, nil).InOwnNetwork() {
				s.refuse(w, r, failf(http.StatusForbidden, "metrics without a login are for the broker's own networks: "+
					"log in at the admin API, or set auth.metricsFrom: always"))
				return
			}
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

// plainStatus is ready in the form that the health checks of EMQX read.
func (s *Server) plainStatus(w http.ResponseWriter, r *http.Request) error {
	code, state, node := http.StatusOK, "running", s.Hub.Node().NodeName()
	if len(s.Problems()) > 0 || s.Draining() {
		code, state = http.StatusServiceUnavailable, "not_running"
	}
	if r.URL.Query().Get("format") == "json" {
		return answer(w, code, map[string]string{"node_name": node, "rel_vsn": s.Version, "broker_status": "started", "app_status": state})
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(code)
	w.Write([]byte("Node " + node + " is started\nemqx is " + state)) //nolint:errcheck // the peer is gone
	return nil
}
