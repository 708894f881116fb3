package broker

import (
	"bytes"
	"context"
	"fmt"
	"math/big"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/certificate"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// certificateState is what the step certificates leaves in the scope.
type certificateState struct {
	authority  certificate.Pair
	trusted    []byte // the authority, and earlier ones that are still valid
	rotation   certificate.Rotation
	bundle     []byte // authorities by which clients verify the shown certificate
	renewal    time.Time
	expires    time.Time
	serial     string
	serverName string // a name for which the certificate is valid
}

// certificates maintains the broker's authority, and the Secret that the pod mounts, with the certificate of the source that
// the spec names. The broker reads changed files again, so a renewal restarts nothing. Unusable certificates never get there.
func certificates(ctx context.Context, s *scope) (wait, error) {
	if w, err := s.keepAuthority(ctx); w.reason != "" || err != nil {
		return w, err
	}
	old, err := s.secret(ctx, resource.Server(s.broker, resource.Shown{}))
	if err != nil {
		return wait{}, err
	}
	was := resource.ReadShown(old)
	next, err := s.certificate(ctx, was)
	if err != nil {
		return wait{}, err
	}
	if w, err := s.clientAuthorities(ctx, was, &next); w.reason != "" || err != nil {
		return w, err
	}
	if err := s.listenerCertificates(ctx, was, &next); err != nil {
		return wait{}, err
	}
	if _, err := s.keep(ctx, old, resource.Server(s.broker, next)); err != nil {
		return wait{}, err
	}
	return wait{}, s.showing(next)
}

// peerCertificate maintains the certificate that the pods show to each other. They read it for each new connection. One of a former
// authority stays until it is due, or until a rotation retires that authority: by then every pod trusts the next.
func peerCertificate(ctx context.Context, s *scope) (wait, error) {
	if !s.clustered {
		return wait{}, nil
	}
	old, err := s.secret(ctx, resource.PeersSecret(s.broker, certificate.Pair{}, nil))
	if err != nil {
		return wait{}, err
	}
	pair := resource.Pair(old)
	if pair.Due(s.now) || !pair.IsPeerOf(s.trusted, s.now) || s.rotation.Phase == certificate.Retiring && !pair.IssuedBy(s.authority) {
		if pair, err = s.authority.IssuePeer(s.now); err != nil {
			return wait{}, err
		}
	}
	_, err = s.keep(ctx, old, resource.PeersSecret(s.broker, pair, s.trusted))
	return wait{}, err
}

// showing sets the status of the certificate in use, and the time of the next check.
func (s *scope) showing(next resource.Shown) error {
	leaf, err := next.Leaf()
	if err != nil {
		return err
	}
	s.bundle, s.expires, s.serial = next.CA, leaf.NotAfter, serialText(leaf.SerialNumber)
	s.serverName = nameFor(next.Admin(), resource.Host(s.key()))
	if s.now.Before(leaf.NotAfter) { // an expired one has no end to wait for
		s.renewal = leaf.NotAfter
	}
	if next.Source == "" {
		s.renewal, err = next.Renewal()
	}
	for _, own := range next.Listeners {
		if at, err := own.Renewal(); err == nil && own.IssuedBy(s.authority) && (s.renewal.IsZero() || at.Before(s.renewal)) {
			s.renewal = at
		}
	}
	return err
}

func serialText(n *big.Int) string { return fmt.Sprintf("%X", n) }

func (s *scope) reach() resource.Reach {
	return resource.Reach{ClusterDomain: s.ClusterDomain, External: s.external}
}

// certificate returns the next certificate to show. As long as the source that the spec names provides no usable
// one, that is the previous one, or one of the broker's own authority.
func (s *scope) certificate(ctx context.Context, was resource.Shown) (next resource.Shown, err error) {
	source := resource.CertificateSource(s.broker)
	if err := s.dropCertificate(ctx); err != nil {
		return next, err
	}
	var no *trouble
	switch t := s.broker.Spec.TLS; {
	case source == "":
		next, err = s.ownCertificate(was)
		s.clear(condition.CertificateReady)
	case t.SecretRef != nil:
		next, no, err = s.givenCertificate(ctx, t.SecretRef.Name)
	default:
		next, no, err = s.issuedCertificate(ctx, *t.IssuerRef)
	}
	if err != nil {
		return next, err
	}
	switch {
	case no != nil:
		s.noteTrouble(condition.CertificateReady, no)
		if next.Source != "" {
			break
		}
		if was.Source != source {
			s.hold(no)
		}
		next = was
		if was.Source == "" || was.Usable(time.Time{}) != nil {
			next, err = s.ownCertificate(was)
		}
	case source != "":
		next.Source = source
		s.note(condition.CertificateReady, metav1.ConditionTrue, condition.InUse, s.inUse(next))
	}
	next.Former = was.Former
	if len(was.Certificate) > 0 && !bytes.Equal(was.Certificate, next.Certificate) && !was.IssuedByAny(s.trusted) {
		next.Former = certificate.Former(was.Pair, was.Former, s.now)
	}
	return next, err
}

// inUse returns a message for users about their certificate in use.
func (s *scope) inUse(next resource.Shown) string {
	text := fmt.Sprintf("the certificate of %s is served", next.Source)
	if missing := next.Missing(resource.BoundNames(s.broker)); len(missing) > 0 {
		text += fmt.Sprintf("; it is not for %s, so clients that connect by that name and verify it refuse it", strings.Join(missing, ", "))
	}
	return text
}

// ownCertificate returns a certificate of the broker's own authority, the current one as long as it is usable.
func (s *scope) ownCertificate(was resource.Shown) (resource.Shown, error) {
	names, own := resource.ServerNames(s.broker, s.reach()), was.Pair
	if own.Due(s.now) || !own.Serves(s.authority, names) {
		var err error
		if own, err = s.authority.Issue(names, s.now); err != nil {
			return resource.Shown{}, err
		}
	}
	return resource.Shown{Pair: own, CA: s.trusted}, nil
}

// givenCertificate returns the certificate in the Secret of a user.
func (s *scope) givenCertificate(ctx context.Context, name string) (resource.Shown, *trouble, error) {
	secret, no, err := s.foreignSecret(ctx, name)
	if no != nil || err != nil {
		return resource.Shown{}, no, err
	}
	next, no := s.usable(secret, fmt.Sprintf("Secret %q", name), "put a certificate and its key, in PEM, into tls.crt and tls.key")
	return next, no, nil
}

// usable returns the certificate of a Secret, or why it cannot be used.
func (s *scope) usable(secret *corev1.Secret, whose, remedy string) (resource.Shown, *trouble) {
	for _, key := range []string{corev1.TLSCertKey, corev1.TLSPrivateKeyKey} {
		if len(secret.Data[key]) == 0 {
			return resource.Shown{}, &trouble{condition.SecretNotFound, fmt.Sprintf("%s has no key %q, or it is empty: %s", whose, key, remedy), true, pollInterval}
		}
	}
	next := resource.Shown{Pair: resource.Pair(secret), CA: textfile.PEM(secret.Data[resource.KeyCA])}
	if err := next.Usable(s.now); err != nil {
		return next, &trouble{condition.CertificateUnusable, fmt.Sprintf("%s: %v: %s", whose, err, remedy), true, pollInterval}
	}
	if len(next.CA) > 0 {
		if err := certificate.CheckAuthorities(next.CA); err != nil {
			return next, &trouble{condition.CertificateUnusable, fmt.Sprintf("%s: key %q: %v: %s", whose, resource.KeyCA, err, "put the authority there, or leave it out"), true, pollInterval}
		}
	}
	return next, nil
}

// foreignSecret returns a Secret that is not the operator's.
func (s *scope) foreignSecret(ctx context.Context, name string) (*corev1.Secret, *trouble, error) {
	secret := &corev1.Secret{}
	err := s.Live.Get(ctx, types.NamespacedName{Namespace: s.broker.Namespace, Name: name}, secret)
	if apierrors.IsNotFound(err) {
		return nil, &trouble{condition.SecretNotFound, fmt.Sprintf("Secret %q does not exist in namespace %q: create it", name, s.broker.Namespace), false, pollInterval}, nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("get Secret %s: %w", name, err)
	}
	return secret, nil, nil
}

// listenerCertificates adds the certificates of single listeners to the common one. If a Secret is unusable, the
// certificate in use stays.
func (s *scope) listenerCertificates(ctx context.Context, was resource.Shown, next *resource.Shown) error {
	next.Listeners = nil
	t := s.broker.Spec.TLS
	if t == nil {
		return nil
	}
	for _, l := range t.Listeners {
		before := was.Listeners[l.Listener]
		pair, err := s.listenerCertificate(ctx, l, before)
		if err != nil {
			return err
		}
		if next.Listeners == nil {
			next.Listeners = map[string]certificate.Pair{}
		}
		next.Listeners[l.Listener] = pair
		if l.Listener == resource.AdminListener && len(before.Certificate) > 0 && !bytes.Equal(before.Certificate, pair.Certificate) && !before.IssuedByAny(s.trusted) {
			next.Former = certificate.Former(before, next.Former, s.now) // the broker shows it until it has read the next one
		}
	}
	return nil
}

func (s *scope) listenerCertificate(ctx context.Context, l v1.ListenerCertificate, before certificate.Pair) (certificate.Pair, error) {
	if l.SecretRef != nil {
		given, no, err := s.givenCertificate(ctx, l.SecretRef.Name)
		if no == nil || err != nil {
			return given.Pair, err
		}
		s.note(condition.CertificateReady, metav1.ConditionFalse, no.reason, fmt.Sprintf("listener %s: %s", l.Listener, no.message))
		s.again(no.after)
		if len(before.Certificate) > 0 {
			return before, nil
		}
	}
	own, err := s.ownCertificate(resource.Shown{Pair: before})
	return own.Pair, err
}

// clientAuthorities adds the authorities that verify clients' certificates. If they are unusable, those in use stay;
// if there are none yet the broker waits, since it would not ask clients for the required certificates.
func (s *scope) clientAuthorities(ctx context.Context, was resource.Shown, next *resource.Shown) (wait, error) {
	next.ClientCA, next.ClientCRL = nil, nil
	t := s.broker.Spec.TLS
	if t == nil || t.ClientAuthentication == nil {
		return wait{}, nil
	}
	a := t.ClientAuthentication
	parts := []clientPart{{a.CASecretRef.Name, a.CASecretRef.Key, certificate.CheckAuthorities, was.ClientCA, &next.ClientCA}}
	if a.CRLSecretRef != nil {
		check := func(lists []byte) error { return certificate.CheckRevocations(lists, next.ClientCA) }
		parts = append(parts, clientPart{a.CRLSecretRef.Name, a.CRLSecretRef.Key, check, was.ClientCRL, &next.ClientCRL})
	}
	for _, p := range parts {
		no, err := p.read(ctx, s)
		if err != nil {
			return wait{}, err
		}
		if no == nil {
			continue
		}
		s.noteTrouble(condition.CertificateReady, no)
		*p.to = p.was
		if p.to == &next.ClientCRL && len(p.was) > 0 && p.check(p.was) != nil { // the former lists do not fit the new authorities
			next.ClientCA = was.ClientCA
		}
		if len(p.was) == 0 || p.check(p.was) != nil { // a new pod could not start
			return wait{no.reason, no.message, no.after}, nil
		}
	}
	if next.ClientCRL == nil {
		return wait{}, nil
	}
	if err := certificate.CheckExpiry(next.ClientCRL, next.ClientCA, s.now); err != nil { // the other authorities' lists still apply
		s.note(condition.CertificateReady, metav1.ConditionFalse, condition.ClientCAUnusable, fmt.Sprintf("Secret %q: %v", a.CRLSecretRef.Name, err))
		s.again(pollInterval)
	}
	return wait{}, nil
}

// clientPart is one key of a Secret by which clients are verified.
type clientPart struct {
	secret, key string
	check       func([]byte) error
	was         []byte
	to          *[]byte
}

func (p clientPart) read(ctx context.Context, s *scope) (*trouble, error) {
	secret, no, err := s.foreignSecret(ctx, p.secret)
	if no != nil || err != nil {
		return no, err
	}
	content := textfile.PEM(secret.Data[p.key])
	if len(content) == 0 {
		return &trouble{condition.SecretNotFound, fmt.Sprintf("Secret %q has no key %q, or it is empty: spec.tls.clientAuthentication reads it", p.secret, p.key), true, pollInterval}, nil
	}
	if err := p.check(content); err != nil {
		return &trouble{condition.ClientCAUnusable, fmt.Sprintf("Secret %q, key %q: %v", p.secret, p.key, err), true, pollInterval}, nil
	}
	*p.to = content
	return nil, nil
}

// issuedCertificate requests a certificate from an issuer of cert-manager, and reads the result. No failure there
// blocks a serving broker. A trouble returned together with a source concerns a certificate that is usable meanwhile.
func (s *scope) issuedCertificate(ctx context.Context, issuer v1.IssuerReference) (resource.Shown, *trouble, error) {
	wanted := resource.Certificate(s.broker, s.reach(), issuer)
	if err := s.apply(ctx, wanted); err != nil {
		return resource.Shown{}, s.kindMissing(ctx, err, condition.CertManagerMissing, "install cert-manager, or name a Secret in spec.tls.secretRef"), ctx.Err()
	}
	secret := &corev1.Secret{}
	err := s.Live.Get(ctx, types.NamespacedName{Namespace: s.broker.Namespace, Name: resource.IssuedSecret(s.broker.Name)}, secret)
	if err != nil && !apierrors.IsNotFound(err) {
		return resource.Shown{}, nil, fmt.Errorf("get Secret %s: %w", resource.IssuedSecret(s.broker.Name), err)
	}
	if len(secret.Data[corev1.TLSCertKey]) == 0 {
		return resource.Shown{}, s.issuerPending(ctx, wanted, issuer, ""), nil
	}
	next, no := s.usable(secret, fmt.Sprintf("Secret %q of %s %q", secret.Name, issuer.Kind, issuer.Name), "delete it, and cert-manager recreates it")
	if no != nil {
		return next, no, nil
	}
	if former := resource.AnswersTo(s.broker, s.reach(), issuer, secret); former != "" {
		no = s.issuerPending(ctx, wanted, issuer, "; "+former)
		next.Source = resource.CertificateSource(s.broker) // it is usable meanwhile
	}
	return next, no, nil
}

// issuerPending returns the trouble that an issuer has not signed the requested certificate, with cert-manager's message.
func (s *scope) issuerPending(ctx context.Context, asked *unstructured.Unstructured, issuer v1.IssuerReference, former string) *trouble {
	said := ""
	if o, found, err := s.observe(ctx, asked); err == nil && found {
		said = readyMessage(o)
	}
	return &trouble{condition.IssuerPending, fmt.Sprintf(
		"%s %q has not issued a certificate%s%s: look at Certificate %s/%s and its CertificateRequest, and whether the issuer exists",
		issuer.Kind, issuer.Name, said, former, s.broker.Namespace, s.broker.Name), false, pollInterval}
}

// kindMissing returns the trouble for a failed call if the cluster does not have the kind.
func (s *scope) kindMissing(_ context.Context, err error, reason, remedy string) *trouble {
	if noSuchKind(err) {
		return &trouble{reason, "the cluster does not know the kind: " + remedy, true, refusedEvery}
	}
	if no, _ := refused(err, "the API server rejects an object generated from the spec"); no != nil {
		return no
	}
	return &trouble{condition.ReconcileFailed, err.Error(), false, pollInterval}
}

// dropCertificate deletes the Certificate of an earlier spec that named an issuer.
func (s *scope) dropCertificate(ctx context.Context) error {
	if t := s.broker.Spec.TLS; t != nil && t.IssuerRef != nil || !s.noteIsOld(condition.CertificateReady) {
		return nil
	}
	return s.remove(ctx, resource.Foreign(s.broker, resource.CertificateKind, s.broker.Name))
}

// referenced returns the Secrets of users that a broker reads.
func referenced(b *v1.MessageBroker) (names []string) {
	for _, f := range resource.LoginFiles(b) {
		names = append(names, f.Secret)
	}
	if b.Spec.Backup != nil && b.Spec.Backup.S3.SecretName != "" {
		names = append(names, b.Spec.Backup.S3.SecretName)
	}
	if b.Spec.Restore != nil && b.Spec.Restore.S3.SecretName != "" {
		names = append(names, b.Spec.Restore.S3.SecretName)
	}
	if c := b.Spec.Credentials; c != nil {
		for _, from := range []*v1.PasswordReference{c.Admin, c.DefaultUser} {
			if from != nil {
				names = append(names, from.Name)
			}
		}
		if c.EncryptionKey != nil {
			names = append(names, c.EncryptionKey.Name)
		}
	}
	t := b.Spec.TLS
	if t == nil {
		return names
	}
	if name := authoritySecret(b); name != "" {
		names = append(names, name)
	}
	if t.SecretRef != nil {
		names = append(names, t.SecretRef.Name)
	}
	for _, l := range t.Listeners {
		if l.SecretRef != nil {
			names = append(names, l.SecretRef.Name)
		}
	}
	if a := t.ClientAuthentication; a != nil {
		names = append(names, a.CASecretRef.Name)
		if a.CRLSecretRef != nil {
			names = append(names, a.CRLSecretRef.Name)
		}
	}
	return names
}

func trimmed(s string) string { return strings.TrimRight(strings.TrimSpace(s), ".") }
