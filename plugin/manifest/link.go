package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/controllers/topology"
)

func link(o object.Object, s object.LinkSpec) (v1.Topology, error) {
	return Link(o.VirtualHost, s)
}

// Link returns the Kubernetes object for the spec of a link, without its passwords, keys and certificates.
func Link(vhost string, s object.LinkSpec) (*v1.Link, error) {
	if len(s.StandbyFor.URLs) > 0 {
		return nil, errors.New("a Link has no standbyFor: finish the migration, or remove that field")
	}
	out := &v1.Link{}
	err := resource.Overlay(&out.Spec, s)
	out.Spec.VHost = vhost
	return out, err
}

// linkSecret returns the name of the Secret that an exported Link or Rule needs.
func linkSecret(l v1.Runner, s Source) string {
	return l.GetName() + "-" + strings.ToLower(string(s.Kind))
}

// referToSecrets gives a Link or a Rule a reference for each secret of its source: the one that is declared in Kubernetes, or else a key
// of linkSecret.
func referToSecrets(l v1.Runner, s Source) error {
	var declared map[string]v1.LinkEnd
	if own, ok := s.Declared.(v1.Runner); ok {
		declared = own.Ends()
	}
	unknown, ends := s.Ref != "" && s.Declared == nil, l.Ends() // its URLs may come from a Secret
	_, err := topology.ChangeEnds(s.Object, func(name string, has *object.LinkEnd) error {
		out := ends[name]
		secretEnd{linkSecret(l, s), name, has, new(declared[name]), unknown}.refer(&out)
		l.SetEnd(name, out)
		return nil
	})
	return err
}

// A secretEnd is an end of a link whose secrets become references.
type secretEnd struct {
	secret, side string
	has          *object.LinkEnd
	declared     *v1.LinkEnd
	hidesURLs    bool
}

// ref returns the reference for a value; nil if there is no value.
func (e secretEnd) ref(value, key string, declared *v1.SecretKeyReference) *v1.SecretKeyReference {
	if value == "" {
		return nil
	}
	return cmp.Or(declared, &v1.SecretKeyReference{Name: e.secret, Key: e.side + "-" + key})
}

func (e secretEnd) refer(out *v1.LinkEnd) {
	has, declared := e.has, e.declared
	if declared.UserRef != nil {
		out.UserRef, out.URLs, out.Username, out.VHost, out.TLS = declared.UserRef, nil, "", "", declared.TLS
		return
	}
	out.PasswordSecretRef = e.ref(has.Password, "password", declared.PasswordSecretRef)
	switch {
	case len(has.URLs) == 0:
	case declared.URLSecretRef != nil || e.hidesURLs: // they have the login, too
		out.URLs, out.URLSecretRef = nil, e.ref(has.URLs[0], "url", declared.URLSecretRef)
		if out.Username = declared.Username; declared.PasswordSecretRef == nil {
			out.PasswordSecretRef = nil
		}
	case topology.ShowsURLs(has.URLs, declared.URLs):
		out.URLs = declared.URLs
		if has.Username == object.HiddenSecret {
			out.Username = declared.Username
		}
	case has.Username == object.HiddenSecret: // the URL in the Secret must have it
		out.URLs, out.URLSecretRef, out.Username = nil, e.ref(has.URLs[0], "url", nil), ""
	case slices.ContainsFunc(has.URLs, mayHaveToken):
		out.URLs, out.URLSecretRef = nil, e.ref(has.URLs[0], "url", nil)
	}
	if t, was := out.TLS, cmp.Or(declared.TLS, &v1.LinkTLS{}); t != nil {
		t.CASecretRef = e.ref(has.TLS.CA, "ca.crt", was.CASecretRef)
		t.CertificateSecretRef = e.ref(has.TLS.Certificate, "tls.crt", was.CertificateSecretRef)
		t.KeySecretRef = e.ref(has.TLS.Key, "tls.key", was.KeySecretRef)
	}
	if h, was := out.HTTP, cmp.Or(declared.HTTP, &v1.LinkWebhook{}); h != nil {
		h.SigningKeySecretRef = e.ref(has.HTTP.SigningKey, "signing-key", was.SigningKeySecretRef)
		h.SecretRefs = make(map[string]v1.SecretKeyReference)
		for name := range has.HTTP.Secrets {
			h.SecretRefs[name] = cmp.Or(was.SecretRefs[name], *e.ref(object.HiddenSecret, "secret-"+name, nil))
		}
		e.referToHeaders(h, was)
	}
}

// referToHeaders replaces the value of each header that the broker hides: by the declared one, or else by a secret.
func (e secretEnd) referToHeaders(h, declared *v1.LinkWebhook) {
	secrets := e.has.Secrets()
	for name := range h.Headers {
		if _, isSecret := secrets["http.headers."+strings.ToLower(name)]; !isSecret {
			continue
		}
		if value, ok := declared.Headers[name]; ok {
			h.Headers[name] = value
			continue
		}
		secret := "header-" + notInKey.ReplaceAllString(strings.ToLower(name), "-")
		h.Headers[name], h.SecretRefs[secret] = "${secret."+secret+"}", *e.ref(object.HiddenSecret, secret, nil)
	}
}

// notInKey matches the characters of a header's name that the name of a secret cannot have.
var notInKey = regexp.MustCompile(`[^a-z0-9_-]`)

// mayHaveToken reports whether a URL has a query, or is a web service's URL with a path.
func mayHaveToken(text string) bool {
	u, err := url.Parse(text)
	return err != nil || u.RawQuery != "" || strings.HasPrefix(u.Scheme, "http") && len(u.Path) > 1
}

// missingSecret returns what the user must create for an exported Link; empty if it needs nothing.
func missingSecret(l v1.Runner, s Source) string {
	var declared []v1.SecretKeyReference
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
		linkSecret(l, s), strings.Join(keys, ", "))
}
