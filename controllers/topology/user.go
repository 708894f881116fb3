package topology

import (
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

// Annotations and keys of the binding beside those of the specification.
const (
	// annotationSource is the sourceOf the user's own Secret from which the password or hash came that was sent to the broker.
	annotationSource = "messaging.turnstone.dev/password-source"
	// annotationRevision is the spec.passwordRevision whose password the binding has.
	annotationRevision = "messaging.turnstone.dev/password-revision"
	// annotationCopied marks a password that once came from a Secret of users. It is replaced when the binding is to be shared.
	annotationCopied = "messaging.turnstone.dev/password-copied"
)

// secret has the password of a user for the broker and for its binding.
type secret struct {
	password, hash string
	// version identifies the password without revealing it.
	version string
	// source is the value of annotationSource, empty for generated passwords.
	source string
	// copied means that the binding keeps a password whose source the User no longer names.
	copied bool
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
	if err := checkTemplate(u.SecretTemplate()); err != nil {
		e.follows = nil
		e.decide(condition.Stuck(condition.Invalid, err.Error()))
		return nil
	}
	had, exists, err := r.sourceBinding(ctx, e, u)
	if err != nil || e.state.Reason == condition.SecretNotFound {
		return err
	}
	if had != nil && !metav1.IsControlledBy(had, u) && !r.isFor(ctx, s, had) {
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
	if err != nil || e.decided || e.planned || exists {
		return err
	}
	return r.makeBinding(ctx, s, e, u)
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
	case given.Labels[labelShared] != "true" && e.object.(*v1.User).SecretTemplate().Metadata.Labels[labelShared] == "true":
		e.decide(condition.Waiting(condition.SecretNotShared, fmt.Sprintf("spec.secret would share the password of Secret %q: label that %s=true to allow it", name, labelShared)))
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
	// An edited password shows by the URLs beside it, which the binding of an external broker or a load balancer may lack.
	external := s.isExternal() || u.SecretTemplate().Endpoint == v1.EndpointExternal
	if source := sourceOf(present, ref.Key, ref.Name); !external && had != nil && present != "" && had.Annotations[annotationSource] == source {
		e.secret = secret{password: string(had.Data[resource.KeyPassword]), version: present, source: source}
		if wanted, err := r.bindingOf(ctx, s, e, u); err == nil && isUpToDate(had, wanted) {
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
	e.secret.copied = had != nil && had.Annotations[annotationSource]+had.Annotations[annotationCopied] != ""
	wouldLeak := e.secret.copied && u.SecretTemplate().Metadata.Labels[labelShared] == "true"
	if had != nil && (e.secret.password == "" || wouldLeak || had.Annotations[annotationRevision] != revisionText(u)) {
		e.secret.copied = false
		e.secret.password = nextPassword(key, u, cmp.Or(e.secret.password, had.ResourceVersion))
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
	if gone, ok := errors.AsType[*connection.SecretError](err); ok {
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

// withPassword returns the spec of a user with the fields of passwords and keys, which are not part of digests.
func (e *entry) withPassword() (json.RawMessage, error) {
	spec, err := object.Decode[object.UserSpec](e.wanted)
	if err != nil {
		return nil, err
	}
	spec.PrimaryKey, spec.SecondaryKey, spec.NoKeys = e.accessKey.current, e.accessKey.previous, e.accessKey.removed || e.revokesKeys
	if spec.NoPassword = e.secret == noPassword; spec.NoPassword {
		return json.Marshal(spec)
	}
	spec.Password, spec.PasswordHash = e.secret.password, namedHash(e.secret.hash)
	if o := e.object.(*v1.User).Spec.RotationOverlap; o != nil && !e.revokes {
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
	names = append(names, u.SecretTemplate().Name)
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
		case resource.AdminSecret(instance), resource.AuthoritySecret(instance), resource.ServerSecret(instance):
		default:
			instance = "" // a binding concerns only its user
		}
		r.index.secretChanged(o.GetNamespace(), o.GetName(), instance)
		if owner := metav1.GetControllerOf(o); owner != nil && owner.Kind == "User" {
			r.index.secretChanged(o.GetNamespace(), secretOfUser+owner.Name, "")
		}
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
