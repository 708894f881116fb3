package topology

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

const (
	// linksTimeout limits the reading of a broker's links, for which its next reconcile waits.
	linksTimeout = 5 * time.Second
	// linkStartInterval is how long after a change of a link its state is read.
	linkStartInterval = 2 * time.Second
	// linkCompleted is the state of a link of mode once that the broker has deleted.
	linkCompleted = "completed"
)

// A linkReading is what the link of a record does; seen is nil if the broker does not have it.
type linkReading struct {
	record *record
	seen   *admin.Link
}

// updateLinkStatuses reads the links of a broker when that is due, and writes the statuses that changed, as far as the budget allows;
// the others follow a second later.
func (r *Reconciler) updateLinkStatuses(ctx context.Context, s *scope) error {
	m, now := s.brokerState, time.Now()
	if s.admin == nil || m.err != nil {
		return nil
	}
	if slices.ContainsFunc(s.entries, func(e *entry) bool { return isRunner(kindIndex(e.kind.name)) && e.state.Ready }) {
		if m.links = nil; m.linksAt.After(now.Add(linkStartInterval)) { // the last reading is older than the change
			m.linksAt = now.Add(linkStartInterval)
		}
	}
	if now.Before(m.linksAt) {
		return nil
	}
	m.linksAt = now.Add(r.options.Refresh)
	if len(m.links) == 0 && m.lacks != nil && !m.lacks[object.KindLink] {
		var err error
		if m.links, err = r.readLinks(ctx, s); err != nil {
			return err
		}
	}
	for ; len(m.links) > 0; m.links = m.links[1:] {
		handled, err := r.writeProgress(ctx, m.links[0], now)
		if err != nil {
			m.links = nil
			return err
		}
		if !handled {
			m.linksAt = now.Add(time.Second)
			break
		}
	}
	return nil
}

// readLinks returns a reading for each Link of a broker. It does not call a broker that has no Links.
func (r *Reconciler) readLinks(ctx context.Context, s *scope) (readings []linkReading, err error) {
	keys := r.index.linksOf(s.brokerState)
	if len(keys) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, linksTimeout)
	defer cancel()
	byKey := make(map[object.Sum]*admin.Link)
	for kind, list := range map[object.Kind]func(context.Context, *scope) ([]admin.Link, error){object.KindLink: listLinks, object.KindRule: listRules} {
		links, err := list(ctx, s)
		if err != nil {
			return nil, fmt.Errorf("list the objects of kind %s: %w", kind, err)
		}
		for i, l := range links {
			if l.Owner == s.owner {
				byKey[object.Key{Kind: kind, VirtualHost: l.VirtualHost, Name: l.Name}.Sum()] = &links[i]
			}
		}
	}
	for record, key := range keys {
		readings = append(readings, linkReading{record, byKey[key]})
	}
	return readings, nil
}

func listLinks(ctx context.Context, s *scope) ([]admin.Link, error) {
	return s.admin.Links(ctx, admin.Query{})
}

// listRules returns the rules as the links that they run as.
func listRules(ctx context.Context, s *scope) (links []admin.Link, err error) {
	if s.brokerState.lacks[object.KindRule] {
		return nil, nil
	}
	rules, err := s.admin.Rules(ctx, admin.Query{})
	for _, r := range rules {
		progress := admin.LinkProgress{State: admin.LinkState(r.State), Error: r.Error, ErrorAt: r.ErrorAt, Rate: r.Rate, Lag: r.Lag}
		links = append(links, admin.Link{VirtualHost: r.VirtualHost, Name: r.Name, Owner: r.Owner, Node: r.Node, LinkProgress: progress})
	}
	return links, err
}

// linksOf returns the records of a broker's Links and Rules with their keys.
func (x *index) linksOf(m *brokerState) map[*record]object.Sum {
	x.mu.Lock()
	defer x.mu.Unlock()
	if m.records[linkKind]+m.records[ruleKind] == 0 {
		return nil
	}
	keys := make(map[*record]object.Sum)
	for r := range x.records.all {
		if r.brokerState == m && isRunner(int(r.id.kind)) {
			keys[r] = r.key
		}
	}
	return keys
}

// isCurrent reports whether a record's object still exists.
func (x *index) isCurrent(r *record) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.records.get(r.id) == r
}

// writeProgress writes a reading into the status of its Link, if that changes it. Handled is false when the budget has no room for that.
func (r *Reconciler) writeProgress(ctx context.Context, reading linkReading, now time.Time) (handled bool, err error) {
	o, err := r.index.object(reading.record)
	if err != nil {
		return false, err
	}
	before := o.(v1.Runner)
	if !r.index.isCurrent(reading.record) || !showsProgress(before) || !before.GetDeletionTimestamp().IsZero() {
		return true, nil
	}
	l := before.DeepCopyObject().(v1.Runner)
	setProgress(l, reading.seen, now.Add(-r.options.Refresh))
	if equality.Semantic.DeepEqual(l.Progress(), before.Progress()) {
		return true, nil
	}
	if !r.budget.Allow() {
		return false, nil
	}
	if err := r.calling(func() error { return r.Status().Patch(ctx, l, client.MergeFrom(before)) }); err != nil {
		return true, client.IgnoreNotFound(fmt.Errorf("status of %s %s: %w", kinds[reading.record.id.kind].name, client.ObjectKeyFromObject(l), err))
	}
	if ready := readyOf(l); ready.Reason == condition.LinkRetrying && readyOf(before).Reason != ready.Reason {
		r.event(&entry{object: l}, corev1.EventTypeWarning, ready.Reason, ready.Message)
	}
	return true, r.index.wrote(reading.record, l)
}

// readyOf returns the condition Ready of an object; it is zero if there is none.
func readyOf(o v1.Topology) metav1.Condition {
	if c := meta.FindStatusCondition(o.Common().Conditions, condition.Ready); c != nil {
		return *c
	}
	return metav1.Condition{}
}

// isInBroker reports whether a condition Ready says that the broker has the object as in its spec.
func isInBroker(ready metav1.Condition) bool {
	return ready.Status == metav1.ConditionTrue || ready.Reason == condition.LinkRetrying
}

// keepsRunning are the reasons for which the broker goes on with the link that it got before.
var keepsRunning = []string{condition.SecretNotFound, condition.SecretNotShared, condition.Invalid, condition.Missing, condition.Drifted, condition.Planned}

// showsProgress reports whether the broker's link of that name is the object's own. Other objects learn nothing about it.
func showsProgress(l v1.Runner) bool {
	ready := readyOf(l)
	return isInBroker(ready) || l.Progress().Applied != nil && slices.Contains(keepsRunning, ready.Reason)
}

func clearProgress(l v1.Runner) {
	l.Progress().LinkProgress = v1.LinkProgress{}
	meta.RemoveStatusCondition(&l.Progress().Conditions, condition.Running)
}

// setProgress sets the status of a Link to what its link does. Running follows at once. Ready becomes False only for a link that has not
// run since the time patience, so that a reconnect does not change it.
func setProgress(l v1.Runner, seen *admin.Link, patience time.Time) {
	st := l.Progress()
	switch {
	case seen != nil:
		st.LinkProgress = progressOf(st.LinkProgress, seen)
	case isOnce(l):
		st.LinkProgress = v1.LinkProgress{State: linkCompleted}
	default:
		clearProgress(l)
	}
	running := metav1.Condition{Type: condition.Running, Status: metav1.ConditionFalse, ObservedGeneration: st.ObservedGeneration}
	switch admin.LinkState(st.State) {
	case admin.LinkRunning, admin.LinkIdle:
		running.Status, running.Reason = metav1.ConditionTrue, condition.LinkRunning
	case admin.LinkStarting:
		running.Reason = condition.LinkStarting
	case admin.LinkRetrying:
		running.Reason, running.Message = condition.LinkRetrying, st.LastError
	case admin.LinkPaused, admin.LinkState(admin.RuleDisabled):
		running.Reason = condition.LinkPaused
	case linkCompleted:
		running.Reason = condition.LinkCompleted
	}
	lasts := false
	if running.Reason != "" {
		meta.SetStatusCondition(&st.Conditions, running)
		lasts = !meta.FindStatusCondition(st.Conditions, condition.Running).LastTransitionTime.After(patience)
	}
	switch ready := readyOf(l); {
	case !isInBroker(ready):
	case running.Reason == condition.LinkRetrying && lasts:
		condition.Set(&st.Conditions, ready.ObservedGeneration, condition.Waiting(condition.LinkRetrying, st.LastError))
	case ready.Reason == condition.LinkRetrying && running.Reason != condition.LinkStarting: // another node may fail as the last one did
		condition.Set(&st.Conditions, ready.ObservedGeneration, condition.OK(condition.Synced, ""))
	}
}

// progressOf returns the status for a link. It keeps the shown figures unless their change is worth a write.
func progressOf(shown v1.LinkProgress, seen *admin.Link) v1.LinkProgress {
	figure := func(shown *int64, n int64) *int64 {
		if shown != nil && share(queueStats{messages: *shown}, queueStats{messages: n}) < worthWriting {
			return shown
		}
		return &n
	}
	p := v1.LinkProgress{
		State: string(seen.State), Node: seen.Node, LastError: condition.Note(seen.Error),
		Rate: figure(shown.Rate, int64(math.Round(seen.Rate))), Lag: figure(shown.Lag, int64(seen.Lag)),
	}
	switch {
	case seen.State == admin.LinkRetrying && p.State == shown.State && p.LastError == shown.LastError:
		p.LastErrorTime = shown.LastErrorTime
	case !seen.ErrorAt.IsZero():
		p.LastErrorTime = new(metav1.NewTime(seen.ErrorAt.Truncate(time.Second)))
	}
	return p
}
