package plugin

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/topology"
	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/plugin/cluster"
	"github.com/turnstone-mq/turnstone/plugin/difference"
	"github.com/turnstone-mq/turnstone/plugin/manifest"
)

// differing is one object that differs between Kubernetes and a broker.
type differing struct {
	Broker string `json:"broker"`
	Kind   string `json:"kind"`
	Name   string `json:"name,omitempty"`   // in Kubernetes
	Object string `json:"object,omitempty"` // in the broker
	// What is missing (the broker does not have it), different, extra (Kubernetes has no object for it), unmanaged
	// (it has no owner) or unknown (the wanted object does not follow from Kubernetes).
	What    string             `json:"what"`
	Fields  []difference.Field `json:"fields,omitempty"` // from the broker's value to the wanted one
	Message string             `json:"message,omitempty"`
}

func (p *plugin) diffCommand() *cobra.Command {
	var output format
	var all bool
	c := &cobra.Command{
		Use:   "diff [BROKER] [flags]",
		Short: "Show differences between Kubernetes objects and a broker",
		Long: "Show differences between Kubernetes objects and a broker: resources that are missing in the broker, have different settings, or belong to\n" +
			"a deleted object. --all includes unmanaged resources, such as those declared by clients. Without a name, all brokers in the namespace\n" +
			"are compared. Exit code 1 if there are differences.",
		Example: "  kubectl turnstone diff\n  kubectl turnstone diff broker --all",
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: first(p.brokers),
		RunE: func(c *cobra.Command, args []string) error { return p.diff(c.Context(), args, all, output) },
	}
	output.addFormat(c, formatJSON, formatYAML)
	c.Flags().BoolVar(&all, "all", false, "include unmanaged resources")
	p.addAddress(c)
	return c
}

func (p *plugin) diff(ctx context.Context, args []string, all bool, output format) error {
	c, brokers, err := p.chosen(ctx, args, inNamespace)
	if err != nil {
		return err
	}
	list := []differing{}
	same, unmanaged := 0, 0
	for i := range brokers {
		found, equal, err := p.diffOf(ctx, c, &brokers[i])
		if err != nil {
			return err
		}
		same += equal
		for _, d := range found {
			if d.What == "unmanaged" && !all {
				unmanaged++
				continue
			}
			list = append(list, d)
		}
	}
	clean := !slices.ContainsFunc(list, func(d differing) bool { return d.What != "unmanaged" })
	if done, err := output.structured(p.Out, list); done || err != nil {
		return answer(clean, err)
	}
	printDifferences(p.Out, list)
	fmt.Fprintf(p.Out, "%s in sync", plural(same, "object is", "objects are"))
	if unmanaged > 0 {
		fmt.Fprintf(p.Out, "; %s unmanaged (--all shows them)", plural(unmanaged, "is", "are"))
	}
	fmt.Fprintln(p.Out)
	return answer(clean, nil)
}

func (p *plugin) diffOf(ctx context.Context, c *cluster.Cluster, b *v1.MessageBroker) (out []differing, same int, err error) {
	objects, err := c.Topology(ctx, b.Namespace, b.Name)
	if err != nil {
		return nil, 0, err
	}
	a, err := c.Admin(ctx, b, p.address)
	if err != nil {
		return nil, 0, err
	}
	defer a.Close()
	list, err := a.Objects(ctx, "", "")
	if err != nil {
		return nil, 0, err
	}
	broker := b.Namespace + "/" + b.Name
	has := byKey(list.Objects)
	users := usersOf(objects)
	for _, o := range objects {
		d, equal, err := diffObject(o, users, has)
		if err != nil {
			return nil, 0, err
		}
		if equal {
			same++
			continue
		}
		d.Broker = broker
		out = append(out, d)
	}
	isOfLink := manifest.OfLinks(list.Objects)
	for _, o := range list.Objects {
		if _, left := has[o.Key]; left && !o.Kind.IsPassing() && !isOfLink(o) && !o.IsLoginRelease() { // an older image lists the release
			out = append(out, leftOver(broker, o))
		}
	}
	return out, same, nil
}

func usersOf(objects []v1.Topology) map[string]*v1.User {
	out := make(map[string]*v1.User)
	for _, o := range objects {
		if u, ok := o.(*v1.User); ok {
			out[u.Name] = u
		}
	}
	return out
}

// diffObject compares one object, and removes its counterpart in the broker from has.
func diffObject(o v1.Topology, users map[string]*v1.User, has map[object.Key]object.Object) (d differing, same bool, err error) {
	d = differing{Kind: o.GetObjectKind().GroupVersionKind().Kind, Name: o.GetName()}
	wanted, err := topology.Translate(o, users)
	if err != nil {
		d.What, d.Message = "unknown", err.Error()
		return d, false, nil
	}
	d.Object = wanted.Key.String()
	there, ok := has[wanted.Key]
	delete(has, wanted.Key)
	switch {
	case !o.GetDeletionTimestamp().IsZero():
		if d.What, d.Message = "extra", "its deletion is pending"; !ok {
			d.Message = "its deletion is not finished"
		}
		return d, false, nil
	case !ok && (completed(o) || topology.HasExpired(o)):
		return d, true, nil
	case !ok:
		d.What = "missing"
		return d, false, nil
	}
	if d.Fields, err = differences(topology.Conceal(o, there), wanted); err != nil {
		return d, false, err
	}
	switch {
	case there.Owner != topology.DefaultOwner && there.Owner != "":
		d.Message = fmt.Sprintf("%q owns it", there.Owner)
	case there.Owner == "":
		d.Message = "it has no owner"
	}
	d.What = "different"
	return d, len(d.Fields) == 0 && d.Message == "", nil
}

// completed reports whether an object is a Link of mode once that has moved its messages, after which the broker has deleted it.
func completed(o v1.Topology) bool {
	c := meta.FindStatusCondition(o.Common().Conditions, condition.Running)
	return c != nil && c.Reason == condition.LinkCompleted
}

// leftOver returns the difference for an object of the broker that Kubernetes does not have.
func leftOver(broker string, o object.Object) differing {
	d := differing{Broker: broker, Kind: string(o.Kind), Object: o.Key.String(), What: "unmanaged"}
	switch o.Owner {
	case "":
	case topology.DefaultOwner:
		d.What, d.Message = "extra", "it belongs to "+topology.ObjectOf(o.Ref)+", which is gone or retained it"
	default:
		d.Message = fmt.Sprintf("%q owns it", o.Owner)
	}
	return d
}

func printDifferences(w io.Writer, list []differing) {
	marks := map[string]string{"missing": "-", "different": "~", "extra": "+", "unmanaged": "·", "unknown": "?"}
	broker := ""
	for _, d := range list {
		if d.Broker != broker {
			broker = d.Broker
			fmt.Fprintf(w, "MessageBroker %s\n", broker)
		}
		title := d.Object
		if d.Name != "" {
			title = strings.ToLower(d.Kind) + "/" + d.Name
		}
		fmt.Fprintf(w, "  %s %s: %s", marks[d.What], console.Visible(title), d.What)
		if d.Message != "" {
			fmt.Fprintf(w, ": %s", console.Visible(d.Message))
		}
		fmt.Fprintln(w)
		for _, f := range d.Fields {
			fmt.Fprintf(w, "      %s\n", console.Visible(f.String()))
		}
	}
}
