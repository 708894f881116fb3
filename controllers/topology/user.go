package topology

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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

// CredentialsSecret returns the name of the Secret with which clients connect as a user: its binding.
func CredentialsSecret(user string) string { return user + "-user-credentials" }

// Annotations and keys of the binding beside those of the specification.
const (
	// annotationSource is the sourceOf the user's own Secret from which the password or hash came that was sent to the broker.
	annotationSource = "messaging.turnstone.dev/password-source"
	// annotationRevision is the spec.passwordRevision whose password the binding has.
	annotationRevision = "messaging.turnstone.dev/password-revision"
	// keyNext is the key in which older versions kept a password that the broker may have already, before clients get it.
	keyNext = "nextPassword"
)

// secret has the password of a user for the broker and for its binding.
type secret struct {
	password, hash string
	// version identifies the password without revealing it.
	version string
	// source is the value of annotationSource, empty for generated passwords.
	source string
}

// given reports whether there is a password or a hash of one.
func (s secret) given() bool { return s.password != "" || s.hash != "" }

// same reports whether two secrets have the same password or hash.
func (s secret) same(o secret) bool { return s.password == o.password && s.hash == o.hash }

// loadPasswords reads, or generates, the password of every user. A user whose Secret is missing waits for it.
func (r *Reconciler) loadPasswords(ctx context.Context, s *scope) {
	if s.broker == nil {
		return
	}
	for _, e := range s.entries {
		u, ok := e.object.(*v1.User)
		if !ok || e.decided && e.follows == nil || e.deleting || e.failed != nil {
			continue
		}
		e.failed = r.password(ctx, s, e, u)
	}
}

// password determines the password of a user. Its binding is created before the broker is called, and changed after.
func (r *Reconciler) password(ctx context.Context, s *scope, e *entry, u *v1.User) error {
	had, err := r.binding(ctx, u)
	if err != nil || had != nil && !belongs(had, u) {
		return e.foreignBinding(u, err)
	}
	if had != nil && !metav1.IsControlledBy(had, u) && !isFor(had, s.broker) {
		// Neither the password of the earlier User nor the permission to send its Secret applies to another broker.
		had.Data, had.Annotations = nil, nil
	}
	if err := r.loadAccessKey(ctx, s, e, u, had); err != nil {
		return err
	}
	switch {
	case u.Spec.ServiceAccountName != "":
		e.secret = noPassword
	case u.Spec.PasswordHashSecretRef != nil:
		ref := u.Spec.PasswordHashSecretRef
		e.secret.hash, err = r.givenSecret(ctx, s, e, had, ref.Name, ref.Key)
	case u.Spec.PasswordSecretRef != nil:
		err = r.givenPassword(ctx, s, e, u, had)
	default:
		err = r.madePassword(ctx, s, e, u, had)
	}
	if err != nil || e.decided || e.planned || had != nil {
		return err
	}
	return r.makeBinding(ctx, s, e, u)
}

func (e *entry) foreignBinding(u *v1.User, err error) error {
	if err == nil {
		e.decide(condition.Stuck(condition.SecretNotFound, fmt.Sprintf("Secret %q exists and is not the operator's: delete it, or give the User another name", CredentialsSecret(u.Name))))
	}
	return err
}

// belongs reports whether a binding is that of a user, or of an earlier one of the same name, whose binding is taken
// over before the garbage collector deletes it.
func belongs(b *corev1.Secret, u *v1.User) bool {
	owner := metav1.GetControllerOf(b)
	return owner != nil && owner.Kind == "User" && owner.Name == u.Name
}

// isFor reports whether a binding was made for a MessageBroker. The name of a connection Secret identifies no broker:
// its address can change.
func isFor(b *corev1.Secret, broker *v1.MessageBroker) bool {
	_, external := connection.SecretOf(broker.Name)
	return !external && string(b.Data["host"]) == resource.Host(client.ObjectKeyFromObject(broker))
}

// binding reads the Secret of a user; nil if there is none.
func (r *Reconciler) binding(ctx context.Context, u *v1.User) (*corev1.Secret, error) {
	b := &corev1.Secret{}
	err := r.Get(ctx, types.NamespacedName{Namespace: u.Namespace, Name: CredentialsSecret(u.Name)}, b)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("get binding of User %s/%s: %w", u.Namespace, u.Name, err)
	}
	return b, nil
}

// sourceOf identifies a key of a Secret in one of its versions, which is UID/RESOURCEVERSION.
func sourceOf(version, key, name string) string { return version + "/" + key + "/" + name }

// givenSecret returns the value of a key of a Secret that a user brought; empty if it is not available yet.
func (r *Reconciler) givenSecret(ctx context.Context, s *scope, e *entry, had *corev1.Secret, name, key string) (string, error) {
	given := &corev1.Secret{}
	err := r.live.Get(ctx, types.NamespacedName{Namespace: e.object.GetNamespace(), Name: name}, given)
	switch {
	case apierrors.IsNotFound(err):
		e.decide(condition.Waiting(condition.SecretNotFound, fmt.Sprintf("Secret %q does not exist in namespace %q", name, e.object.GetNamespace())))
	case err != nil:
		return "", fmt.Errorf("get Secret %s of User %s: %w", name, e.ref(), err)
	case !mayLeave(s, given) && !hasLeft(had, given, key):
		e.decide(condition.Waiting(condition.SecretNotShared, fmt.Sprintf("Secret %q would be sent to a broker outside of namespace %q: label it %s=true to allow that", name, e.object.GetNamespace(), labelShared)))
	case len(given.Data[key]) == 0:
		e.decide(condition.Waiting(condition.SecretNotFound, fmt.Sprintf("Secret %q has no key %q, or it is empty", name, key)))
	default:
		e.secret.version = fmt.Sprintf("%s/%s", given.UID, given.ResourceVersion)
		e.secret.source = sourceOf(e.secret.version, key, name)
		return string(given.Data[key]), nil
	}
	return "", nil
}

// labelShared is the label with which the owner of a Secret allows it to leave the namespace: a user who may write
// Users may lack the permission to read Secrets.
const labelShared = "messaging.turnstone.dev/shared"

// mayLeave reports whether the content of a Secret may be sent to the broker of a User.
func mayLeave(s *scope, given *corev1.Secret) bool {
	secret, external := connection.SecretOf(s.broker.Name)
	inside := !external && s.broker.Namespace == given.Namespace || external && secret == given.Name
	return inside || given.Labels[labelShared] == "true"
}

// hasLeft reports whether this key of this Secret was sent to a broker before, according to the binding: then its content may
// change, and the Secret may be created again under its name. Bindings of older versions lack the name, and for hashes the key.
func hasLeft(had, given *corev1.Secret, key string) bool {
	if had == nil {
		return false
	}
	switch from := strings.Split(had.Annotations[annotationSource], "/"); len(from) {
	case 4:
		return from[2] == key && from[3] == given.Name
	case 3:
		return from[0] == string(given.UID) && from[2] == key
	case 2:
		return from[0] == string(given.UID)
	}
	return false
}

// givenPassword returns the password from the binding as long as that has the one of the current Secret.
func (r *Reconciler) givenPassword(ctx context.Context, s *scope, e *entry, u *v1.User, had *corev1.Secret) (err error) {
	ref := u.Spec.PasswordSecretRef
	present, err := r.options.Foreign.Version(ctx, types.NamespacedName{Namespace: u.Namespace, Name: ref.Name})
	if err != nil {
		return err
	}
	// An edited password shows by the URLs beside it, which the binding of an external broker may lack.
	_, external := connection.SecretOf(s.broker.Name)
	if source := sourceOf(present, ref.Key, ref.Name); !external && had != nil && present != "" && had.Annotations[annotationSource] == source {
		e.secret = secret{password: string(had.Data[resource.KeyPassword]), version: present, source: source}
		if wanted, err := r.bindingOf(ctx, s, e, u); err == nil && sameContent(wanted, had) {
			return nil
		}
		e.secret = secret{}
	}
	e.secret.password, err = r.givenSecret(ctx, s, e, had, ref.Name, ref.Key)
	return err
}

// madePassword returns the password in the binding. For another revision it generates another one, which follows
// from the current one: if the operator ends before the binding has it, the next run generates the same.
func (r *Reconciler) madePassword(ctx context.Context, s *scope, e *entry, u *v1.User, had *corev1.Secret) error {
	if e.planned && had == nil {
		return nil // one would be generated
	}
	key, err := r.key(ctx, s)
	if err != nil {
		return r.newBroker(e, err)
	}
	e.secret.password = rand.Text()
	if had != nil {
		e.secret.password = string(had.Data[resource.KeyPassword])
	}
	if had != nil && (e.secret.password == "" || had.Annotations[annotationRevision] != revisionText(u)) {
		e.secret.password = cmp.Or(string(had.Data[keyNext]), nextPassword(key, u, cmp.Or(e.secret.password, had.ResourceVersion)))
	}
	const bytes = 8
	e.secret.version = hex.EncodeToString(code(key, e.secret.password)[:bytes])
	return nil
}

// nextPassword returns the successor of a password, which does not reveal it: that takes the key of the broker.
func nextPassword(key []byte, u *v1.User, present string) string {
	next := code(key, fmt.Sprintf("next\x00%s\x00%d\x00%s", u.UID, u.Spec.PasswordRevision, present))
	return base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(next)
}

// revisionText returns spec.passwordRevision in the form of the annotation: no annotation is the first one.
func revisionText(u *v1.User) string {
	if u.Spec.PasswordRevision == 0 {
		return ""
	}
	return strconv.Itoa(int(u.Spec.PasswordRevision))
}

// key returns a secret that only the operator and the broker know. A code under it represents a generated password,
// so that a status is no help in guessing the password.
func (r *Reconciler) key(ctx context.Context, s *scope) (key []byte, err error) {
	from, err := r.waysIn(ctx, s)
	if err != nil {
		return nil, err
	}
	for _, name := range []string{connection.KeyPassword, connection.KeyToken, corev1.TLSPrivateKeyKey} { // an external broker has one
		key = append(key, from.Data[name]...)
	}
	return key, nil
}

func code(key []byte, text string) []byte {
	m := hmac.New(sha256.New, key)
	m.Write([]byte(text))
	return m.Sum(nil)
}

// waysIn returns the Secret with which the operator connects to the broker: its administrator's, or the connection Secret.
func (r *Reconciler) waysIn(ctx context.Context, s *scope) (*corev1.Secret, error) {
	from, reader, name := &corev1.Secret{}, client.Reader(r), resource.AdminSecret(s.broker.Name)
	secret, external := connection.SecretOf(s.broker.Name)
	if external {
		reader, name = r.live, secret
	}
	err := reader.Get(ctx, types.NamespacedName{Namespace: s.broker.Namespace, Name: name}, from)
	if external && apierrors.IsNotFound(err) {
		return nil, connection.NoSecret(s.broker.Namespace, name)
	}
	if err != nil {
		return nil, fmt.Errorf("get the broker's endpoints: %w", err)
	}
	return from, nil
}

// newBroker makes an entry wait for a broker that is so new that it has no Secrets yet, or whose connection Secret is gone.
func (r *Reconciler) newBroker(e *entry, err error) error {
	var gone *connection.SecretError
	if errors.As(err, &gone) {
		e.unreached = true
		e.decide(condition.Waiting(refusal(err), gone.Text))
		return nil
	}
	if !apierrors.IsNotFound(err) {
		return fmt.Errorf("credentials of User %s: %w", e.ref(), err)
	}
	e.decide(condition.Waiting(condition.BrokerUnavailable, err.Error()))
	return nil
}

// bindingOf returns the wanted binding of a user.
func (r *Reconciler) bindingOf(ctx context.Context, s *scope, e *entry, u *v1.User) (*corev1.Secret, error) {
	from, err := r.waysIn(ctx, s)
	if err != nil {
		return nil, err
	}
	name := cmp.Or(u.Spec.ServiceAccountName, u.NameInBroker()) // any name goes with a token, but MQTT reads a virtual host before a colon
	var b *corev1.Secret
	if _, external := connection.SecretOf(s.broker.Name); external {
		b = resource.ExternalCredentialSecret(CredentialsSecret(u.Name), name, e.secret.password, from)
	} else {
		b = resource.CredentialSecret(s.broker, CredentialsSecret(u.Name), name, e.secret.password, from.Data[resource.KeyCA])
	}
	e.accessKey.addTo(b, s.broker, u)
	b.Namespace = u.Namespace // which may be another than the broker's
	b.OwnerReferences = []metav1.OwnerReference{{
		APIVersion: v1.GroupVersion.String(), Kind: "User", Name: u.Name, UID: u.UID, Controller: new(true),
	}}
	b.Annotations = map[string]string{}
	for key, value := range map[string]string{
		annotationSource: e.secret.source, annotationRevision: revisionText(u), annotationKeyRevision: keyRevisionText(u),
	} {
		if value != "" {
			b.Annotations[key] = value
		}
	}
	return b, nil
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
		return nil
	}
	return e.foreignBinding(u, nil)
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
		had, err := r.binding(ctx, u)
		if err != nil || had == nil { // the cache is behind: the next reconcile sees it
			return err
		}
		if !e.state.Ready {
			return r.updateAuthorities(ctx, s, u, had)
		}
		wanted, err := r.bindingOf(ctx, s, e, u)
		if gone := (*connection.SecretError)(nil); errors.As(err, &gone) {
			return nil // the new Secret has it
		}
		if err != nil {
			return client.IgnoreNotFound(err)
		}
		done := len(had.Data[keyNext]) == 0 && wanted.Annotations[annotationRevision] == had.Annotations[annotationRevision]
		if done && sameContent(wanted, had) && metav1.IsControlledBy(had, u) {
			return nil
		}
		return r.patchBinding(ctx, u, had, func(b *corev1.Secret) {
			b.Data, b.OwnerReferences = wanted.Data, wanted.OwnerReferences
			if b.Annotations == nil {
				b.Annotations = map[string]string{}
			}
			for _, key := range []string{annotationSource, annotationRevision, annotationKeyRevision} {
				delete(b.Annotations, key)
			}
			maps.Copy(b.Annotations, wanted.Annotations)
		})
	})
}

// updateAuthorities updates ca.crt alone. The clients of a User that is not Ready still use its binding, and a rotation of the
// broker's authority does not wait for them.
func (r *Reconciler) updateAuthorities(ctx context.Context, s *scope, u *v1.User, had *corev1.Secret) error {
	if !belongs(had, u) || !isFor(had, s.broker) {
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
		if b.Data[resource.KeyCA] = authorities; len(authorities) == 0 {
			delete(b.Data, resource.KeyCA)
		}
	})
}

// sameContent reports whether a binding has the wanted content, and from the right source.
func sameContent(wanted, had *corev1.Secret) bool {
	data := maps.Clone(had.Data)
	delete(data, keyNext)
	return maps.EqualFunc(wanted.Data, data, bytes.Equal) && wanted.Annotations[annotationSource] == had.Annotations[annotationSource]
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

// withPassword returns the spec of a user with the fields of passwords and keys, which are not part of digests.
func (e *entry) withPassword() (json.RawMessage, error) {
	spec, err := object.Decode[object.UserSpec](e.wanted)
	if err != nil {
		return nil, err
	}
	spec.PrimaryKey, spec.SecondaryKey, spec.NoKeys = e.accessKey.current, e.accessKey.previous, e.accessKey.removed
	if spec.NoPassword = e.secret == noPassword; spec.NoPassword {
		return json.Marshal(spec)
	}
	spec.Password, spec.PasswordHash = e.secret.password, namedHash(e.secret.hash)
	if o := e.object.(*v1.User).Spec.RotationOverlap; o != nil {
		spec.OverlapSeconds = int64(o.Duration / time.Second)
	}
	return json.Marshal(spec)
}

// secretNames returns the Secrets that an object reads, and the binding of a user or a device.
func secretNames(o v1.Topology) (names []string) {
	names = deviceSecretNames(o)
	for _, ref := range SecretsOf(o) {
		names = append(names, ref.Name)
	}
	u, ok := o.(*v1.User)
	if !ok {
		return names
	}
	names = append(names, CredentialsSecret(u.Name))
	if ref := u.Spec.PasswordSecretRef; ref != nil {
		names = append(names, ref.Name)
	}
	if ref := u.Spec.PasswordHashSecretRef; ref != nil {
		names = append(names, ref.Name)
	}
	return names
}

// secretChanged marks objects as dirty that depend on a Secret: users that read it or whose binding it is, and
// brokers that are reached by it.
func (r *Reconciler) secretChanged() handler.EventHandler {
	type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]
	changed := func(o client.Object) {
		instance := o.GetLabels()[resource.LabelInstance]
		switch o.GetName() {
		case resource.AdminSecret(instance), connection.AuthoritySecret(instance), resource.ServerSecret(instance):
		default:
			instance = "" // a binding concerns only its user
		}
		r.index.secretChanged(o.GetNamespace(), o.GetName(), instance)
	}
	return handler.Funcs{
		CreateFunc: func(_ context.Context, e event.CreateEvent, _ queue) { changed(e.Object) },
		DeleteFunc: func(_ context.Context, e event.DeleteEvent, _ queue) { changed(e.Object) },
		UpdateFunc: func(_ context.Context, e event.UpdateEvent, _ queue) {
			if e.ObjectOld.GetResourceVersion() != e.ObjectNew.GetResourceVersion() {
				changed(e.ObjectNew)
			}
		},
	}
}
