package topology

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// The Secret of a device is written before the broker is called, so that the broker never has a token that is lost. The broker gets only
// the hash of a token, or a certificate. Neither is a secret, so they may leave the namespace.

// DeviceSecret returns the name of the Secret with which a device connects.
func DeviceSecret(device string) string { return device + "-device-credentials" }

// annotationGivenToken marks a device's Secret whose token is a copy. The operator never keeps that as a generated one.
const annotationGivenToken = "messaging.turnstone.dev/given-token"

// A deviceCredential has a token, or a certificate in PEM form.
type deviceCredential struct {
	token, certificate string
	id                 string // in the broker; empty for no credential
}

func fingerprintOf(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

// tokenCredential returns no credential for a text that is no token.
func tokenCredential(text string) deviceCredential {
	token := strings.TrimSpace(text)
	if random, ok := strings.CutPrefix(token, object.DeviceTokenPrefix); !ok || len(random) < object.MinDeviceTokenBytes {
		return deviceCredential{}
	}
	return deviceCredential{token: token, id: fingerprintOf([]byte(token))}
}

// certificateCredential returns the first certificate in a text, if there is one.
func certificateCredential(text string) deviceCredential {
	for block, rest := pem.Decode(textfile.PEM([]byte(text))); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			return deviceCredential{certificate: string(pem.EncodeToMemory(block)), id: fingerprintOf(block.Bytes)}
		}
	}
	return deviceCredential{}
}

// deviceSecretNames returns the Secrets that a device reads and writes; none for another kind.
func deviceSecretNames(o v1.Topology) (names []string) {
	d, ok := o.(*v1.Device)
	if !ok {
		return nil
	}
	for _, ref := range []*v1.SecretKeyReference{d.Spec.TokenSecretRef, d.Spec.CertificateSecretRef} {
		if ref != nil {
			names = append(names, ref.Name)
		}
	}
	return append(names, DeviceSecret(d.Name))
}

// loadDeviceCredentials reads, or generates, the credential of every device, and writes its Secret.
func (r *Reconciler) loadDeviceCredentials(ctx context.Context, s *scope) {
	for _, e := range s.entries {
		d, ok := e.object.(*v1.Device)
		switch {
		case !ok || s.broker == nil || e.deleting || e.failed != nil:
		case e.follows != nil:
			e.decide(condition.Stuck(condition.ResourceConflict, fmt.Sprintf("Device %s declares the same device, which has one credential: delete one of them", e.follows.ref())))
			e.follows = nil
		case !e.decided:
			e.failed = r.loadDeviceCredential(ctx, s, e, d)
		}
	}
}

func (r *Reconciler) loadDeviceCredential(ctx context.Context, s *scope, e *entry, d *v1.Device) error {
	had, err := r.deviceSecret(ctx, d)
	if err != nil {
		return err
	}
	if had != nil && !isSecretOfDevice(had, d) {
		e.decide(condition.Stuck(condition.SecretNotFound, fmt.Sprintf("Secret %q exists and is not the operator's: delete it, or give the Device another name", had.Name)))
		return nil
	}
	switch {
	case d.Spec.TokenSecretRef != nil:
		want := fmt.Sprintf("%s and at least %d random characters", object.DeviceTokenPrefix, object.MinDeviceTokenBytes)
		err = r.loadGivenCredential(ctx, e, d.Spec.TokenSecretRef, tokenCredential, want)
	case d.Spec.CertificateSecretRef != nil:
		err = r.loadGivenCredential(ctx, e, d.Spec.CertificateSecretRef, certificateCredential, "a certificate in PEM form")
	case had != nil && had.Annotations[annotationGivenToken] == "":
		e.credential = tokenCredential(string(had.Data[resource.KeyDeviceToken]))
	}
	if err != nil || e.decided || e.planned {
		return err
	}
	if e.credential.id == "" {
		e.credential = tokenCredential(object.DeviceTokenPrefix + rand.Text() + rand.Text())
	}
	return r.writeDeviceSecret(ctx, s, e, d, had)
}

// deviceSecret returns the Secret of a device; nil if there is none. The cache may lack a new one, or one without the operator's labels.
func (r *Reconciler) deviceSecret(ctx context.Context, d *v1.Device) (*corev1.Secret, error) {
	had, key := &corev1.Secret{}, types.NamespacedName{Namespace: d.Namespace, Name: DeviceSecret(d.Name)}
	err := r.Get(ctx, key, had)
	if apierrors.IsNotFound(err) {
		err = r.live.Get(ctx, key, had)
	}
	if err != nil {
		return nil, client.IgnoreNotFound(fmt.Errorf("get Secret %s: %w", key, err))
	}
	return had, nil
}

// isSecretOfDevice reports whether a Secret belongs to a device or to an earlier device with its name, or was restored without its owner.
func isSecretOfDevice(s *corev1.Secret, d *v1.Device) bool {
	if owner := metav1.GetControllerOf(s); owner != nil {
		return owner.Kind == string(object.KindDevice) && owner.Name == d.Name
	}
	return s.Labels[resource.LabelManagedBy] == resource.ManagedBy && string(s.Data[resource.KeyDevice]) == d.NameInBroker()
}

func (r *Reconciler) loadGivenCredential(ctx context.Context, e *entry, ref *v1.SecretKeyReference, parse func(string) deviceCredential, want string) error {
	given, namespace := &corev1.Secret{}, e.object.GetNamespace()
	err := r.live.Get(ctx, types.NamespacedName{Namespace: namespace, Name: ref.Name}, given)
	if apierrors.IsNotFound(err) {
		e.decide(condition.Waiting(condition.SecretNotFound, fmt.Sprintf("Secret %q does not exist in namespace %q", ref.Name, namespace)))
		return nil
	}
	if err != nil {
		return fmt.Errorf("get Secret %s of Device %s: %w", ref.Name, e.ref(), err)
	}
	e.credential = parse(string(given.Data[ref.Key]))
	if e.credential.id == "" {
		e.decide(condition.Waiting(condition.SecretNotFound, fmt.Sprintf("key %q of Secret %q must have %s", ref.Key, ref.Name, want)))
	}
	return nil
}

// hasFleetIn reports whether devices can reach a virtual host. The operator does not know an external broker's fleets.
func (s *scope) hasFleetIn(vhost string) bool {
	return s.isExternal() || resource.FleetHost(s.broker, vhost) != ""
}

func (r *Reconciler) writeDeviceSecret(ctx context.Context, s *scope, e *entry, d *v1.Device, had *corev1.Secret) error {
	from, err := r.waysIn(ctx, s)
	if err != nil {
		return r.newBroker(e, err)
	}
	broker := s.broker
	if s.isExternal() {
		broker = nil
	}
	wanted := resource.DeviceSecret(broker, d, e.credential.token, e.credential.certificate, from.Data[resource.KeyCA])
	wanted.Name, wanted.Annotations = DeviceSecret(d.Name), map[string]string{}
	if d.Spec.TokenSecretRef != nil {
		wanted.Annotations[annotationGivenToken] = "true"
	}
	if had == nil {
		return r.Create(ctx, wanted)
	}
	isSameSource := had.Annotations[annotationGivenToken] == wanted.Annotations[annotationGivenToken]
	if isSameSource && maps.EqualFunc(had.Data, wanted.Data, bytes.Equal) && metav1.IsControlledBy(had, d) {
		return nil
	}
	changed := had.DeepCopy()
	delete(changed.Annotations, annotationGivenToken)
	maps.Copy(wanted.Annotations, changed.Annotations)
	changed.Data, changed.Annotations, changed.OwnerReferences = wanted.Data, wanted.Annotations, wanted.OwnerReferences
	if err := r.Patch(ctx, changed, client.MergeFromWithOptions(had, client.MergeFromWithOptimisticLock{})); err != nil {
		return fmt.Errorf("write the Secret of Device %s: %w", e.ref(), err)
	}
	return nil
}

// withCredential returns the spec of a device with its credential, which is no part of digests.
func (e *entry) withCredential() (json.RawMessage, error) {
	spec, err := object.Decode[object.DeviceSpec](e.wanted)
	if err != nil {
		return nil, err
	}
	spec.Certificate = e.credential.certificate
	if spec.Certificate == "" {
		spec.TokenID = e.credential.id
	}
	return json.Marshal(spec)
}
