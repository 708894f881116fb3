// Package rabbitapi serves RabbitMQ's management HTTP API below /api, so that tools made for RabbitMQ work unchanged.
// docs/reference/rabbitmq-api.md lists its paths and the differences.
//
// It translates requests into calls of package management, which decides what a user may see and do. Package httpapi
// authenticates the user, refuses other origins, and serves /api/definitions. A figure that the broker does not have is
// omitted, or zero where a client requires the field.
package rabbitapi

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/pathmux"
)

// rabbitVersion is the version by which clients choose their requests. Quorum queues have the default delivery limit of
// RabbitMQ 4, and NServiceBus lifts it only from that version on.
const rabbitVersion = "4.2.0"

// Options configure New. All are needed.
type Options struct {
	Management *management.Service
	// Version is the broker's own, and Node is its name in RabbitMQ's form.
	Version, Node string
	// Members returns the names of the nodes of the cluster, and of the nodes that respond; none for a single node.
	Members func() (all, online []string)
	// FullNodes returns the names of the members whose disk is full.
	FullNodes func() []string
	// Draining reports whether the broker refuses clients.
	Draining func() bool
	// ConsumerTimeoutMillis returns the consumer timeout of queues that have none of their own.
	ConsumerTimeoutMillis func() int64
	// CertificateExpiries returns when the certificates of the listeners expire.
	CertificateExpiries func() []time.Time
}

// An API implements httpapi.API. It is safe for concurrent use.
type API struct {
	options   Options
	service   *management.Service
	catalogue *catalogue
	routes    *pathmux.Mux[handler]
}

// New returns the API of a broker.
func New(o Options) *API {
	a := &API{options: o, service: o.Management, catalogue: &catalogue{service: o.Management}}
	a.routes = newMux(a.table())
	return a
}

// Serve implements httpapi.API.
func (a *API) Serve(w http.ResponseWriter, r *http.Request, c *management.Caller) error {
	err := a.dispatch(&request{Request: r, w: w, caller: c, query: r.URL.Query()})
	if err == nil || statusOf(err) == http.StatusInternalServerError {
		return err
	}
	writeError(w, statusOf(err), httpapi.AuditError(r, c, err))
	return nil
}

// IsLocal implements httpapi.API.
func (a *API) IsLocal(path string) bool {
	first, _, _ := strings.Cut(strings.TrimPrefix(path, "/api/"), "/")
	return slices.Contains([]string{"overview", "cluster-name", "nodes", "whoami", "auth", "aliveness-test", "healthchecks", "health", "connections", "channels"}, first)
}

// VirtualHostOf implements httpapi.API.
func (a *API) VirtualHostOf(r *http.Request) string {
	for _, method := range methods { // a wrong method is refused after the login
		if serve, values := a.find(method, r.URL); serve != nil {
			return values["vhost"]
		}
	}
	return ""
}

// Refuse implements httpapi.API.
func (a *API) Refuse(w http.ResponseWriter, _ *http.Request, code int, err error) {
	switch code {
	case http.StatusUnauthorized:
		err = &failure{code: code, kind: "not_authorized", reason: "Not_Authorized", detail: err.Error()} // only here with a z
	case http.StatusNotFound: // the virtual host of an export
		code, err = http.StatusBadRequest, refusal(hostNotFound, "%v", err)
	}
	writeError(w, asRabbitMQ(code), err)
}

// maxFailuresInReason is how many items the reason of an incomplete import names. The report beside it has all.
const maxFailuresInReason = 5

// Imported implements httpapi.API. Scripts see only the status, so an import that lacks anything fails, although the rest is in force.
func (a *API) Imported(w http.ResponseWriter, report client.ImportReport) {
	failures := report.Failures()
	if len(failures) == 0 {
		writeJSON(w, http.StatusOK, report) //nolint:errcheck // plain data
		return
	}
	var named []string
	for _, f := range failures[:min(len(failures), maxFailuresInReason)] {
		named = append(named, f.What+": "+f.Why)
	}
	reason := fmt.Sprintf("%d of the definitions were not imported, the others were: %s", len(failures), strings.Join(named, "; "))
	writeJSON(w, http.StatusBadRequest, struct { //nolint:errcheck // plain data
		Error  string `json:"error"`
		Reason string `json:"reason"`
		client.ImportReport
	}{"bad_request", reason, report})
}
