package topology

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/connection"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// +kubebuilder:rbac:groups="",resources=namespaces,verbs=get;list;watch

// verdict has the permissions of a namespace in a broker: all, if it is zero.
type verdict struct {
	refused string // why the namespace is not allowed, and the remedy
	// hosts are the patterns of the virtual hosts that a restricted namespace may use, separated by separator.
	hosts          string
	administrators bool // it may have administrators although it is restricted
	// userPrefixes begin the names of the login sources' users, and are separated by separator.
	userPrefixes string
	// serviceAccounts means that the broker admits them. It restricts nothing, but its change concerns the namespace's objects too.
	serviceAccounts bool
}

// covers reports whether objects may live in a virtual host.
func (v verdict) covers(vhost string) bool {
	switch {
	case v.refused != "":
		return false
	case v.hosts == "":
		return true
	}
	for pattern := range strings.SplitSeq(v.hosts, separator) {
		if begin, open := strings.CutSuffix(pattern, "*"); vhost == pattern || open && strings.HasPrefix(vhost, begin) {
			return true
		}
	}
	return false
}

// separator separates the patterns and prefixes of a verdict: no name of a virtual host or a user has it.
const separator = "\x00"

// privilegedTags reach beyond the virtual hosts of a restricted namespace. A policymaker may write policies wherever it
// has any permission, also by a Role of the broker's owner that lets all users read.
var privilegedTags = []string{"administrator", "monitoring", "policymaker"}

// refuses returns why an object of the namespace may not be in the broker; it is empty if it may.
func (v verdict) refuses(o v1.Topology) string {
	if v.refused != "" || v.hosts == "" {
		return v.refused
	}
	const remedy = "spec.allowedNamespaces of the MessageBroker says what this namespace may do, in restricted and administrators"
	if u, ok := o.(*v1.User); ok {
		for _, tag := range u.Spec.Tags {
			if !v.administrators && slices.Contains(privilegedTags, tag) {
				return fmt.Sprintf("a User here may not have the tag %q: %s", tag, remedy)
			}
		}
		if strings.HasPrefix(u.Spec.Name, v1.ServiceAccountPrefix) {
			return "a User here may not take the name of a service account, whose roles it would get: name one of this namespace in spec.serviceAccountName"
		}
		for prefix := range strings.SplitSeq(v.userPrefixes, separator) {
			if prefix != "" && u.Spec.ServiceAccountName == "" && strings.HasPrefix(u.NameInBroker(), prefix) {
				return fmt.Sprintf("a User here may not have a name that begins with %q, the userPrefix of a login source, whose user it would lock out: replace it by a User with another name", prefix)
			}
		}
		if u.Spec.Adopt {
			return fmt.Sprintf("a User here may not adopt one that exists: %s", remedy)
		}
		if !v.administrators && u.NameInBroker() == resource.AnonymousUser {
			return fmt.Sprintf("a User here may not be called %s: its permissions would apply to all anonymous clients, in every virtual host: %s", resource.AnonymousUser, remedy)
		}
		return ""
	}
	if _, ok := o.(*v1.Ban); ok {
		return fmt.Sprintf("a Ban holds in all virtual hosts, and is for namespaces with full access: %s", remedy)
	}
	if _, ok := o.(*v1.OperatorPolicy); ok {
		return fmt.Sprintf("an OperatorPolicy is for namespaces with full access: %s", remedy)
	}
	if vhost := o.VirtualHost(); !v.covers(vhost) {
		return v.uncovered(vhost, remedy)
	}
	if l, ok := o.(v1.Runner); ok {
		return v.refusesLink(l, remedy)
	}
	if !v.administrators && o.VirtualHost() == object.DefaultVirtualHost && mayGrantControl(o) {
		return fmt.Sprintf(`in virtual host "/", assigned roles and rules for %s can give the right to manage users, which is for namespaces with administrators: %s`, controlLevel, remedy)
	}
	return ""
}

// refusesLink returns why a restricted namespace may not have a link in one of its virtual hosts. The link must act as a User of that
// namespace, to which the namespace's limits have applied: applyUsersFirst sends it only after the broker has accepted that User.
func (v verdict) refusesLink(l v1.Runner, remedy string) string {
	if _, ref := l.ActsAs(); ref == nil {
		return "a Link or a Rule here may act only as a User of this namespace: name one in spec.userRef in place of spec.user"
	}
	ends := l.Ends()
	for _, name := range slices.Sorted(maps.Keys(ends)) {
		if e := ends[name]; e.IsLocal() && e.VHost != "" && !v.covers(e.VHost) {
			return v.uncovered(e.VHost, remedy)
		}
	}
	return ""
}

func (v verdict) uncovered(vhost, remedy string) string {
	return fmt.Sprintf("virtual host %q is not among those that this namespace may use (%s): %s", vhost, strings.ReplaceAll(v.hosts, separator, ", "), remedy)
}

// controlLevel is the first level of the topics of dynamic security. Only a role's rule that names it allows the commands.
const controlLevel = "$CONTROL"

// mayGrantControl reports whether an object allows publishing below controlLevel, or assigns roles, any of which might.
func mayGrantControl(o v1.Topology) bool {
	switch o := o.(type) {
	case *v1.Permission:
		return len(o.Spec.Roles) > 0
	case *v1.Role:
		return len(o.Spec.Roles) > 0 || slices.ContainsFunc(o.Spec.Topics, func(r v1.RoleRule) bool {
			return r.Publish && !r.Deny && strings.HasPrefix(r.Filter, controlLevel+"/")
		})
	}
	return false
}

// checkNamespaces determines the permissions that the MessageBroker gives the namespaces of its objects, and marks the objects
// of a namespace as dirty if they have changed.
func (r *Reconciler) checkNamespaces(ctx context.Context, s *scope) error {
	if s.broker == nil {
		return nil
	}
	for _, namespace := range r.index.namespaces(s.brokerState) {
		v, err := r.allows(ctx, s.broker, namespace)
		if err != nil {
			return err
		}
		r.index.setVerdict(s.brokerState, namespace, v)
	}
	return nil
}

// rejectForbidden decides about objects of other namespaces, which the MessageBroker has to allow. A deleted object may still
// delete its own resource in the broker, but has no other rights.
func (r *Reconciler) rejectForbidden(ctx context.Context, s *scope) {
	if s.broker == nil {
		return
	}
	for _, e := range s.entries {
		namespace := e.object.GetNamespace()
		v, known := r.index.verdict(s.brokerState, namespace)
		if !known { // it came after the others were checked
			if v, e.failed = r.allows(ctx, s.broker, namespace); e.failed == nil {
				r.index.setVerdict(s.brokerState, namespace, v)
			}
		}
		e.restricted = v.hosts != ""
		switch why := v.refuses(e.object); {
		case why == "" || e.decided:
		case e.deleting:
			e.forbidden = true
		default:
			e.decide(condition.Waiting(condition.NamespaceNotAllowed, why))
		}
	}
}

// mayInherit reports whether an object may take over or delete a resource that an object of a namespace left in the
// broker. A user comes with its permissions in all virtual hosts.
func (e *entry) mayInherit(namespace string) bool {
	return !e.forbidden && (!e.restricted || e.wanted.Kind != object.KindUser || namespace == e.object.GetNamespace())
}

// protectRetainedUsers keeps new Users of restricted namespaces away from users that other namespaces left in the
// broker. The broker sees no conflict, since the operator owns those too.
func (r *Reconciler) protectRetainedUsers(ctx context.Context, s *scope) error {
	for _, e := range s.entries {
		if !e.restricted || e.wanted.Kind != object.KindUser || e.decided || e.deleting || e.standing() < 0 {
			continue
		}
		if have := r.index.has(s.brokerState, e); have == (object.Sum{}) || have == e.sum {
			continue
		}
		ref, err := s.refOf(ctx, e.wanted.Key)
		if err != nil {
			return err
		}
		if namespace, _, ok := strings.Cut(ref, "/"); ok && !e.mayInherit(namespace) {
			e.decide(condition.Stuck(condition.ResourceConflict, fmt.Sprintf("User %s left user %q in the broker: choose another name", ref, e.wanted.Name)))
		}
	}
	return nil
}

// refOf asks the broker which Kubernetes object declared a resource of the operator; empty if it has no such resource.
func (s *scope) refOf(ctx context.Context, key object.Key) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	list, err := s.admin.ObjectsIn(ctx, s.owner, key.Kind, []int{key.Bucket()})
	if err != nil {
		return "", err
	}
	if i := slices.IndexFunc(list.Objects, func(o object.Object) bool { return o.Key == key }); i >= 0 {
		return ObjectOf(list.Objects[i].Ref), nil
	}
	return "", nil
}

// protectOperatorAccount keeps Users away from the account with which the operator itself connects to the broker: with another
// password, or deleted, it would lock the operator out.
func (r *Reconciler) protectOperatorAccount(ctx context.Context, s *scope) {
	if s.broker == nil {
		return
	}
	for _, e := range s.entries {
		u, ok := e.object.(*v1.User)
		if !ok || e.decided || !r.isOwnAccount(ctx, s, u) {
			continue
		}
		if e.deleting {
			e.released, e.retains = true, true
			e.decide(condition.Waiting(condition.Pending, "left in the broker: it is the operator's own account"))
			continue
		}
		e.decide(condition.Stuck(condition.ResourceConflict, fmt.Sprintf("user %q is the operator's own account in this broker: choose another name", u.NameInBroker())))
	}
}

// isOwnAccount reports whether a User represents the account with which the operator connects to the broker. For a
// broker with a connection Secret that is allowed, with the password of that Secret.
func (r *Reconciler) isOwnAccount(ctx context.Context, s *scope, u *v1.User) bool {
	secret, external := connection.SecretOf(s.broker.Name)
	if !external {
		return u.NameInBroker() == resource.AdminUser
	}
	if ref := u.Spec.PasswordSecretRef; ref != nil && ref.Name == secret {
		return false
	}
	from, err := r.waysIn(ctx, s)
	return err == nil && strings.TrimSpace(string(from.Data[connection.KeyUsername])) == u.NameInBroker()
}

// allows returns the verdict of a MessageBroker on a namespace.
func (r *Reconciler) allows(ctx context.Context, b *v1.MessageBroker, namespace string) (verdict, error) {
	v, err := r.permissionsOf(ctx, b, namespace)
	v.serviceAccounts = b.AdmitsServiceAccounts()
	return v, err
}

// permissionsOf returns the permissions that a MessageBroker gives a namespace.
func (r *Reconciler) permissionsOf(ctx context.Context, b *v1.MessageBroker, namespace string) (verdict, error) {
	refuse := func(remedy string) verdict {
		return verdict{refused: fmt.Sprintf("MessageBroker %q in namespace %q does not allow namespace %q: %s", b.Name, b.Namespace, namespace, remedy)}
	}
	a := b.Spec.AllowedNamespaces
	switch {
	case namespace == b.Namespace:
		return verdict{}, nil
	case a == nil:
		return refuse("its spec.allowedNamespaces has to name or select it"), nil
	}
	everything, remedy, err := r.chooses(ctx, a.Names, a.Selector, namespace)
	if err != nil || everything && a.Administrators {
		return verdict{}, err
	}
	var hosts []string
	if everything {
		hosts = []string{"*"}
	}
	administrators := false
	for _, some := range a.Restricted {
		chosen, _, err := r.chooses(ctx, some.Names, some.Selector, namespace)
		if err != nil {
			return verdict{}, err
		}
		if chosen {
			hosts, administrators = append(hosts, some.VirtualHosts...), administrators || some.Administrators
		}
	}
	if len(hosts) == 0 {
		return refuse(remedy), nil
	}
	slices.Sort(hosts)
	return verdict{hosts: strings.Join(slices.Compact(hosts), separator), administrators: administrators, userPrefixes: userPrefixesOf(b)}, nil
}

// userPrefixesOf returns the userPrefixes of a verdict. A source with internalUsers has no users of its own: it needs Users with its prefix.
func userPrefixesOf(b *v1.MessageBroker) string {
	var prefixes []string
	for _, source := range b.Spec.LoginSources {
		if source.UserPrefix != "" && !source.InternalUsers {
			prefixes = append(prefixes, source.UserPrefix)
		}
	}
	return strings.Join(prefixes, separator)
}

// chooses reports whether a namespace is named or selected, and if not, how to change that.
func (r *Reconciler) chooses(ctx context.Context, names []string, by *metav1.LabelSelector, namespace string) (chosen bool, remedy string, err error) {
	switch {
	case slices.Contains(names, namespace):
		return true, "", nil
	case by == nil:
		return false, "add it to spec.allowedNamespaces.names", nil
	}
	selector, err := metav1.LabelSelectorAsSelector(by)
	if err != nil {
		return false, fmt.Sprintf("correct its spec.allowedNamespaces.selector: %v", err), nil
	}
	if selector.Empty() {
		return true, "", nil
	}
	if !r.everywhere() {
		return false, "this operator may not read the labels of namespaces: add it to spec.allowedNamespaces.names", nil
	}
	n := namespaceMeta(namespace)
	if err := r.Get(ctx, types.NamespacedName{Name: namespace}, n); client.IgnoreNotFound(err) != nil {
		return false, "", fmt.Errorf("get Namespace %s: %w", namespace, err)
	}
	if selector.Matches(labels.Set(n.Labels)) {
		return true, "", nil
	}
	return false, fmt.Sprintf("label it so that spec.allowedNamespaces.selector (%s) matches, or add it to spec.allowedNamespaces.names", selector), nil
}

// namespaceMeta returns a Namespace of which only the metadata is read and cached.
func namespaceMeta(name string) *metav1.PartialObjectMetadata {
	n := &metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{Name: name}}
	n.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Namespace"))
	return n
}

// terminating reports whether a namespace is being deleted. An operator that may not read Namespaces checks whether
// objects can still be created there.
func (r *Reconciler) terminating(ctx context.Context, namespace string) (bool, error) {
	if !r.everywhere() {
		probe := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, GenerateName: "turnstone-probe-"}}
		return apierrors.HasStatusCause(r.Create(ctx, probe, client.DryRunAll), corev1.NamespaceTerminatingCause), nil
	}
	n := namespaceMeta(namespace)
	err := r.Get(ctx, types.NamespacedName{Name: namespace}, n)
	if apierrors.IsNotFound(err) {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("get Namespace %s: %w", namespace, err)
	}
	return !n.DeletionTimestamp.IsZero(), nil
}

// relabelled requests a reconcile of every broker that selects namespaces when the labels of one change, or when one is deleted.
func (r *Reconciler) relabelled() handler.EventHandler {
	type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]
	enqueue := func(ctx context.Context, q queue) {
		list := &v1.MessageBrokerList{}
		if err := r.List(ctx, list); err != nil {
			return // the cache, which answers as long as the operator runs; reconciles come in any case
		}
		for i := range list.Items {
			if b := &list.Items[i]; selects(b.Spec.AllowedNamespaces) {
				q.AddAfter(reconcile.Request{NamespacedName: client.ObjectKeyFromObject(b)}, r.options.Gather)
			}
		}
	}
	return handler.Funcs{
		CreateFunc: func(ctx context.Context, _ event.CreateEvent, q queue) { enqueue(ctx, q) },
		DeleteFunc: func(ctx context.Context, _ event.DeleteEvent, q queue) { enqueue(ctx, q) },
		UpdateFunc: func(ctx context.Context, e event.UpdateEvent, q queue) {
			was, is := labels.Set(e.ObjectOld.GetLabels()), labels.Set(e.ObjectNew.GetLabels())
			if !labels.Equals(was, is) || e.ObjectOld.GetDeletionTimestamp().IsZero() != e.ObjectNew.GetDeletionTimestamp().IsZero() {
				enqueue(ctx, q)
			}
		},
	}
}

// selects reports whether the labels of namespaces matter.
func selects(a *v1.AllowedNamespaces) bool {
	return a != nil && (a.Selector != nil || slices.ContainsFunc(a.Restricted, func(r v1.RestrictedNamespaces) bool { return r.Selector != nil }))
}
