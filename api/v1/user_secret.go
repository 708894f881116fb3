package v1

import "cmp"

// UserSecret describes the Secret that the operator writes for a User.
type UserSecret struct {
	// Name of the Secret; unset, NAME-user-credentials. After a change the new Secret has the same password, and the former Secret is no
	// longer updated.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`
	// +optional
	Name string `json:"name,omitempty"`
	// VHost is the virtual host to which the URLs lead; unset, the only one in which the user has a Permission, or else "/".
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +optional
	VHost string `json:"vhost,omitempty"`
	// Endpoint is Internal for the broker's Service in the cluster, or External for its load balancer; unset, Internal.
	// +kubebuilder:validation:Enum=Internal;External
	// +optional
	Endpoint string `json:"endpoint,omitempty"`
	// Metadata has further labels and annotations of the Secret.
	// +optional
	Metadata SecretMetadata `json:"metadata,omitzero"`
	// Keys are further keys, such as names of environment variables, each with the key whose value it gets.
	// +kubebuilder:validation:MaxProperties=64
	// +optional
	Keys map[string]string `json:"keys,omitempty"`
}

// EndpointExternal is the UserSecret.Endpoint of the load balancer.
const EndpointExternal = "External"

// SecretMetadata has labels and annotations of a generated Secret.
type SecretMetadata struct {
	// Labels of the Secret.
	// +kubebuilder:validation:MaxProperties=64
	// +optional
	Labels map[string]string `json:"labels,omitempty"`
	// Annotations of the Secret.
	// +kubebuilder:validation:MaxProperties=64
	// +optional
	Annotations map[string]string `json:"annotations,omitempty"`
}

// SecretTemplate returns spec.secret with the default of its name.
func (o *User) SecretTemplate() (s UserSecret) {
	if o.Spec.Secret != nil {
		s = *o.Spec.Secret
	}
	s.Name = cmp.Or(s.Name, DefaultSecretName(o.Name))
	return s
}

// DefaultSecretName returns the name of a User's Secret if its spec has none.
func DefaultSecretName(user string) string { return user + "-user-credentials" }
