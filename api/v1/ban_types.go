package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// BanSpec is the wanted state of a Ban. All fields but brokerRef can change.
// +kubebuilder:validation:XValidation:rule="self.brokerRef == oldSelf.brokerRef",message="brokerRef cannot be changed: delete and recreate the object"
type BanSpec struct {
	// BrokerRef names the broker.
	BrokerRef  BrokerReference `json:"brokerRef"`
	Management `json:",inline"`
	// Target selects the clients that match all of its fields, in all virtual hosts.
	Target BanTarget `json:"target"`
	// Reason is for administrators. Clients do not get it.
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 512",message="reason must be at most 512 bytes of UTF-8"
	// +optional
	Reason string `json:"reason,omitempty"`
	// Expires is when the ban ends, such as 2030-01-31T12:00:00Z; unset, never. The object stays Ready after that time.
	// +optional
	Expires *metav1.Time `json:"expires,omitempty"`
	// DeletionPolicy is the action in the broker when this object is deleted.
	// +kubebuilder:default=Delete
	// +kubebuilder:validation:Enum=Retain;Delete
	// +optional
	DeletionPolicy DeletionPolicy `json:"deletionPolicy,omitempty"`
}

// BanTarget selects clients.
// +kubebuilder:validation:XValidation:rule="has(self.clientID) || has(self.user) || has(self.network)",message="a ban needs clientID, user or network"
type BanTarget struct {
	// ClientID is a client id of MQTT, without wildcards.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +optional
	ClientID string `json:"clientID,omitempty"`
	// User is a user of any login source, "device:NAME" for a device, or "anonymous" for clients without a name.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +optional
	User string `json:"user,omitempty"`
	// Network is an address, or a network such as 192.0.2.0/24.
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="isIP(self) || isCIDR(self)",message="network must be an address, or a network such as 192.0.2.0/24"
	// +optional
	Network string `json:"network,omitempty"`
}

// BanStatus is the observed state of a Ban.
type BanStatus struct {
	TopologyStatus `json:",inline"`
}

// Ban keeps clients out of a broker, and closes their connections.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:categories=turnstone
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Client",type=string,JSONPath=`.spec.target.clientID`
// +kubebuilder:printcolumn:name="User",type=string,JSONPath=`.spec.target.user`
// +kubebuilder:printcolumn:name="Network",type=string,JSONPath=`.spec.target.network`
// +kubebuilder:printcolumn:name="Expires",type=string,JSONPath=`.spec.expires`
// +kubebuilder:printcolumn:name="Broker",type=string,JSONPath=`.spec.brokerRef.name`,priority=1
// +kubebuilder:printcolumn:name="Plan",type=string,JSONPath=`.status.plan.action`,priority=1
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type Ban struct {
	metav1.TypeMeta `json:",inline"`
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              BanSpec `json:"spec"`
	// +kubebuilder:default={"observedGeneration":-1}
	// +optional
	Status BanStatus `json:"status,omitzero"`
}

// VirtualHost implements Topology.
func (o *Ban) VirtualHost() string { return "" }

// NameInBroker implements Topology. The broker names a ban by its target.
func (o *Ban) NameInBroker() string { return o.Name }
