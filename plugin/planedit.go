package plugin

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	parts "github.com/turnstone-mq/turnstone/controllers/subscription"
	"github.com/turnstone-mq/turnstone/plugin/cluster"
	"github.com/turnstone-mq/turnstone/plugin/difference"
)

// credentialFields are the fields of specs that change a credential or its Secret. A broker's dry run does not show them.
var credentialFields = []string{"secret", "passwordSecretRef", "passwordHashSecretRef", "passwordRevision", "accessKey", "tokenSecretRef", "certificateSecretRef"}

// addEdits adds the effects that show only beside the objects in Kubernetes: replaced resources and credentials, and the rules that
// Subscriptions lose.
func (p *planner) addEdits(ctx context.Context) error {
	for _, r := range p.rows {
		if err := r.addEdit(); err != nil {
			return err
		}
		if name := r.source.GetLabels()[parts.Label]; name != "" && r.Kind == "Queue" && r.live != nil {
			if err := p.addLostRules(ctx, r, name); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *planned) addEdit() error {
	if r.live == nil || r.Action != actionCreate && r.Action != actionUpdate && r.Action != actionUnchanged {
		return nil
	}
	fields, err := edits(r.live, r.source)
	if r.Action == actionCreate && r.live.Common().Applied != nil && len(fields) > 0 {
		r.Action, r.Message, r.Fields = actionUpdate, "replaces its present resource", fields
		return nil
	}
	for _, f := range fields {
		if top, _, _ := strings.Cut(f.Path, "."); slices.Contains(credentialFields, top) {
			r.Action, r.Fields = actionUpdate, append(r.Fields, f)
		}
	}
	return err
}

// edits returns the fields in which the specs of two objects differ.
func edits(from, to v1.Topology) ([]difference.Field, error) {
	var specs [2]struct{ Spec json.RawMessage }
	for i, o := range []v1.Topology{from, to} {
		text, err := json.Marshal(o)
		if err != nil {
			return nil, err
		}
		if err := json.Unmarshal(text, &specs[i]); err != nil {
			return nil, err
		}
	}
	return difference.Of(specs[0].Spec, specs[1].Spec)
}

// addLostRules adds a row for each Binding of a Subscription that its manifest no longer has.
func (p *planner) addLostRules(ctx context.Context, queue *planned, name string) error {
	var rules v1.BindingList
	if err := p.cluster.Client.List(ctx, &rules, client.InNamespace(queue.source.GetNamespace()), client.MatchingLabels{parts.Label: name}); err != nil {
		return cluster.Explain(err)
	}
	for i := range rules.Items {
		b := &rules.Items[i]
		if !slices.ContainsFunc(p.rows, func(r *planned) bool { return r.Kind == "Binding" && r.Name == b.Name && r.Broker == queue.Broker }) {
			p.rows = append(p.rows, &planned{Broker: queue.Broker, Kind: "Binding", Name: b.Name, Action: actionDelete, Message: "the rule " + b.Spec.RuleName, source: b})
		}
	}
	return nil
}
