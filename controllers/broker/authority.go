package broker

import (
	"bytes"
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/certificate"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// A rotation has all of its state in the authority's Secret, and each step is one write of that Secret, so it continues after a
// restart of the operator. The other Secrets follow from the authority and the bundle. A phase ends when they have had its content
// for the overlap and the broker is Ready: a pod on a node that cannot read Secrets is not ready. Neither pods nor clients
// report which authorities they trust, so there is no better sign than time.

const (
	defaultOverlap = time.Hour
	minOverlap     = 5 * time.Minute // a kubelet updates a mounted Secret within two minutes
)

// keepAuthority maintains the broker's authority: it renews one that is due, and advances a requested rotation. A new broker waits for an
// authority that the spec names.
func (s *scope) keepAuthority(ctx context.Context) (wait, error) {
	old, err := s.secret(ctx, resource.Authority(s.broker, certificate.Pair{}, nil))
	if err != nil {
		return wait{}, err
	}
	s.authority, s.trusted, s.rotation = resource.Pair(old), old.Data[resource.KeyCA], resource.NotedRotation(old)
	if old.UID == "" {
		s.rotation.Revision, _ = s.requestedRotation()
	}
	given, no, err := s.givenAuthority(ctx)
	switch isUsable := s.authority.Usable(s.now) == nil; {
	case err != nil:
		return wait{}, err
	case authoritySecret(s.broker) == "":
		if s.authority.Due(s.now) {
			s.authority, err = s.newAuthority()
		}
	case !isUsable && no != nil:
		return wait{no.reason, no.message, no.after}, nil
	case !isUsable:
		s.authority = given
	}
	if err == nil {
		err = s.rotateAuthority(ctx, given)
	}
	if err != nil {
		return wait{}, err
	}
	return wait{}, s.storeAuthority(ctx, old)
}

// authoritySecret returns the name of spec.tls.authority.secretRef; empty if there is none.
func authoritySecret(b *v1.MessageBroker) string {
	if t := b.Spec.TLS; t != nil && t.Authority != nil && t.Authority.SecretRef != nil {
		return t.Authority.SecretRef.Name
	}
	return ""
}

// givenAuthority returns the authority that the spec names; the zero value if it names none, or with a trouble.
func (s *scope) givenAuthority(ctx context.Context) (certificate.Pair, *trouble, error) {
	name := authoritySecret(s.broker)
	if name == "" {
		return certificate.Pair{}, nil, nil
	}
	secret, no, err := s.foreignSecret(ctx, name)
	if err != nil {
		return certificate.Pair{}, nil, err
	}
	if no == nil {
		given, err := certificate.GivenAuthority(resource.Pair(secret), s.now)
		if err == nil {
			return given, nil, nil
		}
		no = &trouble{condition.SecretUnusable, fmt.Sprintf("Secret %q of spec.tls.authority.secretRef: %v", name, err), true, pollInterval}
	}
	s.noteTrouble(condition.CredentialsReady, no)
	return certificate.Pair{}, no, nil
}

func (s *scope) storeAuthority(ctx context.Context, old *corev1.Secret) error {
	s.trusted = certificate.Bundle(s.authority, s.trusted, s.now)
	wanted := resource.Authority(s.broker, s.authority, s.trusted)
	if err := resource.NoteRotation(wanted, s.rotation); err != nil {
		return err
	}
	if _, err := s.keep(ctx, old, wanted); err != nil {
		return err
	}
	s.noteRotation()
	return nil
}

func (s *scope) newAuthority() (certificate.Pair, error) {
	name := fmt.Sprintf("turnstone %s", s.key())
	if n := s.rotation.Revision; n > 0 { // some clients choose among trusted authorities by the name alone
		name += fmt.Sprintf(" %d", n)
	}
	return certificate.NewAuthority(name, s.now)
}

// requestedRotation returns spec.tls.authority with its defaults.
func (s *scope) requestedRotation() (revision int32, overlap time.Duration) {
	t := s.broker.Spec.TLS
	if t == nil || t.Authority == nil {
		return 0, defaultOverlap
	}
	overlap, err := t.Authority.Overlap.Parse()
	if err != nil { // unset: the schema refuses other texts
		overlap = defaultOverlap
	}
	return t.Authority.Revision, max(overlap, minOverlap)
}

// rotateAuthority takes at most one step of a rotation. A rotation that has begun ends before the next one begins. Given is
// the authority that the spec names, if there is one.
func (s *scope) rotateAuthority(ctx context.Context, given certificate.Pair) (err error) {
	r := &s.rotation
	revision, overlap := s.requestedRotation()
	isGiven := authoritySecret(s.broker) != ""
	switch {
	case r.Phase != certificate.Settled:
	case given.Certificate != nil && !bytes.Equal(given.Certificate, s.authority.Certificate):
		*r = certificate.Rotation{Revision: r.Revision, Phase: certificate.Trusting, Next: given}
	case revision > r.Revision:
		*r = certificate.Rotation{Revision: revision, Phase: certificate.Trusting}
	default:
		return nil
	}
	if revision >= r.Revision || isGiven {
		r.Overlap = overlap
	}
	if r.Phase == certificate.Trusting {
		switch {
		case given.Certificate != nil && !bytes.Equal(given.Certificate, r.Next.Certificate):
			r.Next = given
			r.Since = time.Time{}
		case isGiven && r.Next.Usable(s.now) != nil: // the Secret has to provide it
			return nil
		case !isGiven && r.Next.Due(s.now): // there is none yet, or it is damaged
			if r.Next, err = s.newAuthority(); err != nil {
				return err
			}
			r.Since = time.Time{}
		}
		s.trusted = certificate.Bundle(r.Next, s.trusted, s.now)
	}
	switch published, err := s.rotationPublished(ctx); {
	case err != nil:
		return err
	case !published:
		r.Since = time.Time{}
	case r.Since.IsZero():
		r.Since = s.now.UTC().Truncate(time.Second)
	case s.now.Before(r.Since.Add(r.Overlap)) || !meta.IsStatusConditionTrue(s.broker.Status.Conditions, condition.Ready):
	case r.Phase == certificate.Trusting:
		s.authority, *r = r.Next, certificate.Rotation{Revision: r.Revision, Phase: certificate.Retiring, Overlap: r.Overlap}
	default:
		s.trusted, *r = nil, certificate.Rotation{Revision: r.Revision}
	}
	return nil
}

// rotationPublished reports whether the Secrets that pods and clients read have the content of the rotation's phase.
func (s *scope) rotationPublished(ctx context.Context) (bool, error) {
	server, err := s.secret(ctx, resource.Server(s.broker, resource.Shown{}))
	if err != nil {
		return false, err
	}
	shown := resource.ReadShown(server)
	var secrets []*corev1.Secret
	if shown.Source == "" {
		secrets = append(secrets, resource.Server(s.broker, shown), resource.CredentialSecret(s.broker, resource.DefaultUserSecret(s.broker.Name), "", "", nil))
	}
	if s.clustered {
		secrets = append(secrets, resource.PeersSecret(s.broker, certificate.Pair{}, nil))
	}
	retiring := s.rotation.Phase == certificate.Retiring
	outdated := func(p certificate.Pair) bool { return retiring && p.IssuedByAny(s.trusted) && !p.IssuedBy(s.authority) }
	for _, wanted := range secrets {
		secret, err := s.secret(ctx, wanted)
		if err != nil || outdated(resource.Pair(secret)) || !bytes.Contains(secret.Data[resource.KeyCA], s.rotation.Next.Certificate) {
			return false, err
		}
	}
	for _, own := range shown.Listeners {
		if outdated(own) {
			return false, nil
		}
	}
	return true, nil
}

// noteRotation sets the condition AuthorityRotated.
func (s *scope) noteRotation() {
	r := s.rotation
	when := fmt.Sprintf("%s after all Secrets are updated", r.Overlap)
	if !r.Since.IsZero() {
		when = fmt.Sprintf("at %s, or later when the broker is Ready", r.Since.Add(r.Overlap).Format(time.RFC3339))
	}
	reverted := ""
	next := fmt.Sprintf("the authority of revision %d", r.Revision)
	secret := authoritySecret(s.broker)
	requested, _ := s.requestedRotation()
	if secret != "" {
		next = "the authority of Secret " + secret
	} else if requested < r.Revision {
		reverted = fmt.Sprintf(". A rotation cannot be taken back, and only a revision above %d begins another", r.Revision)
	}
	switch {
	case r.Phase == certificate.Trusting:
		s.note(condition.AuthorityRotated, metav1.ConditionUnknown, condition.TrustingNew, fmt.Sprintf(
			"%s begins to sign %s: until then, give clients the new ca.crt of Secret %s", next, when, resource.AuthoritySecret(s.broker.Name))+reverted)
	case r.Phase == certificate.Retiring:
		s.note(condition.AuthorityRotated, metav1.ConditionUnknown, condition.RetiringOld, fmt.Sprintf(
			"%s signs; earlier authorities leave ca.crt %s", next, when)+reverted)
	case r.Revision > 0 && secret == "":
		s.note(condition.AuthorityRotated, metav1.ConditionTrue, condition.Rotated, fmt.Sprintf("the authority of revision %d has replaced all earlier authorities", r.Revision)+reverted)
	default:
		s.clear(condition.AuthorityRotated)
	}
}
