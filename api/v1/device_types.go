package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// DeviceSpec is the wanted state of a Device.
// +kubebuilder:validation:XValidation:rule="self.brokerRef == oldSelf.brokerRef",message="brokerRef cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="self.vhost == oldSelf.vhost",message="vhost cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="(has(self.name) ? [self.name] : []) == (has(oldSelf.name) ? [oldSelf.name] : [])",message="name cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="!(has(self.tokenSecretRef) && has(self.certificateSecretRef))",message="a device has one credential: set tokenSecretRef or certificateSecretRef, or neither for a generated token"
type DeviceSpec struct {
	// BrokerRef names the broker.
	BrokerRef  BrokerReference `json:"brokerRef"`
	Management `json:",inline"`
	// VHost is the virtual host.
	// +kubebuilder:default="/"
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 255 && !self.contains('\u0000')",message="vhost must be at most 255 bytes of UTF-8 without NUL"
	// +optional
	VHost string `json:"vhost,omitempty"`
	// Name in the registry of devices; defaults to metadata.name.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[a-zA-Z0-9:_.@=,-]+$`
	// +optional
	Name string `json:"name,omitempty"`
	// Type of the device, which policies can name. It needs no entry in the registry.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[a-zA-Z0-9:_.@=,-]+$`
	// +optional
	Type string `json:"type,omitempty"`
	// Attributes can be named by policies. A key has at most 128 bytes.
	// +kubebuilder:validation:MaxProperties=50
	// +optional
	Attributes map[string]DeviceAttribute `json:"attributes,omitempty"`
	// Groups are the names in the registry of its groups.
	// +kubebuilder:validation:MaxItems=10
	// +kubebuilder:validation:items:MaxLength=128
	// +kubebuilder:validation:items:Pattern=`^[a-zA-Z0-9:_.@=,-]+$`
	// +listType=set
	// +optional
	Groups []string `json:"groups,omitempty"`
	// Policies are the names in the registry of the policies that it has beside those of its groups.
	// +kubebuilder:validation:MaxItems=10
	// +kubebuilder:validation:items:MaxLength=128
	// +kubebuilder:validation:items:Pattern=`^[a-zA-Z0-9:_.@=,-]+$`
	// +listType=set
	// +optional
	Policies []string `json:"policies,omitempty"`
	// TokenSecretRef names its token, which is tsd_ and at least 26 random characters. Without a reference, the operator generates one.
	// +optional
	TokenSecretRef *SecretKeyReference `json:"tokenSecretRef,omitempty"`
	// CertificateSecretRef names its certificate in PEM form, such as the key tls.crt of a Secret of cert-manager. The broker gets only the
	// first certificate, and admits it whoever has signed it.
	// +optional
	CertificateSecretRef *SecretKeyReference `json:"certificateSecretRef,omitempty"`
	// Disabled refuses its logins and ends its connections.
	// +optional
	Disabled bool `json:"disabled,omitempty"`
	// DeletionPolicy is the action in the broker when this object is deleted. Unless it is Retain, the credential ends at once. With
	// DeleteIfEmpty, a device that has documents, executions of jobs or last values stays in the registry with them. Delete loses them.
	// +kubebuilder:default=DeleteIfEmpty
	// +kubebuilder:validation:Enum=Retain;Delete;DeleteIfEmpty
	// +optional
	DeletionPolicy DeletionPolicy `json:"deletionPolicy,omitempty"`
}

// DeviceAttribute is the value of an attribute.
// +kubebuilder:validation:MaxLength=800
type DeviceAttribute string

// DeviceStatus is the observed state of a Device.
type DeviceStatus struct {
	TopologyStatus `json:",inline"`
	// Binding names the Secret with its credential and its address.
	// +optional
	Binding *LocalReference `json:"binding,omitempty"`
	// CredentialID is the SHA-256 of the token or the certificate that the broker has.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	CredentialID string `json:"credentialID,omitempty"`
}

// Device is a device with one credential, and a Secret with which it connects. It is for gateways and tests, not for a large fleet.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=dev,categories=turnstone
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Type",type=string,JSONPath=`.spec.type`
// +kubebuilder:printcolumn:name="Groups",type=string,JSONPath=`.spec.groups`
// +kubebuilder:printcolumn:name="Secret",type=string,JSONPath=`.status.binding.name`
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 234",message="metadata.name must have at most 234 characters, since it begins the name of a Secret"
// +kubebuilder:printcolumn:name="VHost",type=string,JSONPath=`.spec.vhost`
// +kubebuilder:printcolumn:name="Broker",type=string,JSONPath=`.spec.brokerRef.name`,priority=1
// +kubebuilder:printcolumn:name="Plan",type=string,JSONPath=`.status.plan.action`,priority=1
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type Device struct {
	metav1.TypeMeta `json:",inline"`
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              DeviceSpec `json:"spec"`
	// +kubebuilder:default={"observedGeneration":-1}
	// +optional
	Status DeviceStatus `json:"status,omitzero"`
}
