package hub

import (
	"errors"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The audit log has the changes that AMQP clients make to durable exchanges, queues and bindings. The other objects end with a connection or
// a restart anyway. The admin API records its own requests, and its accesses have no recorder.

// recorderIf returns the recorder for a change of an object; nil unless the object is durable and the client's changes are recorded.
func recorderIf(durable bool, access *auth.Access) auth.Recorder {
	if !durable {
		return nil
	}
	return access.Recorder()
}

func queueRecorder(access *auth.Access, q *Queue) auth.Recorder {
	return recorderIf(q.Spec().Durable && !q.Exclusive(), access)
}

// bindingRecorder is recorderIf for a binding, whose queue is nil if it leads to an exchange. The recorder adds the binding's spec.
func (xs *Exchanges) bindingRecorder(access *auth.Access, b Binding, q *Queue) auth.Recorder {
	record := access.Recorder()
	if record == nil {
		return nil
	}
	isDurable := func(exchange string) bool {
		spec, _ := xs.host.router.Exchange(exchange)
		return spec.Durable
	}
	if !isDurable(b.Source) || q == nil && !isDurable(b.Destination) || q != nil && queueRecorder(access, q) == nil {
		return nil
	}
	spec := b.spec()
	return func(event string, details ...any) { record(event, append(details, "spec", spec)...) }
}

// recordChange records a change of the catalogue, unless it was refused or has changed nothing. The recorder may be nil.
func recordChange(record auth.Recorder, c object.Change, results []object.Result, err error) {
	wanted := object.Created
	if c.Delete != "" {
		wanted = object.Deleted
	}
	if record == nil || err == nil && results[0].Outcome != wanted {
		return
	}
	kind := strings.ToLower(string(c.Kind))
	var details []any
	switch {
	case c.Kind == object.KindBinding:
	case c.Delete != "":
		details = []any{kind, c.Name}
	default:
		details = []any{kind, c.Name, "spec", c.Spec}
	}
	recordAttempt(record, err, kind+" "+string(wanted), details...)
}

// recordAttempt records an event, or after an outage that it may have happened.
func recordAttempt(record auth.Recorder, err error, event string, details ...any) {
	switch {
	case err == nil:
		record(event, details...)
	case errcode.CodeOf(err) == errcode.Unavailable || errors.Is(err, errcode.ErrClosed):
		record("request unconfirmed", append(details, "request", event)...)
	}
}
