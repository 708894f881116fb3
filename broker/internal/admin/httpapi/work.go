package httpapi

import (
	"math"
	"net/http"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
)

const (
	renewPath      = "/v1/queue/renew"
	groupStatePath = "/v1/queue/group-state"
)

// withoutContext is withCaller for a method that takes no context.
func withoutContext[In, Out any](fn func(*management.Caller, In) (Out, error)) func(*request, In) (Out, error) {
	return func(r *request, in In) (Out, error) { return fn(r.caller, in) }
}

func (h managed) peek(r *request) (client.QueuedMessages, error) {
	p := parameters{Values: r.parameters}
	in := client.PeekRequest{
		VirtualHost: r.VirtualHost, Queue: r.Name, From: p.upTo("from", math.MaxUint64), Count: p.number("count"),
		Encoding: client.Encoding(p.Get("encoding")), Truncate: r.Truncate,
	}
	if p.err != nil {
		return client.QueuedMessages{}, p.err
	}
	for state := range strings.FieldsFuncSeq(strings.Join(p.Values["state"], ","), func(c rune) bool { return c == ',' }) {
		in.States = append(in.States, client.MessageState(state))
	}
	if p.Has("group") {
		in.Group = new(p.Get("group"))
	}
	return h.service.Peek(r.caller, in)
}

func (h managed) groups(r *request) (client.Groups, error) {
	p := parameters{Values: r.parameters}
	skip, count := p.number("skip"), p.number("count")
	if p.err != nil {
		return client.Groups{}, p.err
	}
	return h.service.Groups(r.caller, r.VirtualHost, r.Name, skip, count)
}

// group returns the group that a request must name. The empty name is a group too.
func (r *request) group() (string, error) {
	if !r.parameters.Has("group") {
		return "", failf(http.StatusBadRequest, "the parameter group is missing; it is empty for the messages without a group")
	}
	return r.parameters.Get("group"), nil
}

func (h managed) groupState(r *request) (client.GroupState, error) {
	group, err := r.group()
	if err != nil {
		return client.GroupState{}, err
	}
	return h.service.GroupState(r.caller, r.VirtualHost, r.Name, group)
}

func (h managed) setGroupState(r *request, state client.GroupState) (done, error) {
	return done{}, h.changeGroupState(r, &state)
}

func (h managed) removeGroupState(r *request) (done, error) {
	return done{}, h.changeGroupState(r, nil)
}

func (h managed) changeGroupState(r *request, state *client.GroupState) error {
	group, err := r.group()
	if err != nil {
		return err
	}
	return h.service.SetGroupState(r.caller, r.VirtualHost, r.Name, group, state)
}
