package httpapi

import (
	"net/http"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A member that restarts has the users that it had when it stopped. It judges no login until it has caught up with its cluster. Without
// a majority it cannot catch up, so its stored users may then find out why, and force a new cluster.

// repairRoutes are the routes of the diagnosis and the repair. They show no object and no message.
var repairRoutes = []string{
	"GET " + membersPath, "POST " + membersPath + "/force", "GET /v1/safe-to-stop", "GET /v1/config", "GET /v1/goroutines", "GET /metrics",
}

const (
	// majorityTimeout is how long after its start a member takes the silence of its peers for their absence. They redial more often.
	majorityTimeout = 2 * time.Second
	// catchUpTimeout is how long a request waits while a majority responds.
	catchUpTimeout  = 10 * time.Second
	catchUpInterval = 50 * time.Millisecond
)

var errNotCaughtUp = errcode.Errorf(errcode.Unavailable,
	"this member has not caught up with its cluster since its start, and cannot judge logins: use another member, or start a majority of them")

// judgesLogin reports whether a route looks at the users.
func (rt route) judgesLogin() bool {
	return rt.need != nothing || rt.method == http.MethodPost && (rt.path == loginPath || rt.path == codePath)
}

// awaitUsers returns when the node's users are recent enough for the login of a request.
func (s *Server) awaitUsers(r *http.Request, rt route, local bool) error {
	if !local {
		return s.Hub.Node().AwaitLease(r.Context())
	}
	if s.CaughtUp == nil || !rt.judgesLogin() || hasLocalPeer(r.Context()) {
		return nil
	}
	for began := time.Now(); !s.CaughtUp(); {
		members := s.Hub.Node().Members()
		lacksMajority := time.Since(s.started) >= majorityTimeout && !members.MajorityResponds()
		if lacksMajority && slices.Contains(repairRoutes, rt.method+" "+rt.path) {
			return nil
		}
		if lacksMajority || time.Since(began) >= catchUpTimeout || !syncs.Sleep(catchUpInterval, r.Context().Done()) {
			return errNotCaughtUp
		}
	}
	return nil
}
