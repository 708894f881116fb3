package plugin

import (
	"context"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/topology"
	"github.com/turnstone-mq/turnstone/plugin/cluster"
)

// The actions of deletions.
const (
	actionDelete action = "delete"
	actionRetain action = "retain" // its deletionPolicy leaves it in the broker
	actionBlock  action = "block"  // the deletion waits for a condition
)

// deleted plans the deletion of the manifests' objects in the brokers.
func (p *planner) deleted(ctx context.Context) error {
	for _, r := range p.rows {
		if err := p.find(ctx, r); err != nil {
			return err
		}
	}
	for _, key := range p.brokers() {
		if err := p.onBroker(ctx, key, actionRetain, nil, askDeletion); err != nil {
			return err
		}
	}
	return nil
}

// find reads the object from Kubernetes: its own deletionPolicy counts, not the manifest's.
func (p *planner) find(ctx context.Context, r *planned) error {
	there := r.source.DeepCopyObject().(v1.Topology)
	err := p.cluster.Client.Get(ctx, client.ObjectKeyFromObject(r.source), there)
	switch {
	case apierrors.IsNotFound(err):
		r.Action, r.Message = actionUnchanged, "it is not in Kubernetes"
	case err != nil:
		return cluster.Explain(err)
	default:
		there.GetObjectKind().SetGroupVersionKind(v1.GroupVersion.WithKind(r.Kind))
		r.source, r.Broker = there, there.GetNamespace()+"/"+there.BrokerName()
	}
	return nil
}

// askDeletion sends all deletions to the broker as one dry run.
func askDeletion(ctx context.Context, a *cluster.Admin, rows []*planned, users map[string]*v1.User) error {
	var changes []object.Change
	var asked []*planned
	for _, r := range rows {
		if r.Action != "" {
			continue
		}
		var err error
		if r.wanted, err = topology.Translate(r.source, users); err != nil {
			r.Action, r.Message = actionRetain, "the broker has nothing for it: "+err.Error()
			continue
		}
		r.Object = r.wanted.Key.String()
		how, deletes := topology.Deletion(r.source)
		if !deletes {
			r.Action, r.Message = actionRetain, "left in the broker, as spec.deletionPolicy says"
			continue
		}
		asked = append(asked, r)
		changes = append(changes, object.Change{Object: r.wanted, Delete: how, Discard: topology.Discards(r.source)})
	}
	if len(asked) == 0 {
		return nil
	}
	there, err := a.Objects(ctx, "", "")
	if err != nil {
		return err
	}
	has := byKey(there.Objects)
	for i, c := range changes {
		if o := has[c.Key]; standsFor(o, c.Object) {
			changes[i].Ref = o.Ref
		}
	}
	return dryRun(ctx, a, changes, asked, (*planned).takeDeletion)
}

// takeDeletion sets the action from the broker's result.
func (r *planned) takeDeletion(res object.Result) {
	r.Message = res.Message
	switch res.Outcome {
	case object.Deleted:
		r.Action, r.MessagesLost, r.Message = actionDelete, res.Messages, taken(res.Toll)
	case object.Unchanged:
		r.Action, r.Message = actionUnchanged, "the broker does not have it"
	case object.Conflict:
		r.Action = actionRetain // it belongs to another owner
	default:
		r.Action = actionBlock
	}
}

// taken returns the resources that are deleted with an object, beside messages, as text.
func taken(t object.Toll) string {
	var parts []string
	for _, x := range []struct {
		n         int
		one, many string
	}{{t.Bindings, "binding", "bindings"}, {t.Consumers, "consumer", "consumers"}, {t.Connections, "connection", "connections"}} {
		if x.n > 0 {
			parts = append(parts, plural(x.n, x.one, x.many))
		}
	}
	if data := t.Data.String(); data != "" {
		parts = append(parts, data)
	}
	switch last := len(parts) - 1; last {
	case -1:
		return ""
	case 0:
		return "takes along " + parts[0]
	default:
		return "takes along " + strings.Join(parts[:last], ", ") + " and " + parts[last]
	}
}

// blocked reports whether a row requires the exit code ExitNo.
func (p *planner) blocked() bool {
	return slices.ContainsFunc(p.rows, func(r *planned) bool {
		return r.Action == actionRefused || r.Action == actionRecreate || r.Action == actionBlock
	})
}
