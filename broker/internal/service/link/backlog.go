package link

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/ruleplan"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// peerCountTimeout bounds the count of a link's queue at its peer. A peer that does not answer keeps the queue.
const peerCountTimeout = 2 * time.Second

// A Backlog is the messages that the deletion or the change of a link or a rule would lose. The zero value is none.
type Backlog struct {
	// Messages is zero if the peer does not tell.
	Messages int
	// Text says how many messages wait, and where.
	Text string
}

// BacklogOf returns what is lost if a link or a rule is replaced by next, or deleted if that is nil. Status returns the state of a link.
// Messages in a queue that is not the link's own are never lost.
func BacklogOf(ctx context.Context, h *hub.Hub, o, next *object.Object, status func() client.Link) (Backlog, error) {
	r, ended := endedBy(h, o, next)
	var sum Backlog
	for _, d := range ended {
		b, err := r.backlog(ctx, d, status)
		if err != nil {
			return b, err
		}
		if sum.Text != "" && b.Text != "" {
			sum.Text += ", and "
		}
		sum = Backlog{sum.Messages + b.Messages, sum.Text + b.Text}
	}
	return sum, nil
}

// BuffersAtRisk returns the queues of this broker whose messages count in BacklogOf. It does not wait.
func BuffersAtRisk(h *hub.Hub, o, next *object.Object) (buffers []object.Key) {
	r, ended := endedBy(h, o, next)
	for _, d := range ended {
		if k := catalog.BufferOf(o.Key, &r.spec, d); h.OwnerOf(k) == object.LinkOwner {
			buffers = append(buffers, k)
		}
	}
	return buffers
}

// endedBy returns a run of an object that is not started, and its directions that the next revision does not continue.
func endedBy(h *hub.Hub, o, next *object.Object) (r *run, ended []object.LinkDirection) {
	r = newRun(Options{Hub: h, Logger: slog.New(slog.DiscardHandler)}, o)
	for _, d := range []object.LinkDirection{object.LinkForward, object.LinkReverse} {
		if catalog.Reads(&r.spec, d) && (next == nil || !r.isContinuedBy(newRun(r.Options, next), d)) {
			ended = append(ended, d)
		}
	}
	return r, ended
}

// isContinuedBy reports whether the next revision takes all messages that have gathered for a direction.
func (r *run) isContinuedBy(next *run, d object.LinkDirection) bool {
	from, _ := endsOf(&r.spec, d)
	then, _ := endsOf(&next.spec, d)
	switch {
	case !catalog.Reads(&next.spec, d) || catalog.BufferOf(r.object.Key, &r.spec, d) != catalog.BufferOf(r.object.Key, &next.spec, d):
		return false
	case next.spec.Selector != "" && next.spec.Selector != r.spec.Selector:
		return false
	case r.spec.Mode == object.LinkFederate:
		return next.spec.Mode == object.LinkFederate && then.Exchange == from.Exchange
	case r.spec.GathersAtPeer():
		return next.spec.GathersAtPeer() && next.spec.Mode != object.LinkFederate
	case from.Speaks().IsMQTT() && (!then.Speaks().IsMQTT() || then.MQTT.CleanSession || then.MQTT.ClientID != from.MQTT.ClientID):
		return false
	}
	before, after := r.filters(d), next.filters(d)
	isDropped := func(filter string) bool {
		return !slices.ContainsFunc(after, func(wider string) bool { return topic.Covers(wider, filter) })
	}
	return len(after) == 0 || len(before) > 0 && !slices.ContainsFunc(before, isDropped)
}

// filters returns the topic filters outside of which a direction skips messages; none if it takes all.
func (r *run) filters(d object.LinkDirection) (filters []string) {
	if r.rule != nil {
		if plan, err := ruleplan.Compile("", r.rule); err == nil { // the catalogue refuses any other rule
			filters = plan.Filters()
		}
	}
	for _, t := range r.spec.Topics {
		prefix, _ := prefixesOf(t, d)
		if t.Goes(d) {
			filters = append(filters, prefix+t.Filter)
		}
	}
	return filters
}

// backlog returns the messages that have gathered for a direction.
func (r *run) backlog(ctx context.Context, d object.LinkDirection, status func() client.Link) (Backlog, error) {
	if buffer := catalog.BufferOf(r.object.Key, &r.spec, d); r.Hub.OwnerOf(buffer) == object.LinkOwner {
		deletion := object.Change{Object: object.Object{Key: buffer}, Delete: object.DeleteIfEmpty}
		results, err := r.Hub.Apply(ctx, object.LinkOwner, []object.Change{deletion}, hub.ApplyOptions{DryRun: true})
		if err != nil || results[0].Reason != object.ReasonNotEmpty {
			return Backlog{}, err
		}
		return Backlog{results[0].Messages, fmt.Sprintf("%d messages wait in queue %q", results[0].Messages, buffer.Name)}, nil
	}
	from, _ := endsOf(&r.spec, d)
	hasSession := from.Speaks().IsMQTT() && !from.MQTT.CleanSession
	if !hasSession && (!r.spec.GathersAtPeer() || r.spec.Federation.KeepUpstream) {
		return Backlog{}, nil
	}
	l, waiting := status(), 0
	for _, f := range l.Flows {
		if f.Direction == d && f.Queue == "" {
			waiting += f.Lag
		}
	}
	if !hasSession && r.spec.Mode != object.LinkFederate {
		waiting = l.InFlight + r.countAtPeer(ctx) // the lag can be a second old
	}
	switch {
	case waiting > 0:
		return Backlog{waiting, fmt.Sprintf("%d messages wait at %s", waiting, from.Location())}, nil
	case hasSession && l.State != client.LinkRunning:
		return Backlog{Text: "messages may wait in its session at " + from.Location()}, nil
	}
	return Backlog{}, nil
}

// countAtPeer returns how many messages are ready in the link's queue at its source; zero if the link could not delete that queue either.
func (r *run) countAtPeer(ctx context.Context) int {
	access, err := r.login()
	if err != nil {
		return 0
	}
	r.access = access
	r.rules = r.currentRules()
	source, err := r.newEnd(object.LinkForward)
	if err != nil {
		return 0
	}
	defer source.Close()
	ctx, cancel := context.WithTimeout(ctx, peerCountTimeout)
	defer cancel()
	counts, _ := source.(end.Queue).Count(ctx)
	return counts.Ready
}
