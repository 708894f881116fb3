package topology

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// given reports whether the broker already got the current version of the object: a difference is then drift.
func (e *entry) given(incarnation string) bool {
	st := e.object.Common()
	if a := st.Applied; a != nil {
		return a.Generation == e.object.GetGeneration() && a.Incarnation == incarnation
	}
	return settled(e.object) && !e.shared() // another operator wrote its status, or the broker got another object
}

// differs decides about an entry whose resource in the broker differs from the spec; it reports whether the broker
// must be called for it.
func (e *entry) differs(s *scope) bool {
	if !e.given(s.incarnation) {
		return true
	}
	switch driftPolicyOf(e.object) {
	case v1.DriftIgnore:
		e.decide(condition.OK(condition.Synced, ""))
		return false
	case v1.DriftReport:
		e.drift = e.driftText(wantedFirst)
		e.decide(condition.Stuck(condition.Drifted, "changed in the broker, and spec.driftPolicy does not revert it: "+e.drift))
		return false
	}
	e.drift = e.driftText(brokerFirst)
	return true
}

// driftText returns the differences from the broker's object, without the values of Secrets.
func (e *entry) driftText(o order) string {
	if e.found == nil {
		return difference(e.wanted, nil, o)
	}
	found := Conceal(e.object, *e.found)
	text := difference(e.wanted, &found, o)
	if text == recreated && e.secret.version != "" && e.link != nil {
		return "a value differs that comes from a Secret"
	}
	return text
}

// recreated is the difference of two objects with equal fields.
const recreated = "it was deleted there and recreated"

// reportDrift sets the condition Drifted.
func (e *entry) reportDrift(st *v1.TopologyStatus, generation int64) {
	if e.state.Reason != condition.Drifted {
		meta.RemoveStatusCondition(&st.Conditions, condition.Drifted)
		return
	}
	meta.SetStatusCondition(&st.Conditions, metav1.Condition{
		Type: condition.Drifted, Status: metav1.ConditionTrue, ObservedGeneration: generation, Reason: condition.Changed, Message: e.drift,
	})
}

// eventOfDrift emits an event for corrected drift.
func (r *Reconciler) eventOfDrift(e *entry) {
	if e.drift != "" && e.state.Ready {
		r.event(e, corev1.EventTypeNormal, "DriftCorrected", "reverted a change made in the broker: "+e.drift)
	}
}

// order is the order of the two values in a difference.
type order bool

const (
	wantedFirst order = false // old is the spec, new the broker's value
	brokerFirst order = true  // old is the broker's former value, new the spec
)

// difference returns the differing fields, as old -> new. A found of nil means that the broker has no such object.
func difference(wanted object.Object, found *object.Object, o order) string {
	if found == nil {
		if o == brokerFirst {
			return "it was deleted there, or recreated by another owner"
		}
		return "it was deleted"
	}
	var parts []string
	addDifference := func(name, want, have string) {
		if o == brokerFirst {
			want, have = have, want
		}
		parts = append(parts, fmt.Sprintf("%s: %s -> %s", name, want, have))
	}
	if found.Owner != wanted.Owner {
		addDifference("owner", cmp.Or(wanted.Owner, "nobody"), cmp.Or(found.Owner, "nobody"))
	}
	if found.Owner == wanted.Owner && ObjectOf(found.Ref) != ObjectOf(wanted.Ref) {
		addDifference("ref", ObjectOf(wanted.Ref), ObjectOf(found.Ref))
	}
	want, have := fields(wanted), fields(*found)
	names := maps.Clone(want)
	maps.Copy(names, have)
	for _, n := range slices.Sorted(maps.Keys(names)) {
		if !reflect.DeepEqual(want[n], have[n]) {
			addDifference(n, shown(want, n), shown(have, n))
		}
	}
	if len(parts) == 0 {
		return recreated
	}
	return namesIn(parts)
}

// fields returns the values of a spec by their path, such as arguments.x-max-length.
func fields(o object.Object) map[string]any {
	out := make(map[string]any)
	raw, err := o.Canonical()
	if err != nil {
		return out
	}
	var spec map[string]any
	if json.Unmarshal(raw, &spec) != nil {
		return out
	}
	flatten("", spec, out)
	return out
}

func flatten(path string, spec, out map[string]any) {
	for k, v := range spec {
		if inner, ok := v.(map[string]any); ok {
			flatten(path+k+".", inner, out)
		} else {
			out[path+k] = v
		}
	}
}

func shown(fields map[string]any, name string) string {
	v, ok := fields[name]
	if !ok {
		return "unset"
	}
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Sprint(v)
	}
	const longest = 120
	if len(b) > longest {
		return string(b[:longest]) + "…"
	}
	return string(b)
}
