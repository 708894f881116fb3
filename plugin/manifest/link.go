package manifest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/api/v1alpha1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/topology"
)

func link(o object.Object, s object.LinkSpec) (v1alpha1.Topology, error) {
	return Link(o.VirtualHost, s)
}

// Link returns the Kubernetes object for the spec of a link, without its passwords, keys and certificates.
func Link(vhost string, s object.LinkSpec) (*v1alpha1.Link, error) {
	text, err := json.Marshal(s) // the two specs have the same names, apart from those
	if err != nil {
		return nil, err
	}
	out := &v1alpha1.Link{}
	if err := json.Unmarshal(text, &out.Spec); err != nil {
		return nil, err
	}
	out.Spec.VHost = vhost
	return out, nil
}

// linkSecret returns the name of the Secret that an exported Link needs.
func linkSecret(l *v1alpha1.Link) string { return l.Name + "-link" }

// referToSecrets gives a Link a reference for each secret of its source: the one that is declared in Kubernetes, or else a key of
// linkSecret.
func referToSecrets(l *v1alpha1.Link, s Source) error {
	spec, err := object.Decode[object.LinkSpec](s.Object)
	if err != nil {
		return err
	}
	var declared v1alpha1.LinkSpec
	if s.Declared != nil {
		declared = s.Declared.Spec
	}
	unknown := s.Ref != "" && s.Declared == nil // its URLs may come from a Secret
	secretEnd{linkSecret(l), "source", &spec.Source, &declared.Source, unknown}.refer(&l.Spec.Source)
	secretEnd{linkSecret(l), "target", &spec.Target, &declared.Target, unknown}.refer(&l.Spec.Target)
	return nil
}

// A secretEnd is an end of a link whose secrets become references.
type secretEnd struct {
	secret, side string
	has          *object.LinkEnd
	declared     *v1alpha1.LinkEnd
	hidesURLs    bool
}

// ref returns the reference for a value; nil if there is no value.
func (e secretEnd) ref(value, key string, declared *v1alpha1.SecretKeyReference) *v1alpha1.SecretKeyReference {
	if value == "" {
		return nil
	}
	return cmp.Or(declared, &v1alpha1.SecretKeyReference{Name: e.secret, Key: e.side + "-" + key})
}

func (e secretEnd) refer(out *v1alpha1.LinkEnd) {
	has, declared := e.has, e.declared
	out.PasswordSecretRef = e.ref(has.Password, "password", declared.PasswordSecretRef)
	switch {
	case len(has.URLs) == 0:
	case declared.URLSecretRef != nil || e.hidesURLs: // they have the login, too
		out.URLs, out.URLSecretRef = nil, e.ref(has.URLs[0], "url", declared.URLSecretRef)
		if out.Username = declared.Username; declared.PasswordSecretRef == nil {
			out.PasswordSecretRef = nil
		}
	case !slices.Equal(has.URLs, declared.URLs) && slices.ContainsFunc(has.URLs, mayHaveToken):
		out.URLs, out.URLSecretRef = nil, e.ref(has.URLs[0], "url", nil)
	}
	if t, was := out.TLS, cmp.Or(declared.TLS, &v1alpha1.LinkTLS{}); t != nil {
		t.CASecretRef = e.ref(has.TLS.CA, "ca.crt", was.CASecretRef)
		t.CertificateSecretRef = e.ref(has.TLS.Certificate, "tls.crt", was.CertificateSecretRef)
		t.KeySecretRef = e.ref(has.TLS.Key, "tls.key", was.KeySecretRef)
	}
	if h, was := out.HTTP, cmp.Or(declared.HTTP, &v1alpha1.LinkWebhook{}); h != nil {
		h.SigningKeySecretRef = e.ref(has.HTTP.SigningKey, "signing-key", was.SigningKeySecretRef)
		h.SecretRefs = make(map[string]v1alpha1.SecretKeyReference)
		for name := range has.HTTP.Secrets {
			h.SecretRefs[name] = cmp.Or(was.SecretRefs[name], *e.ref(object.HiddenSecret, "secret-"+name, nil))
		}
	}
}

// mayHaveToken reports whether a URL has a query, or is a web service's URL with a path.
func mayHaveToken(text string) bool {
	u, err := url.Parse(text)
	return err != nil || u.RawQuery != "" || strings.HasPrefix(u.Scheme, "http") && len(u.Path) > 1
}

// missingSecret returns what the user must create for an exported Link; empty if it needs nothing.
func missingSecret(l *v1alpha1.Link, s Source) string {
	var declared []v1alpha1.SecretKeyReference
	if s.Declared != nil {
		declared = topology.SecretsOf(s.Declared)
	}
	var keys []string
	for _, ref := range topology.SecretsOf(l) {
		if !slices.Contains(declared, ref) {
			keys = append(keys, ref.Key)
		}
	}
	if len(keys) == 0 {
		return ""
	}
	return fmt.Sprintf("secrets are not written into manifests: create Secret %s with the label messaging.turnstone.dev/shared=true and the keys %s",
		linkSecret(l), strings.Join(keys, ", "))
}
