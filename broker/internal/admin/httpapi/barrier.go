package httpapi

import "net/http"

// A member of a cluster answers from its own copy of the catalogue. The answers are linearizable because the member has a lease
// before it looks, and because it responds only when all holders of leases have what it saw. So the operator never acts on an old
// copy. Routes about the node itself need no quorum.

// localPaths are the routes, and the folders of routes, that concern the node itself. They work without a quorum.
var localPaths = []string{
	"/healthz", "/readyz", "/metrics", "/debug", "/v1/openapi.json", loginPath, providerPath, codePath, "/v1/login-sources", membersPath,
	"/v1/status", "/v1/history", "/v1/overview", "/v1/config", "/v1/safe-to-stop", "/v1/drain", "/v1/goroutines", "/v1/backup",
	"/v1/connection", "/v1/connections", "/v1/list/connections", "/v1/list/channels", "/v1/subscribe",
}

// A barrierWriter holds a response back until the node's revision is visible on all members. If it does not become so, the client
// gets the reason instead.
type barrierWriter struct {
	http.ResponseWriter
	server  *Server
	request *http.Request
	begun   bool
	err     error // of the barrier
}

func (b *barrierWriter) WriteHeader(code int) {
	if b.begun {
		return
	}
	b.begun = true
	if b.reportsLook(code) {
		b.err = b.server.Hub.Node().AwaitVisible(b.request.Context())
	}
	if b.err != nil {
		b.server.refuse(b.ResponseWriter, b.request, b.err)
		return
	}
	b.ResponseWriter.WriteHeader(code)
}

// reportsLook reports whether a response is the result of a mere look. A change has passed the barrier itself, and the result of
// another action, such as the messages of a get, must not be lost.
func (b *barrierWriter) reportsLook(code int) bool {
	return code < http.StatusInternalServerError && (reads(b.request) || code >= http.StatusBadRequest)
}

func (b *barrierWriter) Write(p []byte) (int, error) {
	if b.WriteHeader(http.StatusOK); b.err != nil {
		return 0, b.err
	}
	return b.ResponseWriter.Write(p)
}

// Unwrap serves http.ResponseController.
func (b *barrierWriter) Unwrap() http.ResponseWriter { return b.ResponseWriter }
