package v1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// AllowedNamespaces chooses namespaces: those that are named, and those whose labels are selected.
// +kubebuilder:validation:XValidation:rule="has(self.names) || has(self.selector) || has(self.restricted)",message="allowedNamespaces needs names or a selector; an empty selector {} allows every namespace"
type AllowedNamespaces struct {
	// Names of namespaces whose objects may use every virtual host.
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=set
	// +optional
	Names []string `json:"names,omitempty"`
	// Selector chooses such Namespaces by label; an empty one matches all. An operator limited to specific namespaces
	// cannot read labels: use names instead.
	// +optional
	Selector *metav1.LabelSelector `json:"selector,omitempty"`
	// Administrators gives the namespaces of names and selector full control of the broker. Otherwise they are restricted, to all
	// virtual hosts.
	// +optional
	Administrators bool `json:"administrators,omitempty"`
	// Restricted are namespaces limited to some virtual hosts. A namespace matched by several entries gets their union.
	// +kubebuilder:validation:MaxItems=256
	// +listType=atomic
	// +optional
	Restricted []RestrictedNamespaces `json:"restricted,omitempty"`
}

// RestrictedNamespaces selects namespaces and limits their access to the broker. They cannot have an OperatorPolicy, and their
// Users cannot adopt other users.
// +kubebuilder:validation:XValidation:rule="has(self.names) || has(self.selector)",message="an entry of restricted needs names or a selector; an empty selector {} chooses every namespace"
type RestrictedNamespaces struct {
	// Names of namespaces.
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=set
	// +optional
	Names []string `json:"names,omitempty"`
	// Selector matches labels of Namespaces, as in allowedNamespaces.
	// +optional
	Selector *metav1.LabelSelector `json:"selector,omitempty"`
	// VirtualHosts that the namespaces may have and use, by their names in the broker; a trailing * matches any suffix.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=255
	// +listType=set
	VirtualHosts []string `json:"virtualHosts"`
	// Administrators lets Users have the tags administrator, monitoring and policymaker, which reach beyond virtualHosts.
	// +optional
	Administrators bool `json:"administrators,omitempty"`
}
