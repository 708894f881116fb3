package resource

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// notPruned are annotations of objects that may outlive their broker and so may have no owner. If Argo CD tracks by
// the label app.kubernetes.io/instance, it considers such an object part of the Application with the broker's name,
// and would prune it, since it is not in Git.
var notPruned = map[string]string{
	"argocd.argoproj.io/compare-options": "IgnoreExtraneous",
	"argocd.argoproj.io/sync-options":    "Prune=false,Delete=false",
}

// KeepFromPruning gives an object that may have no owner the annotations of notPruned, unless it has others of these names.
func KeepFromPruning(o metav1.Object) {
	o.SetAnnotations(labels.Merge(notPruned, o.GetAnnotations()))
}

// secretKeys returns all keys that the operator writes into the Secrets of a broker. Other keys belong to other clients.
func secretKeys() []string {
	keys := []string{
		"type", "provider", "host", keyHosts, "port", "ports", KeyUsername, KeyPassword,
		KeyCA, corev1.TLSCertKey, corev1.TLSPrivateKeyKey, KeyFormer, KeyClientCA, KeyClientCRL, keyRotation, keyNextCert, keyNextKey,
	}
	for _, p := range ports {
		if !p.is(overHTTP) {
			keys = append(keys, p.urlKey())
		}
	}
	for _, listener := range tlsListeners {
		cert, key := listenerKeys(listener)
		keys = append(keys, cert, key)
	}
	return keys
}

// RenewSecret changes a Secret of a broker to the wanted one, and keeps additions of other clients.
func RenewSecret(s, wanted *corev1.Secret) {
	if s.Data == nil {
		s.Data = map[string][]byte{}
	}
	for _, key := range secretKeys() {
		delete(s.Data, key)
	}
	maps.Copy(s.Data, wanted.Data)
	s.Labels = labels.Merge(s.Labels, wanted.Labels)
	delete(s.Annotations, AnnotationSource)
	s.Annotations = labels.Merge(s.Annotations, wanted.Annotations)
	KeepFromPruning(s)
	s.OwnerReferences = slices.DeleteFunc(s.OwnerReferences, func(r metav1.OwnerReference) bool {
		return v1.IsServed(r.APIVersion) && r.Kind == "MessageBroker"
	})
	s.OwnerReferences = append(s.OwnerReferences, wanted.OwnerReferences...)
}
