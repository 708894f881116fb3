package topology

import (
	"cmp"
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

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// A Rule is handled like a Link, whose ends are its webhooks.
//
// The translation of a Link has object.HiddenSecret for every value that comes from a Secret, so whatever prints it prints no secret.
// Only entry.link has the values, for one reconcile. Some of them, such as hosts, are part of the broker's digests, so only a reconcile
// knows the sum of a Link. The others are not, nor are the headers and the paths of URLs in the Link itself. So status.secretsVersion records
// which versions the broker has.

// linkKind and ruleKind are indexes in kinds.
var linkKind, ruleKind = kindIndex(object.KindLink), kindIndex(object.KindRule)

// isRunner reports whether the objects of a kind are of the type v1.Runner.
func isRunner(kind int) bool { return kind == linkKind || kind == ruleKind }

func link(o v1.Topology, sc *scope) (object.Object, error) {
	l := o.(*v1.Link)
	return runner(l, sc, object.KindLink, l.Spec, func(s *object.LinkSpec) *string {
		slices.Sort(s.Federation.Sets)
		return &s.User
	})
}

func rule(o v1.Topology, sc *scope) (object.Object, error) {
	r := o.(*v1.Rule)
	return runner(r, sc, object.KindRule, r.Spec, func(s *object.RuleSpec) *string { return &s.User })
}

// runner translates a Link or a Rule. The function finish completes the spec, and returns its user.
func runner[S any](o v1.Runner, sc *scope, kind object.Kind, given any, finish func(*S) (user *string)) (object.Object, error) {
	var spec S
	if err := resource.Overlay(&spec, given); err != nil { // the two specs have the same names, apart from references
		return object.Object{}, fmt.Errorf("spec: %w", err)
	}
	user := finish(&spec)
	if _, ref := o.ActsAs(); ref != nil {
		switch namespace, u := o.GetNamespace(), sc.users[types.NamespacedName{Namespace: o.GetNamespace(), Name: ref.Name}]; {
		case u != nil:
			*user = u.NameInBroker()
		case o.GetDeletionTimestamp().IsZero(): // the broker keeps a link whose user is gone, so its deletion needs no User
			return object.Object{}, &missingError{fmt.Sprintf("User %q does not exist in namespace %q, or belongs to another broker", ref.Name, namespace), userKey(namespace, ref.Name)}
		}
	}
	translated, err := object.New(kind, o.VirtualHost(), o.NameInBroker(), spec)
	if err != nil {
		return translated, err
	}
	ends := o.Ends()
	return ChangeEnds(translated, func(name string, e *object.LinkEnd) error {
		for _, f := range secretFieldsOf(ends[name], e) {
			f.set(object.HiddenSecret)
		}
		return nil
	})
}

// ChangeEnds returns a link or a rule with changed ends. They come in a fixed order, with their names in v1.Runner.
func ChangeEnds(o object.Object, change func(name string, e *object.LinkEnd) error) (_ object.Object, err error) {
	var spec any
	if o.Kind == object.KindLink {
		var s object.LinkSpec
		if s, err = object.Decode[object.LinkSpec](o); err == nil {
			spec, err = &s, cmp.Or(change(v1.SourceEnd, &s.Source), change(v1.TargetEnd, &s.Target))
		}
	} else {
		var s object.RuleSpec
		if s, err = object.Decode[object.RuleSpec](o); err == nil {
			spec, err = &s, s.ChangeWebhooks(func(i int, e *object.LinkEnd) error { return change(v1.ActionEnd(i), e) })
		}
	}
	if err != nil {
		return o, err
	}
	o.Spec, err = json.Marshal(spec)
	return o, err
}

// A secretField is a field of a link whose value comes from a Secret.
type secretField struct {
	ref v1.SecretKeyReference
	set func(value string)
}

// secretFieldsOf returns the fields of an end for which a Link names Secrets, in a fixed order.
func secretFieldsOf(given v1.LinkEnd, e *object.LinkEnd) (fields []secretField) {
	add := func(ref *v1.SecretKeyReference, to *string) {
		if ref != nil {
			fields = append(fields, secretField{*ref, func(value string) { *to = value }})
		}
	}
	addPEM := func(ref *v1.SecretKeyReference, to *string) {
		if ref != nil {
			fields = append(fields, secretField{*ref, func(value string) { *to = string(textfile.PEM([]byte(value))) }})
		}
	}
	if ref := given.UserRef; ref != nil {
		if given.TLS == nil || given.TLS.CASecretRef == nil {
			addPEM(&v1.SecretKeyReference{Name: secretOfUser + ref.Name, Key: resource.KeyCA}, &e.TLS.CA)
		}
		given.URLSecretRef = &v1.SecretKeyReference{Name: secretOfUser + ref.Name, Key: schemeOf(given.Protocol)}
	}
	if ref := given.URLSecretRef; ref != nil {
		fields = append(fields, secretField{*ref, func(value string) { e.URLs = SplitURLs(value) }})
	}
	add(given.PasswordSecretRef, &e.Password)
	if t := given.TLS; t != nil {
		addPEM(t.CASecretRef, &e.TLS.CA)
		addPEM(t.CertificateSecretRef, &e.TLS.Certificate)
		addPEM(t.KeySecretRef, &e.TLS.Key)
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

// SecretsOf returns the keys of Secrets that a Link or a Rule names; none for other kinds.
func SecretsOf(o v1.Topology) (refs []v1.SecretKeyReference) {
	r, ok := o.(v1.Runner)
	if !ok {
		return nil
	}
	ends := r.Ends()
	for _, name := range slices.Sorted(maps.Keys(ends)) {
		for _, f := range secretFieldsOf(ends[name], new(object.LinkEnd)) {
			refs = append(refs, f.ref)
		}
	}
	return refs
}

// Conceal returns a broker's object without the values that its Kubernetes object takes from Secrets. The result can be shown, and
// compared with the result of Translate.
func Conceal(o v1.Topology, there object.Object) object.Object {
	r, ok := o.(v1.Runner)
	if !ok {
		return there
	}
	ends := r.Ends()
	hidden, _ := ChangeEnds(there, func(name string, e *object.LinkEnd) error { // an invalid spec has no canonical form either, so it is not shown
		conceal(ends[name], e)
		return nil
	})
	return hidden
}

// ShowsURLs reports whether the URLs in a broker are the given ones, as far as it shows them.
func ShowsURLs(shown, given []string) bool {
	return slices.EqualFunc(shown, given, func(a, b string) bool { return object.HideURL(a) == object.HideURL(b) })
}

func conceal(given v1.LinkEnd, e *object.LinkEnd) {
	for _, text := range []*string{&e.TLS.CA, &e.TLS.Certificate} {
		if *text != "" {
			*text = object.HiddenSecret
		}
	}
	if given.UserRef != nil {
		e.TLS.CA = object.HiddenSecret
	}
	if len(e.URLs) == 0 || given.URLSecretRef == nil && given.UserRef == nil {
		if !ShowsURLs(e.URLs, given.URLs) && len(e.URLs) > 0 {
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
func (e *entry) concealChange(c *v1.PlannedChange) {
	r, ok := e.object.(v1.Runner)
	if !ok {
		return
	}
	side, field, _ := strings.Cut(c.Field, ".")
	given := r.Ends()[side]
	hide := func(values ...*string) {
		for _, v := range values {
			if *v != "" {
				*v = `"` + object.HiddenSecret + `"`
			}
		}
	}
	switch isURL := strings.HasPrefix(field, "urls"); {
	case e.kind.name == object.KindRule && strings.Contains(c.Field+c.Old+c.New, "webhook"):
		hide(&c.Old, &c.New)
	case side != v1.SourceEnd && side != v1.TargetEnd:
	case field == "", field == "tls", field == "tls.ca", field == "tls.certificate", (given.URLSecretRef != nil || given.UserRef != nil) && (isURL || field == "username"):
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
		if l, ok := e.object.(v1.Runner); ok && (!e.decided || e.follows != nil) && !e.deleting && e.failed == nil {
			e.failed = r.resolve(ctx, s, e, l, read)
		}
	}
}

// resolve gives an entry the spec of its link with the values of its Secrets, and the sum of that spec.
func (r *Reconciler) resolve(ctx context.Context, s *scope, e *entry, l v1.Runner, read map[types.NamespacedName]*corev1.Secret) error {
	refuse := func(why condition.State) { e.follows = nil; e.decide(why) }
	if name := misusedPrefix(l); name != "" {
		refuse(condition.Stuck(condition.Invalid, fmt.Sprintf("%q is not the name of a Secret: name a User in the end's userRef", name)))
		return nil
	}
	var versions []string
	values := make(map[v1.SecretKeyReference]string)
	for _, ref := range SecretsOf(l) {
		if user, ok := strings.CutPrefix(ref.Name, secretOfUser); ok {
			value, version, why, err := r.valueOfUser(ctx, s, l.GetNamespace(), user, ref.Key)
			if why != nil {
				refuse(*why)
			}
			if why != nil || err != nil {
				return err
			}
			values[ref], versions = value, append(versions, version)
			continue
		}
		name := types.NamespacedName{Namespace: l.GetNamespace(), Name: ref.Name}
		if read[name] == nil {
			given := &corev1.Secret{}
			if err := r.live.Get(ctx, name, given); err != nil && !apierrors.IsNotFound(err) {
				return fmt.Errorf("get Secret %q of %s %s: %w", name.Name, e.kind.name, e.ref(), err)
			}
			read[name] = given
		}
		given := read[name]
		if why := unusable(given, name, ref.Key); why != nil {
			refuse(*why)
			return nil
		}
		values[ref] = string(given.Data[ref.Key])
		versions = append(versions, sourceOf(fmt.Sprintf("%s/%s", given.UID, given.ResourceVersion), ref.Key, name.Name))
	}
	ends := l.Ends()
	resolved, err := ChangeEnds(e.wanted, func(name string, end *object.LinkEnd) error {
		versions = append(versions, inlineSecrets(name, end)...)
		for _, f := range secretFieldsOf(ends[name], end) {
			f.set(values[f.ref])
		}
		if given := ends[name]; given.UserRef != nil && !isSecure(end.URLs[0]) && (given.TLS == nil || given.TLS.CASecretRef == nil) {
			end.TLS.CA = ""
		}
		return end.SetURLs(end.URLs...)
	})
	if err != nil {
		refuse(condition.Stuck(condition.Invalid, "urls or urlSecretRef: "+err.Error()))
		return nil
	}
	if e.link = resolved.Spec; len(versions) > 0 {
		e.secret.version = object.SumOf([]byte(strings.Join(versions, separator))).String()
	}
	e.sum, err = resolved.Sum()
	return err
}

// inlineSecrets returns the values that the broker hides, and that an end has in its own spec.
func inlineSecrets(name string, e *object.LinkEnd) (values []string) {
	secrets := e.Secrets()
	for _, field := range slices.Sorted(maps.Keys(secrets)) {
		if secrets[field] != object.HiddenSecret {
			values = append(values, name, field, secrets[field])
		}
	}
	return values
}

// unusable returns why a link cannot have a key of a Secret; nil if it can. A link sends the value to an address of its author's
// choice, and that author may lack the permission to read Secrets. So it needs labelShared, also in the broker's own namespace.
func unusable(given *corev1.Secret, name types.NamespacedName, key string) *condition.State {
	switch {
	case given.UID == "":
		return new(condition.Waiting(condition.SecretNotFound, fmt.Sprintf("Secret %q does not exist in namespace %q", name.Name, name.Namespace)))
	case given.Labels[labelShared] != "true":
		return new(condition.Waiting(condition.SecretNotShared, fmt.Sprintf("a link or a rule can send Secret %q to any address: label it %s=true to allow that", name.Name, labelShared)))
	case strings.TrimSpace(string(given.Data[key])) == "":
		return new(condition.Waiting(condition.SecretNotFound, fmt.Sprintf("Secret %q has no key %q, or it is empty", name.Name, key)))
	}
	return nil
}

// isOnce reports whether an object is a link that the broker deletes when it has moved its messages.
func isOnce(o v1.Topology) bool {
	l, ok := o.(*v1.Link)
	return ok && l.Spec.Mode == string(object.LinkOnce)
}

// driftPolicyOf returns the policy that applies to an object. A link of mode once would move more messages each time it came back,
// and the broker deletes a ban that has ended.
func driftPolicyOf(o v1.Topology) v1.DriftPolicy {
	if isOnce(o) || HasExpired(o) {
		return v1.DriftIgnore
	}
	return o.Managed().DriftPolicy
}
