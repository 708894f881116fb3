package v1

import corev1 "k8s.io/api/core/v1"

// Resources are the requests and limits of a container.
type Resources struct {
	// +kubebuilder:validation:XValidation:rule="!('memory' in self) || type(self['memory']) == int || !self['memory'].endsWith('m') || !quantity(self['memory']).isLessThan(quantity('1Mi')) || oldSelf.hasValue() && 'memory' in oldSelf.value() && self['memory'] == oldSelf.value()['memory']",optionalOldSelf=true,message="the suffix m means thousandths of a byte, so memory of 512m is half a byte: write 512Mi"
	// +optional
	Requests corev1.ResourceList `json:"requests,omitempty"`
	// +kubebuilder:validation:XValidation:rule="!('memory' in self) || type(self['memory']) == int || !self['memory'].endsWith('m') || !quantity(self['memory']).isLessThan(quantity('1Mi')) || oldSelf.hasValue() && 'memory' in oldSelf.value() && self['memory'] == oldSelf.value()['memory']",optionalOldSelf=true,message="the suffix m means thousandths of a byte, so memory of 512m is half a byte: write 512Mi"
	// +optional
	Limits corev1.ResourceList `json:"limits,omitempty"`
}

// SecurityContext has the fields of a pod's security context that grant no privilege.
type SecurityContext struct {
	// RunAsUser is the id of the user, which cannot be root.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=2147483647
	// +optional
	RunAsUser *int64 `json:"runAsUser,omitempty"`
	// RunAsGroup is the id of the primary group; unset, runAsUser.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	// +optional
	RunAsGroup *int64 `json:"runAsGroup,omitempty"`
	// FSGroup is the group that gets the files of the volumes; unset, runAsGroup.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	// +optional
	FSGroup *int64 `json:"fsGroup,omitempty"`
	// SupplementalGroups are further groups of the user.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:Minimum=0
	// +kubebuilder:validation:items:Maximum=2147483647
	// +listType=atomic
	// +optional
	SupplementalGroups []int64 `json:"supplementalGroups,omitempty"`
}

// InheritedMetadata are labels and annotations.
type InheritedMetadata struct {
	// Labels of every object.
	// +kubebuilder:validation:MaxProperties=64
	// +kubebuilder:validation:XValidation:rule="!('app.kubernetes.io/name' in self || 'app.kubernetes.io/instance' in self || 'app.kubernetes.io/managed-by' in self)",message="app.kubernetes.io/name, instance and managed-by are the operator's"
	// +optional
	Labels map[string]string `json:"labels,omitempty"`
	// Annotations of every object.
	// +kubebuilder:validation:MaxProperties=64
	// +optional
	Annotations map[string]string `json:"annotations,omitempty"`
}

// ServiceAccount is that of the broker's pods. They hold no token of it for the API of Kubernetes.
// +kubebuilder:validation:XValidation:rule="!(has(self.name) && has(self.annotations))",message="annotations are for the ServiceAccount that the operator makes, name is for another one"
type ServiceAccount struct {
	// Name of an existing one. Changing it restarts the pod.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Name string `json:"name,omitempty"`
	// Annotations, such as those by which a cloud gives its pods an identity.
	// +optional
	Annotations map[string]string `json:"annotations,omitempty"`
}

// Credentials are the Secrets with the passwords of a broker's first users, and with its encryption key.
type Credentials struct {
	// Admin is the administrator account of the operator.
	// +optional
	Admin *PasswordReference `json:"admin,omitempty"`
	// DefaultUser is the user of the binding.
	// +optional
	DefaultUser *PasswordReference `json:"defaultUser,omitempty"`
	// EncryptionKey has the key, of at least 32 bytes, that seals shared access keys and the secrets of links and rules; unset, a key is
	// generated. It must stay the same. Setting it restarts the pods, unless the broker has serviceBus or fleets.
	// +optional
	EncryptionKey *SecretKeyReference `json:"encryptionKey,omitempty"`
}
