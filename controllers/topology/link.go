package topology

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/turnstone-mq/turnstone/api/v1alpha1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// The translation of a Link has object.HiddenSecret for every value that comes from a Secret, so whatever prints it prints no secret.
// Only entry.link has the values, for one reconcile. Some of them, such as URLs, are part of the broker's digests, so only a reconcile
// knows the sum of a Link. The others are not, so status.secretsVersion records which versions the broker has.

// linkKind is the index of links in kinds.
var linkKind = kindIndex(object.KindLink)

func link(o v1alpha1.Topology, sc *scope) (object.Object, error) {
	l := o.(*v1alpha1.Link)
	var spec object.LinkSpec
	text, err := json.Marshal(l.Spec) // the two specs have the same names, apart from references
	if err == nil {
		err = json.Unmarshal(text, &spec)
	}
	if err != nil {
		return object.Object{}, fmt.Errorf("spec: %w", err)
	}
	if ref := l.Spec.UserRef; ref != nil {
		switch u := sc.users[types.NamespacedName{Namespace: l.Namespace, Name: ref.Name}]; {
		case u != nil:
			spec.User = u.NameInBroker()
		case l.DeletionTimestamp.IsZero(): // the broker keeps a link whose user is gone, so its deletion needs no User
			return object.Object{}, &missingError{fmt.Sprintf("User %q does not exist in namespace %q", ref.Name, l.Namespace), userKey(l.Namespace, ref.Name)}
		}
	}
	slices.Sort(spec.Federation.Sets)
	for _, f := range secretFields(l, &spec) {
		f.set(object.HiddenSecret)
	}
	return object.New(object.KindLink, l.Spec.VHost, l.NameInBroker(), spec)
}

// A secretField is a field of a link whose value comes from a Secret.
type secretField struct {
	ref v1alpha1.SecretKeyReference
	set func(value string)
}

// secretFields returns the fields of a spec for which a Link names Secrets, in a fixed order.
func secretFields(l *v1alpha1.Link, spec *object.LinkSpec) []secretField {
	return append(secretFieldsOf(&l.Spec.Source, &spec.Source), secretFieldsOf(&l.Spec.Target, &spec.Target)...)
}

func secretFieldsOf(given *v1alpha1.LinkEnd, e *object.LinkEnd) (fields []secretField) {
	add := func(ref *v1alpha1.SecretKeyReference, to *string) {
		if ref != nil {
			fields = append(fields, secretField{*ref, func(value string) { *to = value }})
		}
	}
	if ref := given.URLSecretRef; ref != nil {
		fields = append(fields, secretField{*ref, func(value string) { e.URLs = SplitURLs(value) }})
	}
	add(given.PasswordSecretRef, &e.Password)
	if t := given.TLS; t != nil {
		add(t.CASecretRef, &e.TLS.CA)
		add(t.CertificateSecretRef, &e.TLS.Certificate)
		add(t.KeySecretRef, &e.TLS.Key)
	}
	if h := given.HTTP; h != nil {
		add(h.SigningKeySecretRef, &e.HTTP.SigningKey)
		e.HTTP.Secrets = make(map[string]string)
		for _, name := range slices.Sorted(maps.Keys(h.SecretRefs)) {
			fields = append(fields, secretField{h.SecretRefs[name], func(value string) { e.HTTP.Secrets[name] = value }})
		}
	}
	return fields
}

// nextAMQP is where the Secrets of RabbitMQ's topology operator begin another URL. Other commas may be part of a URL.
var nextAMQP = regexp.MustCompile(`,\s*(amqps?://)`)

// SplitURLs returns the URLs in the value of a urlSecretRef.
func SplitURLs(value string) []string { return strings.Fields(nextAMQP.ReplaceAllString(value, " $1")) }

// SecretsOf returns the keys of Secrets that a Link names; none for other kinds.
func SecretsOf(o v1alpha1.Topology) (refs []v1alpha1.SecretKeyReference) {
	if l, ok := o.(*v1alpha1.Link); ok {
		for _, f := range secretFields(l, &object.LinkSpec{}) {
			refs = append(refs, f.ref)
		}
	}
	return refs
}

// Conceal returns a broker's object without the values that its Kubernetes object takes from Secrets. The result can be shown, and
// compared with the result of Translate.
func Conceal(o v1alpha1.Topology, there object.Object) object.Object {
	l, ok := o.(*v1alpha1.Link)
	if !ok {
		return there
	}
	spec, err := object.Decode[object.LinkSpec](there)
	if err != nil {
		return there // it has no canonical form either, so it is not shown
	}
	conceal(&l.Spec.Source, &spec.Source)
	conceal(&l.Spec.Target, &spec.Target)
	if hidden, err := object.New(there.Kind, there.VirtualHost, there.Name, spec); err == nil {
		there.Spec = hidden.Spec
	}
	return there
}

func conceal(given *v1alpha1.LinkEnd, e *object.LinkEnd) {
	for _, text := range []*string{&e.TLS.CA, &e.TLS.Certificate} {
		if *text != "" {
			*text = object.HiddenSecret
		}
	}
	if len(e.URLs) == 0 || given.URLSecretRef == nil {
		if !slices.Equal(e.URLs, given.URLs) && len(e.URLs) > 0 {
			e.URLs = []string{e.Location()} // a former spec may have taken them from a Secret
		}
		return
	}
	e.URLs, e.Username = []string{object.HiddenSecret}, given.Username
	if given.PasswordSecretRef == nil {
		e.Password = ""
	}
}

// concealChange hides the values of a planned change that may come from a Secret, or may have come from one under a former spec.
func (e *entry) concealChange(c *v1alpha1.PlannedChange) {
	l, ok := e.object.(*v1alpha1.Link)
	if !ok {
		return
	}
	side, field, _ := strings.Cut(c.Field, ".")
	given := &l.Spec.Source
	if side == "target" {
		given = &l.Spec.Target
	}
	hide := func(values ...*string) {
		for _, v := range values {
			if *v != "" {
				*v = `"` + object.HiddenSecret + `"`
			}
		}
	}
	switch isURL := strings.HasPrefix(field, "urls"); {
	case side != "source" && side != "target":
	case field == "", field == "tls", field == "tls.ca", field == "tls.certificate", given.URLSecretRef != nil && (isURL || field == "username"):
		hide(&c.Old, &c.New)
	case isURL:
		hide(&c.Old)
	}
}

// loadLinkSecrets reads the Secrets of every link. A link whose Secret is missing waits for it, and stays in the broker as it is.
func (r *Reconciler) loadLinkSecrets(ctx context.Context, s *scope) {
	if s.broker == nil {
		return
	}
	read := make(map[types.NamespacedName]*corev1.Secret)
	for _, e := range s.entries {
		if l, ok := e.object.(*v1alpha1.Link); ok && (!e.decided || e.follows != nil) && !e.deleting && e.failed == nil {
			e.failed = r.resolve(ctx, e, l, read)
		}
	}
}

// resolve gives an entry the spec of its link with the values of its Secrets, and the sum of that spec.
func (r *Reconciler) resolve(ctx context.Context, e *entry, l *v1alpha1.Link, read map[types.NamespacedName]*corev1.Secret) error {
	spec, err := object.Decode[object.LinkSpec](e.wanted)
	if err != nil {
		return err
	}
	refuse := func(why condition.State) { e.follows = nil; e.decide(why) }
	var versions []string
	for _, f := range secretFields(l, &spec) {
		name := types.NamespacedName{Namespace: l.Namespace, Name: f.ref.Name}
		if read[name] == nil {
			given := &corev1.Secret{}
			if err := r.live.Get(ctx, name, given); err != nil && !apierrors.IsNotFound(err) {
				return fmt.Errorf("get Secret %q of Link %s: %w", name.Name, e.ref(), err)
			}
			read[name] = given
		}
		given := read[name]
		if why := unusable(given, name, f.ref.Key); why != nil {
			refuse(*why)
			return nil
		}
		f.set(string(given.Data[f.ref.Key]))
		versions = append(versions, sourceOf(fmt.Sprintf("%s/%s", given.UID, given.ResourceVersion), f.ref.Key, name.Name))
	}
	for _, end := range []*object.LinkEnd{&spec.Source, &spec.Target} {
		if err := end.SetURLs(end.URLs...); err != nil {
			refuse(condition.Stuck(condition.Invalid, "urls or urlSecretRef: "+err.Error()))
			return nil
		}
	}
	resolved := e.wanted
	if resolved.Spec, err = json.Marshal(spec); err != nil {
		return err
	}
	if e.link = resolved.Spec; len(versions) > 0 {
		e.secret.version = object.SumOf([]byte(strings.Join(versions, separator))).String()
	}
	e.sum, err = resolved.Sum()
	return err
}

// unusable returns why a link cannot have a key of a Secret; nil if it can. A link sends the value to an address of its author's
// choice, and that author may lack the permission to read Secrets. So it needs labelShared, also in the broker's own namespace.
func unusable(given *corev1.Secret, name types.NamespacedName, key string) *condition.State {
	switch {
	case given.UID == "":
		return new(condition.Waiting(condition.SecretNotFound, fmt.Sprintf("Secret %q does not exist in namespace %q", name.Name, name.Namespace)))
	case given.Labels[labelShared] != "true":
		return new(condition.Waiting(condition.SecretNotShared, fmt.Sprintf("a link can send Secret %q to any address: label it %s=true to allow that", name.Name, labelShared)))
	case strings.TrimSpace(string(given.Data[key])) == "":
		return new(condition.Waiting(condition.SecretNotFound, fmt.Sprintf("Secret %q has no key %q, or it is empty", name.Name, key)))
	}
	return nil
}

// isOnce reports whether an object is a link that the broker deletes when it has moved its messages.
func isOnce(o v1alpha1.Topology) bool {
	l, ok := o.(*v1alpha1.Link)
	return ok && l.Spec.Mode == string(object.LinkOnce)
}

// driftPolicyOf returns the policy that applies to an object. A link of mode once would move more messages each time it came back.
func driftPolicyOf(o v1alpha1.Topology) v1alpha1.DriftPolicy {
	if isOnce(o) {
		return v1alpha1.DriftIgnore
	}
	return o.Managed().DriftPolicy
}

// awaitLinkSupport keeps links from a broker that does not know the kind, which might refuse their whole batch.
func (s *scope) awaitLinkSupport() {
	if s.brokerState.knowsLinks {
		return
	}
	for _, e := range s.entries {
		if e.kind.name == object.KindLink && !e.decided {
			e.released = e.deleting
			e.decide(condition.Waiting(condition.BrokerUnavailable, "this version of the broker has no links: upgrade it"))
		}
	}
}
