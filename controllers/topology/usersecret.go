package topology

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/connection"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// A binding, in the words of the Service Binding specification, is the Secret with which applications connect as a user.

const (
	// annotationUser names the User of a binding, and annotationBroker its broker. Unlike an owner reference, they survive a restore.
	annotationUser   = "messaging.turnstone.dev/user"
	annotationBroker = "messaging.turnstone.dev/broker"
	// annotationLabels and annotationAnnotations list the keys that come from spec.secret.metadata, so that a removed key is removed.
	annotationLabels      = "messaging.turnstone.dev/labels"
	annotationAnnotations = "messaging.turnstone.dev/annotations"
)

// ownAnnotations are those that the operator writes and removes.
var ownAnnotations = []string{annotationSource, annotationCopied, annotationRevision, annotationKeyRevision, annotationUser, annotationBroker, annotationLabels, annotationAnnotations}

// checkTemplate returns why the API server would refuse a Secret.
func checkTemplate(t v1.UserSecret) error {
	path := field.NewPath("spec", "secret")
	faults := slices.Concat(
		metavalidation.ValidateLabels(t.Metadata.Labels, path.Child("metadata", "labels")),
		apivalidation.ValidateAnnotations(t.Metadata.Annotations, path.Child("metadata", "annotations")),
	)
	for key := range t.Keys {
		if slices.Contains(linkKeys, key) {
			faults = append(faults, field.Invalid(path.Child("keys"), key, "the operator writes this key: choose another name"))
		}
		for _, why := range validation.IsConfigMapKey(key) {
			faults = append(faults, field.Invalid(path.Child("keys"), key, why))
		}
	}
	slices.SortFunc(faults, func(a, b *field.Error) int { return strings.Compare(a.Error(), b.Error()) })
	return faults.ToAggregate()
}

// readBinding reads a Secret of the operator; nil if there is none.
func (r *Reconciler) readBinding(ctx context.Context, u *v1.User, name string) (*corev1.Secret, error) {
	b := &corev1.Secret{}
	if err := r.Get(ctx, types.NamespacedName{Namespace: u.Namespace, Name: name}, b); err != nil {
		return nil, client.IgnoreNotFound(fmt.Errorf("get binding of User %s/%s: %w", u.Namespace, u.Name, err))
	}
	return b, nil
}

// sourceBinding returns the Secret that has a user's current password, and whether the Secret in its spec exists. These differ after a
// change of spec.secret.name. It decides about an entry whose Secret belongs to something else.
func (r *Reconciler) sourceBinding(ctx context.Context, e *entry, u *v1.User) (source *corev1.Secret, exists bool, err error) {
	name := u.SecretTemplate().Name
	if source, err = r.readBinding(ctx, u, name); err != nil {
		return nil, false, err
	}
	if exists = source != nil; exists && !belongs(source, u) {
		e.foreignBinding(name)
		return nil, true, nil
	}
	if b := u.Status.Binding; b != nil && b.Name != name {
		former, err := r.readBinding(ctx, u, b.Name)
		if err != nil || former != nil && belongs(former, u) {
			return former, exists, err
		}
	}
	return source, exists, nil
}

func (e *entry) foreignBinding(name string) {
	e.follows = nil
	e.decide(condition.Stuck(condition.SecretNotFound, fmt.Sprintf("Secret %q exists and is not the operator's Secret of this User: choose another spec.secret.name", name)))
}

// belongs reports whether a binding belongs to a user. That includes the binding of an earlier User of the same name, before the garbage
// collector deletes it, and one that a tool has restored without its owner.
func belongs(b *corev1.Secret, u *v1.User) bool {
	if owner := metav1.GetControllerOf(b); owner != nil {
		return owner.Kind == "User" && owner.Name == u.Name
	}
	name, named := b.Annotations[annotationUser]
	return b.Labels[resource.LabelManagedBy] == resource.ManagedBy && (name == u.Name || !named && b.Name == v1.DefaultSecretName(u.Name))
}

// brokerIdentity returns the value of annotationBroker. The name of a connection Secret identifies no broker: its address can change.
func brokerIdentity(b *v1.MessageBroker, waysIn *corev1.Secret) string {
	if _, external := connection.SecretOf(b.Name); external {
		return string(waysIn.Data[connection.KeyURL])
	}
	return client.ObjectKeyFromObject(b).String()
}

// isFor reports whether a binding was made for the broker of a reconcile.
func (r *Reconciler) isFor(ctx context.Context, s *scope, b *corev1.Secret) bool {
	identity, recorded := b.Annotations[annotationBroker]
	if s.isExternal() {
		from, err := r.waysIn(ctx, s)
		return err == nil && recorded && identity == brokerIdentity(s.broker, from)
	}
	key := client.ObjectKeyFromObject(s.broker)
	return identity == key.String() || !recorded && string(b.Data[resource.KeyHost]) == resource.Host(key)
}

// bindingOf returns the wanted binding of a user. It sets e.incomplete if the binding lacks something that the spec asks for.
func (r *Reconciler) bindingOf(ctx context.Context, s *scope, e *entry, u *v1.User) (*corev1.Secret, error) {
	from, err := r.waysIn(ctx, s)
	if err != nil {
		return nil, err
	}
	t := u.SecretTemplate()
	name := cmp.Or(u.Spec.ServiceAccountName, u.NameInBroker()) // any name goes with a token, but MQTT reads a virtual host before a colon
	var b *corev1.Secret
	e.incomplete = nil
	if s.isExternal() {
		b = resource.ExternalCredentialSecret(t.Name, name, e.secret.password, from)
	} else {
		b = resource.CredentialSecret(s.broker, t.Name, name, e.secret.password, from.Data[resource.KeyCA])
		if t.Endpoint == v1.EndpointExternal && !resource.AddressBalancer(b, s.broker) {
			e.incomplete = new(condition.Waiting(condition.Pending, "spec.secret.endpoint is External, and the MessageBroker has no load balancer with an address: see its spec.service"))
		}
	}
	vhost, advice := virtualHostOfSecret(u, r.index.virtualHostsOf(s.brokerState, u))
	if e.state.Ready {
		e.state.Message = cmp.Or(e.state.Message, advice)
	}
	resource.AddressVirtualHost(b, vhost)
	e.accessKey.addTo(b, s.broker, u)
	e.addKeys(b, t.Keys)
	b.Namespace = u.Namespace // which may be another than the broker's
	b.OwnerReferences = []metav1.OwnerReference{{
		APIVersion: v1.GroupVersion.String(), Kind: "User", Name: u.Name, UID: u.UID, Controller: new(true),
	}}
	b.Labels = labels.Merge(t.Metadata.Labels, b.Labels)
	b.Annotations = labels.Merge(t.Metadata.Annotations, nil)
	for key, value := range map[string]string{
		annotationSource: e.secret.source, annotationRevision: revisionText(u), annotationKeyRevision: keyRevisionText(u),
		annotationUser: u.Name, annotationBroker: brokerIdentity(s.broker, from),
		annotationLabels: keyList(t.Metadata.Labels), annotationAnnotations: keyList(t.Metadata.Annotations),
	} {
		b.Annotations[key] = value
		if value == "" {
			delete(b.Annotations, key)
		}
	}
	if e.secret.copied {
		b.Annotations[annotationCopied] = "true"
	}
	return b, nil
}

func keyList(m map[string]string) string { return strings.Join(slices.Sorted(maps.Keys(m)), " ") }

// addKeys adds the keys of spec.secret.keys to a binding.
func (e *entry) addKeys(b *corev1.Secret, keys map[string]string) {
	own := maps.Clone(b.Data)
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		value, known := own[keys[key]]
		switch _, taken := own[key]; {
		case taken:
			e.incomplete = new(condition.Stuck(condition.Invalid, fmt.Sprintf("spec.secret.keys: the Secret has the key %q already: choose another name", key)))
		case known:
			b.Data[key] = value
		case e.incomplete == nil:
			e.incomplete = new(condition.Stuck(condition.Invalid, fmt.Sprintf("spec.secret.keys: the Secret has no key %q: choose one of %s",
				keys[key], strings.Join(slices.Sorted(maps.Keys(own)), ", "))))
		}
	}
}

// makeBinding creates the Secret of a user that has none: no client knows another password.
func (r *Reconciler) makeBinding(ctx context.Context, s *scope, e *entry, u *v1.User) error {
	wanted, err := r.bindingOf(ctx, s, e, u)
	if err != nil {
		return r.newBroker(e, err)
	}
	err = r.Create(ctx, wanted)
	if !apierrors.IsAlreadyExists(err) {
		return err
	}
	there := &corev1.Secret{}
	if err := r.live.Get(ctx, client.ObjectKeyFromObject(wanted), there); err != nil {
		return fmt.Errorf("get binding of User %s: %w", e.ref(), err)
	}
	if belongs(there, u) { // made a moment ago: the next reconcile sees it
		e.decide(condition.Waiting(condition.Pending, "its binding was just created"))
	} else {
		e.foreignBinding(wanted.Name)
	}
	return nil
}

// writeBindings updates the bindings of users that are complete in the broker, and the authorities in the other bindings.
func (r *Reconciler) writeBindings(ctx context.Context, s *scope) {
	if s.broker == nil {
		return
	}
	r.each(ctx, s, func(ctx context.Context, e *entry) error {
		u, ok := e.object.(*v1.User)
		if !ok || e.deleting || e.planned {
			return nil
		}
		had, err := r.readBinding(ctx, u, u.SecretTemplate().Name)
		if err != nil || had == nil { // the cache is behind: the next reconcile sees it
			return err
		}
		if !belongs(had, u) {
			return nil
		}
		if !e.state.Ready {
			return r.updateAuthorities(ctx, s, u, had)
		}
		wanted, err := r.bindingOf(ctx, s, e, u)
		if _, gone := errors.AsType[*connection.SecretError](err); gone {
			return nil // the new Secret has it
		}
		if err != nil {
			return client.IgnoreNotFound(err)
		}
		if isUpToDate(had, wanted) && metav1.IsControlledBy(had, u) {
			return nil
		}
		return r.patchBinding(ctx, u, had, func(b *corev1.Secret) {
			update(b, wanted)
			b.OwnerReferences = wanted.OwnerReferences
		})
	})
}

// update gives a binding the wanted data, labels and annotations. Labels and annotations that others have added stay.
func update(b, wanted *corev1.Secret) {
	otherLabels, otherAnnotations := maps.Clone(b.Labels), maps.Clone(b.Annotations)
	for key := range strings.FieldsSeq(b.Annotations[annotationLabels]) {
		delete(otherLabels, key)
	}
	for _, key := range append(strings.Fields(b.Annotations[annotationAnnotations]), ownAnnotations...) {
		delete(otherAnnotations, key)
	}
	b.Data, b.Labels, b.Annotations = wanted.Data, labels.Merge(otherLabels, wanted.Labels), labels.Merge(otherAnnotations, wanted.Annotations)
}

// isUpToDate reports whether update would change nothing.
func isUpToDate(had, wanted *corev1.Secret) bool {
	b := *had
	update(&b, wanted)
	return maps.EqualFunc(b.Data, had.Data, bytes.Equal) && maps.Equal(b.Labels, had.Labels) && maps.Equal(b.Annotations, had.Annotations)
}

// updateAuthorities updates ca.crt alone. The clients of a User that is not Ready still use its binding, and a rotation of the
// broker's authority does not wait for them.
func (r *Reconciler) updateAuthorities(ctx context.Context, s *scope, u *v1.User, had *corev1.Secret) error {
	if s.isExternal() || !r.isFor(ctx, s, had) {
		return nil
	}
	from, err := r.waysIn(ctx, s)
	if err != nil {
		return client.IgnoreNotFound(err)
	}
	authorities := from.Data[resource.KeyCA]
	if bytes.Equal(authorities, had.Data[resource.KeyCA]) {
		return nil
	}
	return r.patchBinding(ctx, u, had, func(b *corev1.Secret) {
		keys := map[string]string{resource.KeyCA: resource.KeyCA}
		maps.Copy(keys, u.SecretTemplate().Keys)
		for key, source := range keys {
			if source != resource.KeyCA {
				continue
			}
			b.Data[key] = authorities
			if len(authorities) == 0 {
				delete(b.Data, key)
			}
		}
	})
}

// patchBinding changes a binding, unless another client did meanwhile.
func (r *Reconciler) patchBinding(ctx context.Context, u *v1.User, had *corev1.Secret, change func(*corev1.Secret)) error {
	b := had.DeepCopy()
	if b.Data == nil {
		b.Data = map[string][]byte{}
	}
	change(b)
	if err := r.Patch(ctx, b, client.MergeFromWithOptions(had, client.MergeFromWithOptimisticLock{})); err != nil {
		return fmt.Errorf("binding of User %s/%s: %w", u.Namespace, u.Name, err)
	}
	return nil
}
