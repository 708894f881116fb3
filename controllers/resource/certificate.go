package resource

import (
	"cmp"
	"fmt"
	"net"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// CertificateSource returns the source of a broker's certificate in the form of AnnotationSource.
func CertificateSource(b *v1.MessageBroker) string {
	switch t := b.Spec.TLS; {
	case t == nil:
		return ""
	case t.SecretRef != nil:
		return "secret/" + t.SecretRef.Name
	case t.IssuerRef != nil:
		return strings.Join([]string{strings.ToLower(t.IssuerRef.Kind), t.IssuerRef.Name}, "/")
	}
	return ""
}

// AnswersTo returns why the Secret of an issued certificate belongs to an earlier request: cert-manager leaves the
// previous certificate in it until the issuer has signed the next one. It is empty if it belongs to the current request.
func AnswersTo(b *v1.MessageBroker, r Reach, issuer v1.IssuerReference, issued *corev1.Secret) string {
	const name, kind = "cert-manager.io/issuer-name", "cert-manager.io/issuer-kind"
	if by := issued.Annotations[name]; by != "" && (by != issuer.Name || cmp.Or(issued.Annotations[kind], "Issuer") != issuer.Kind) {
		return fmt.Sprintf("the present one is of %s %q", cmp.Or(issued.Annotations[kind], "Issuer"), by)
	}
	if missing := Pair(issued).Missing(issuedNames(b, r)); len(missing) > 0 {
		return "the present one is not for " + strings.Join(missing, ", ")
	}
	return ""
}

// Certificate returns the request for a certificate of cert-manager. It is unstructured: the cluster may not have cert-manager.
func Certificate(b *v1.MessageBroker, r Reach, issuer v1.IssuerReference) *unstructured.Unstructured {
	u := Foreign(b, CertificateKind, b.Name)
	var names, addresses []string
	for _, n := range issuedNames(b, r) {
		if net.ParseIP(n) != nil {
			addresses = append(addresses, n)
		} else {
			names = append(names, n)
		}
	}
	spec := map[string]any{
		"secretName":     IssuedSecret(b.Name),
		"secretTemplate": map[string]any{"labels": table(Labels(b.Name)), "annotations": table(notPruned)}, // the operator watches Secrets with these labels
		"dnsNames":       list(names),
		"usages":         []any{"digital signature", "server auth"},
		"privateKey":     map[string]any{"algorithm": "ECDSA", "size": int64(256), "rotationPolicy": "Always"},
		"issuerRef":      map[string]any{"name": issuer.Name, "kind": issuer.Kind, "group": issuer.Group},
	}
	if len(addresses) > 0 {
		spec["ipAddresses"] = list(addresses)
	}
	u.Object["spec"] = spec
	return u
}

const gatewayGroup = "gateway.networking.k8s.io"

// Kinds that the cluster may not have, or that are too rare to be cached.
var (
	CertificateKind = schema.GroupVersionKind{Group: "cert-manager.io", Version: "v1", Kind: "Certificate"}
	HTTPRouteKind   = schema.GroupVersionKind{Group: gatewayGroup, Version: "v1", Kind: "HTTPRoute"}
	TCPRouteKind    = schema.GroupVersionKind{Group: gatewayGroup, Version: "v1", Kind: "TCPRoute"}
	TLSRouteKind    = schema.GroupVersionKind{Group: gatewayGroup, Version: "v1", Kind: "TLSRoute"}
	IngressKind     = schema.GroupVersionKind{Group: "networking.k8s.io", Version: "v1", Kind: "Ingress"}
)

// Foreign returns an object of such a kind without a spec.
func Foreign(b *v1.MessageBroker, kind schema.GroupVersionKind, name string) *unstructured.Unstructured {
	u := &unstructured.Unstructured{}
	u.SetGroupVersionKind(kind)
	u.SetNamespace(b.Namespace)
	u.SetName(name)
	u.SetLabels(Labels(b.Name))
	return u
}

func list(texts []string) []any {
	out := make([]any, len(texts))
	for i, t := range texts {
		out[i] = t
	}
	return out
}

func table(texts map[string]string) map[string]any {
	out := make(map[string]any, len(texts))
	for key, t := range texts {
		out[key] = t
	}
	return out
}
