// Package v1 holds the Kubernetes API of Turnstone, group messaging.turnstone.dev: the broker itself and the objects
// of its topology. Types, defaults and the rules that an object shows by itself; an object's meaning is decided by the
// controllers and the broker.
//
// +kubebuilder:object:generate=true
// +groupName=messaging.turnstone.dev
package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// GroupVersion is that of every type in this package.
var GroupVersion = schema.GroupVersion{Group: "messaging.turnstone.dev", Version: "v1"}

// EarlierVersion is also served, with the same schema. Manifests and owner references may have it.
const EarlierVersion = "v1alpha1"

// IsServed reports whether the CRDs serve an apiVersion.
func IsServed(apiVersion string) bool {
	return apiVersion == GroupVersion.String() || apiVersion == GroupVersion.Group+"/"+EarlierVersion
}

// AddToScheme adds the types to a scheme.
func AddToScheme(s *runtime.Scheme) error {
	s.AddKnownTypes(GroupVersion, knownTypes()...)
	metav1.AddToGroupVersion(s, GroupVersion)
	return nil
}
