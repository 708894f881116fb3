package rabbitapi

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
)

// Tools compare the fields "error" and "reason" of some failures with RabbitMQ's texts. Those failures explain themselves in "detail".

// A failure is an error with a status of its own.
type failure struct {
	code   int
	kind   string // the field "error"; empty for the usual one of the status
	reason string
	detail string
}

func (f *failure) Error() string { return f.reason }

var errNotFound = &failure{code: http.StatusNotFound, reason: "Not Found"}

// lacksTag has the reason for a user without each tag. Ansible takes the first one as a sign that the password is right.
var lacksTag = map[management.Tag]string{
	management.Management: "Not management user", management.Policymaker: "Not policymaker user",
	management.Monitoring: "Not monitor user", management.Administrator: "Not administrator user",
}

func badRequest(format string, args ...any) error {
	return &failure{code: http.StatusBadRequest, reason: fmt.Sprintf(format, args...)}
}

// refusal returns a bad request with one of RabbitMQ's reasons.
func refusal(reason, format string, args ...any) error {
	return &failure{code: http.StatusBadRequest, reason: reason, detail: fmt.Sprintf(format, args...)}
}

const hostNotFound = "vhost_not_found"

// explainMissing returns the error of a PUT or POST that names something that does not exist. Reason is RabbitMQ's word for it, unless
// that is the virtual host; without one it is the text of the error.
func (a *API) explainMissing(r *request, err error, reason string) error {
	if err == nil || statusOf(err) != http.StatusNotFound || r.path["vhost"] == "" {
		return err
	}
	if f, ok := errors.AsType[*failure](err); ok && f.kind != "" {
		return err
	}
	if _, missing := a.service.Object(r.caller, hostKey(r.path["vhost"])); missing != nil {
		reason = hostNotFound
	}
	f := &failure{code: http.StatusNotFound, kind: "not_found", reason: cmp.Or(reason, err.Error())}
	if reason != "" {
		f.detail = err.Error()
	}
	return f
}

func statusOf(err error) int {
	if f, ok := errors.AsType[*failure](err); ok {
		return f.code
	}
	return asRabbitMQ(httpapi.StatusOf(err))
}

// asRabbitMQ returns RabbitMQ's status for one of /v1.
func asRabbitMQ(code int) int {
	switch code {
	case http.StatusForbidden:
		return http.StatusUnauthorized
	case http.StatusConflict:
		return http.StatusBadRequest
	}
	return code
}

// describe returns an error with a status as a failure that has a kind.
func describe(code int, err error) failure {
	f := failure{reason: err.Error()}
	if own, ok := errors.AsType[*failure](err); ok {
		f = *own
	}
	if lack, ok := errors.AsType[*management.TagError](err); ok {
		f.reason, f.detail = lacksTag[lack.Needed], lack.Error()
	}
	switch {
	case f.kind != "":
	case code == http.StatusUnauthorized:
		f.kind = "not_authorised"
	case code == http.StatusNotFound:
		if f.kind = "Object Not Found"; f.reason != errNotFound.reason {
			f.reason, f.detail = errNotFound.reason, cmp.Or(f.detail, f.reason)
		}
	default:
		f.kind = strings.ReplaceAll(strings.ToLower(http.StatusText(code)), " ", "_")
	}
	return f
}

func writeError(w http.ResponseWriter, code int, err error) {
	f := describe(code, err)
	out := fields{"error": f.kind, "reason": f.reason}
	if f.detail != "" {
		out["detail"] = f.detail
	}
	writeJSON(w, code, out) //nolint:errcheck // plain data
}
