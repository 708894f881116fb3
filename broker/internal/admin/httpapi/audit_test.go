package httpapi

import (
	"bytes"
	"errors"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

func TestOnlyPossibleChangesAreUnconfirmed(t *testing.T) {
	outage := errors.New("no quorum")
	for _, c := range []struct {
		request  string
		cause    error
		recorded bool
	}{
		{"DELETE /v1/queue", outage, true},
		{"POST /v1/apply?dryRun=false", outage, true},
		{"DELETE /api/queues/v/q?dryRun=true", outage, true}, // which has no dry run
		{"POST /api/bindings/v/e/x/q/publish", outage, true},
		{"DELETE /v1/queue", auth.ErrBusy, false},
		{"PUT /v1/queue", budget.ErrExhausted, false},
		{"GET /v1/queue", outage, false},
		{"POST /v1/authorize", outage, false},
		{"POST /v1/route", outage, false},
		{"POST /v1/policy/preview", outage, false},
		{"POST /v1/apply?dryRun=true", outage, false},
		{"POST /v1/publish", outage, false},
		{"POST /api/exchanges/v/x/publish", outage, false},
		{"POST " + loginPath, outage, false},
	} {
		var out bytes.Buffer
		log, err := audit.Open(audit.Options{
			Config: config.Audit{Stdout: true, Categories: []string{config.AuditChanges}}, Stdout: &out, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		method, target, _ := strings.Cut(c.request, " ")
		caller := new(management.Caller).From(auth.Credentials{}, audit.Actor{Log: log})
		err = AuditError(httptest.NewRequest(method, target, nil), caller, errcode.Wrap(errcode.Unavailable, "try again", c.cause))
		log.Close()
		if recorded := strings.Contains(out.String(), "request unconfirmed"); recorded != c.recorded || !errors.Is(err, c.cause) {
			t.Errorf("%s after %q: recorded is %v; error %v", c.request, c.cause, recorded, err)
		}
	}
}
