package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/topology"
	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/manage"
	"github.com/turnstone-mq/turnstone/plugin/cluster"
	"github.com/turnstone-mq/turnstone/plugin/difference"
	"github.com/turnstone-mq/turnstone/plugin/manifest"
)

// action is the effect of a plan on an object.
type action string

// The actions.
const (
	actionCreate    action = "create"
	actionUpdate    action = "update"
	actionRecreate  action = "recreate" // the user who applies the manifests must delete and create it
	actionUnchanged action = "unchanged"
	actionWait      action = "wait" // waits for an object that does not exist yet
	actionRefused   action = "refused"
)

// signs are printed before the actions.
var signs = map[action]string{actionCreate: "+", actionUpdate: "~", actionRecreate: "-/+", actionUnchanged: "=", actionWait: "?", actionRefused: "!",
	actionDelete: "-", actionRetain: "=", actionBlock: "!"}

// planned is the effect of applying one manifest.
type planned struct {
	Broker  string             `json:"broker"`
	Kind    string             `json:"kind"`
	Name    string             `json:"name"`
	Object  string             `json:"object,omitempty"` // in the broker
	Action  action             `json:"action"`
	Fields  []difference.Field `json:"fields,omitempty"`
	Message string             `json:"message,omitempty"`
	// MessagesLost is how many messages are in queues that would be recreated or deleted.
	MessagesLost int `json:"messagesLost,omitempty"`

	wanted object.Object
	source v1.Topology
	live   v1.Topology // the object in Kubernetes; nil if there is none, or if the API server was not asked
}

// planner plans the manifests of all brokers.
type planner struct {
	*plugin
	cluster   *cluster.Cluster
	local     bool // do not call the API server
	deletes   bool // plan the deletion of the manifests
	forbidden bool // it does not permit dry runs
	rows      []*planned
}

func (p *plugin) planCommand() *cobra.Command {
	var output format
	var files []string
	var recursive bool
	plan := &planner{plugin: p}
	c := &cobra.Command{
		Use:   "plan -f FILE|DIR|- [flags]",
		Short: "Preview the changes that manifests would make in the brokers",
		Long: "Preview the changes that manifests would make in the brokers: resources created, updated (field by field) or recreated, and the number of\n" +
			"messages lost. The manifests are checked by dry runs on the API server and the broker's admin API. With --delete, preview\n" +
			"`kubectl delete`: resources deleted, with their message counts, resources retained, and blocked deletions.\n" +
			"Exit code 1 if a change would be refused or blocked, or a resource must be recreated.",
		Example: "  kubectl turnstone plan -f topology/\n  helm template chart | kubectl turnstone plan -f -\n  kubectl turnstone plan --delete -f topology/",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if len(files) == 0 {
				return manage.Usagef("name manifests with -f FILE, -f DIR or -f -")
			}
			if plan.deletes && plan.local {
				return manage.Usagef("--client cannot be used with --delete")
			}
			docs, err := manifest.Read(files, recursive, p.In)
			if err != nil {
				return manage.Usage(err)
			}
			if plan.cluster, err = p.connect(); err != nil {
				return err
			}
			return plan.run(c.Context(), docs, output)
		},
	}
	output.addFormat(c, formatWide, formatJSON, formatYAML)
	c.Flags().StringArrayVarP(&files, "filename", "f", nil, "`FILE`, directory, or - for standard input; repeatable")
	c.Flags().BoolVarP(&recursive, "recursive", "R", false, "read directories recursively")
	c.Flags().BoolVar(&plan.local, "client", false, "skip validation by the API server")
	c.Flags().BoolVar(&plan.deletes, "delete", false, "preview deleting the manifests")
	p.addAddress(c)
	return c
}

func (p *planner) run(ctx context.Context, docs []manifest.Document, output format) error {
	if err := p.load(docs); err != nil {
		return manage.Usage(err)
	}
	ask := p.applied
	if p.deletes {
		ask = p.deleted
	}
	if err := ask(ctx); err != nil {
		return err
	}
	ok := !p.blocked()
	if done, err := output.structured(p.Out, p.rows); done || err != nil {
		return answer(ok, err)
	}
	p.print(p.Out, output == formatWide)
	return answer(ok, nil)
}

// applied plans the application of the manifests.
func (p *planner) applied(ctx context.Context) error {
	for _, r := range p.rows {
		if err := p.admit(ctx, r); err != nil {
			return err
		}
	}
	if p.forbidden {
		fmt.Fprintln(p.Err, "note: the API server does not let you change these kinds, so it did not validate the manifests")
	}
	for _, key := range p.brokers() {
		if err := p.onBroker(ctx, key, actionWait, p.of(key), ask); err != nil {
			return err
		}
	}
	return p.addEdits(ctx)
}

// load adds the topology objects, and reports skipped documents.
func (p *planner) load(docs []manifest.Document) error {
	var others []string
	for _, d := range docs {
		objects, err := d.Topology(cluster.Scheme, p.cluster.Namespace)
		if err != nil {
			return err
		}
		if len(objects) == 0 {
			others = append(others, d.Kind+" "+d.Name)
		}
		for _, o := range objects {
			manifest.Default(o)
			kind := o.GetObjectKind().GroupVersionKind().Kind
			p.rows = append(p.rows, &planned{Broker: o.GetNamespace() + "/" + o.BrokerName(), Kind: kind, Name: o.GetName(), source: o})
		}
	}
	if len(others) > 0 {
		fmt.Fprintf(p.Err, "note: skipped %s outside the broker topology: %s\n", plural(len(others), "object", "objects"), strings.Join(others, ", "))
	}
	if len(p.rows) == 0 {
		return errors.New("the manifests contain no topology objects")
	}
	return nil
}

// admit sends a manifest to the API server as a dry run, which fills in defaults as well.
func (p *planner) admit(ctx context.Context, r *planned) error {
	if p.local || p.forbidden {
		return nil
	}
	var tried v1.Topology
	overtaken := func(err error) bool { return apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) }
	err := retry.OnError(retry.DefaultBackoff, overtaken, func() error {
		tried = r.source.DeepCopyObject().(v1.Topology)
		var err error
		r.live, err = p.dryRun(ctx, tried)
		return err
	})
	switch {
	case err == nil:
		tried.GetObjectKind().SetGroupVersionKind(v1.GroupVersion.WithKind(r.Kind))
		r.source = tried
	case apierrors.IsForbidden(err):
		p.forbidden = true
	case apierrors.IsInvalid(err), apierrors.IsBadRequest(err):
		r.refuse(invalid(err))
	case apierrors.IsNotFound(err):
		r.refuse(fmt.Sprintf("namespace %q does not exist", r.source.GetNamespace()))
	default:
		return cluster.Explain(err)
	}
	return nil
}

// dryRun updates or creates an object in a dry run, and returns the present object, if any. It fails if the operator or a user writes
// the object meanwhile.
func (p *planner) dryRun(ctx context.Context, o v1.Topology) (v1.Topology, error) {
	live := reflect.New(reflect.TypeOf(o).Elem()).Interface().(v1.Topology)
	err := p.cluster.Client.Get(ctx, client.ObjectKeyFromObject(o), live)
	if apierrors.IsNotFound(err) {
		return nil, p.cluster.Client.Create(ctx, o, client.DryRunAll)
	} else if err != nil {
		return nil, err
	}
	o.SetResourceVersion(live.GetResourceVersion())
	o.SetFinalizers(live.GetFinalizers())
	o.SetOwnerReferences(live.GetOwnerReferences())
	if err = p.cluster.Client.Update(ctx, o, client.DryRunAll); apierrors.IsNotFound(err) { // it was deleted, and its namespace may well exist
		return nil, apierrors.NewConflict(schema.GroupResource{}, o.GetName(), err)
	}
	return live, err
}

// immutable is part of the message of every rule for immutable fields.
const immutable = "cannot be changed: delete"

func (r *planned) refuse(why string) {
	r.Action, r.Message = actionRefused, why
	if strings.Contains(why, immutable) {
		r.Action = actionRecreate
	}
}

// invalidValue is the API server's prefix before the message of a rule.
var invalidValue = regexp.MustCompile(`^Invalid value: (?:"(?:[^"\\]|\\.)*": |[^ :]+: )?`)

// invalid returns the API server's reason, without the name of the object.
func invalid(err error) string {
	var status apierrors.APIStatus
	if !errors.As(err, &status) || status.Status().Details == nil || len(status.Status().Details.Causes) == 0 {
		return err.Error()
	}
	var out []string
	for _, c := range status.Status().Details.Causes {
		text := invalidValue.ReplaceAllString(c.Message, "")
		if c.Field != "" && c.Field != "<nil>" && !strings.Contains(text, immutable) {
			text = c.Field + ": " + text
		}
		out = append(out, text)
	}
	slices.Sort(out)
	return strings.Join(slices.Compact(out), "; ")
}

func (p *planner) brokers() []client.ObjectKey {
	var out []client.ObjectKey
	for _, r := range p.rows {
		k := client.ObjectKey{Namespace: r.source.GetNamespace(), Name: r.source.BrokerName()}
		if !slices.Contains(out, k) {
			out = append(out, k)
		}
	}
	return out
}

func (p *planner) of(key client.ObjectKey) []*planned {
	return slices.DeleteFunc(slices.Clone(p.rows), func(r *planned) bool { return r.Broker != key.Namespace+"/"+key.Name })
}

// onBroker plans the rows of a broker; without is their action when there is no such broker. The users that the rows
// may name are the existing ones and those among manifests.
func (p *planner) onBroker(ctx context.Context, key client.ObjectKey, without action, manifests []*planned,
	ask func(context.Context, *cluster.Admin, []*planned, map[string]*v1.User) error) error {
	rows := p.of(key)
	b := &v1.MessageBroker{}
	err := p.cluster.Client.Get(ctx, key, b)
	if apierrors.IsNotFound(err) {
		for _, r := range rows {
			if r.Action == "" {
				r.Action, r.Message = without, fmt.Sprintf("MessageBroker %q does not exist in namespace %q", key.Name, key.Namespace)
			}
		}
		return nil
	}
	if err != nil {
		return cluster.Explain(err)
	}
	a, err := p.cluster.Admin(ctx, b, p.address)
	if err != nil {
		return err
	}
	defer a.Close()
	users, err := p.users(ctx, key, manifests)
	if err != nil {
		return err
	}
	return ask(ctx, a, rows, users)
}

// users returns the users that permissions may name: those in the manifests, and existing ones.
func (p *planner) users(ctx context.Context, key client.ObjectKey, rows []*planned) (map[string]*v1.User, error) {
	list := &v1.UserList{}
	if err := p.cluster.Client.List(ctx, list, client.InNamespace(key.Namespace)); err != nil {
		return nil, cluster.Explain(err)
	}
	out := make(map[string]*v1.User)
	for i, u := range list.Items {
		if u.BrokerName() == key.Name {
			out[u.Name] = &list.Items[i]
		}
	}
	for _, r := range rows {
		if u, ok := r.source.(*v1.User); ok {
			out[u.Name] = u
		}
	}
	return out, nil
}

// ask sends the rows to the broker as a dry run, and compares them with its objects.
func ask(ctx context.Context, a *cluster.Admin, rows []*planned, users map[string]*v1.User) error {
	var changes []object.Change
	var asked []*planned
	for _, r := range rows {
		var err error
		r.wanted, err = topology.Translate(r.source, users)
		if err != nil && r.Action == "" {
			r.Action, r.Message = actionWait, err.Error()
		}
		if err != nil {
			continue
		}
		r.Object = r.wanted.Key.String()
		if r.Action == "" && len(topology.SecretsOf(r.source)) > 0 { // compare decides
			r.Action, r.Message = actionCreate, "the broker has not checked it, because a plan reads no Secrets"
		}
		if r.Action == "" {
			asked = append(asked, r)
			changes = append(changes, object.Change{Object: r.wanted})
		}
	}
	if err := dryRun(ctx, a, changes, asked, (*planned).take); err != nil {
		return err
	}
	return compare(ctx, a, rows)
}

// dryRun sends a change for each row to the broker as the operator would, and lets the row take its result.
func dryRun(ctx context.Context, a *cluster.Admin, changes []object.Change, rows []*planned, take func(*planned, object.Result)) error {
	answer, err := a.Plan(ctx, admin.ApplyRequest{Owner: topology.DefaultOwner, Changes: changes})
	if err != nil {
		return err
	}
	if len(answer.Results) != len(rows) {
		return fmt.Errorf("broker answered %d results for %d changes", len(answer.Results), len(rows))
	}
	for i, r := range rows {
		take(r, answer.Results[i])
	}
	return nil
}

// take sets the action from the broker's result.
func (r *planned) take(res object.Result) {
	r.Message = res.Message
	switch res.Outcome {
	case object.Created:
		r.Action = actionCreate
	case object.Updated:
		r.Action = actionUpdate
	case object.Unchanged:
		r.Action = actionUnchanged
	default:
		r.Action = actionRefused
		if res.Reason == object.ReasonMissing {
			r.Action = actionWait
		}
	}
}

// compare sets the fields in which existing and wanted objects differ, and the messages that would be lost.
func compare(ctx context.Context, a *cluster.Admin, rows []*planned) error {
	there, err := a.Objects(ctx, "", "")
	if err != nil {
		return err
	}
	queues, err := a.Queues(ctx, "")
	if err != nil {
		return err
	}
	has := byKey(there.Objects)
	for _, r := range rows {
		o, ok := has[r.wanted.Key]
		if !ok || r.Action == actionUnchanged {
			continue
		}
		if r.Fields, err = differences(topology.Conceal(r.source, o), r.wanted); err != nil {
			return err
		}
		switch {
		case (r.Action == actionCreate || r.Action == actionUpdate) && len(r.Fields) == 0 && standsFor(o, r.wanted): // see ask
			r.Action, r.Message = actionUnchanged, ""
		case r.Action == actionCreate:
			r.Action = actionUpdate
		case r.Action != actionRecreate:
		case len(r.Fields) == 0: // such as 60s for 1m, or a user by its name for one by its object
			r.Action = actionRefused
			r.Message += "; it is equivalent to the current value: write it as it is in Kubernetes"
		default:
			r.MessagesLost = waiting(queues, r.wanted.Key)
		}
		if r.Action == actionUpdate && len(r.Fields) == 0 {
			r.Message = ownerChange(o)
		}
	}
	return nil
}

// standsFor reports whether a broker's resource is the operator's for the object that wants it.
func standsFor(there, wanted object.Object) bool {
	return there.Owner == topology.DefaultOwner && topology.ObjectOf(there.Ref) == wanted.Ref
}

func byKey(objects []object.Object) map[object.Key]object.Object {
	out := make(map[object.Key]object.Object, len(objects))
	for _, o := range objects {
		out[o.Key] = o
	}
	return out
}

// ownerChange returns the description of an update without differing fields.
func ownerChange(o object.Object) string {
	if o.Owner == "" {
		return "adopted, had no owner"
	}
	return "stands for " + topology.ObjectOf(o.Ref) + " until now"
}

// differences returns the fields in which the existing object differs from the wanted one.
func differences(there, wanted object.Object) ([]difference.Field, error) {
	from, err := there.Canonical()
	if err != nil {
		return nil, err
	}
	to, err := wanted.Canonical()
	if err != nil {
		return nil, err
	}
	return difference.Of(from, to)
}

// waiting returns how many messages a queue holds.
func waiting(queues []admin.QueueState, k object.Key) int {
	for _, q := range queues {
		if k.Kind == object.KindQueue && q.VirtualHost == k.VirtualHost && q.Name == k.Name {
			return q.Ready + q.Unacked + q.Scheduled + q.Deferred + q.Retrying + q.SubQueueMessages
		}
	}
	return 0
}

func (p *planner) print(w io.Writer, wide bool) {
	for _, key := range p.brokers() {
		fmt.Fprintf(w, "MessageBroker %s\n", key)
		for _, r := range p.of(key) {
			if r.Action != actionUnchanged || wide {
				r.print(w, wide)
			}
		}
	}
	fmt.Fprintln(w, p.summary())
}

func (r *planned) print(w io.Writer, wide bool) {
	fmt.Fprintf(w, "  %-3s %s", signs[r.Action], console.Visible(strings.ToLower(r.Kind)+"/"+r.Name))
	if wide && r.Object != "" {
		fmt.Fprintf(w, " (%s)", console.Visible(r.Object))
	}
	switch r.Action {
	case actionCreate, actionUpdate, actionUnchanged, actionDelete:
		if r.Message != "" {
			fmt.Fprintf(w, ": %s", console.Visible(r.Message))
		}
	default:
		fmt.Fprintf(w, ": %s: %s", r.Action, console.Visible(r.Message))
	}
	if r.MessagesLost > 0 {
		fmt.Fprintf(w, "; %s would be lost", plural(r.MessagesLost, "message", "messages"))
	}
	fmt.Fprintln(w)
	for _, f := range r.Fields {
		fmt.Fprintf(w, "        %s\n", console.Visible(f.String()))
	}
}

func (p *planner) summary() string {
	count := make(map[action]int)
	lost := 0
	for _, r := range p.rows {
		count[r.Action]++
		lost += r.MessagesLost
	}
	var parts []string
	done := map[action]string{actionRetain: "retained", actionBlock: "blocked", actionRefused: "refused", actionUnchanged: "unchanged"}
	for _, a := range []action{actionCreate, actionUpdate, actionRecreate, actionWait, actionDelete, actionRetain, actionBlock, actionRefused, actionUnchanged} {
		if count[a] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", count[a], cmp.Or(done[a], "to "+string(a))))
		}
	}
	text := "plan: " + strings.Join(parts, ", ")
	if lost > 0 {
		text += "; " + plural(lost, "message", "messages") + " would be lost"
	}
	return text
}
