package v1

import (
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// BindingSpec is the wanted state of a Binding. All fields but brokerRef can change: the new binding is made before the former is deleted.
// +kubebuilder:validation:XValidation:rule="self.brokerRef == oldSelf.brokerRef",message="brokerRef cannot be changed: delete and recreate the object"
type BindingSpec struct {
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
	// Source is the exchange.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 255 && !self.contains('\u0000')",message="source must be at most 255 bytes of UTF-8 without NUL"
	Source string `json:"source"`
	// Destination is the queue or exchange that receives the messages.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 255 && !self.contains('\u0000')",message="destination must be at most 255 bytes of UTF-8 without NUL"
	Destination string `json:"destination"`
	// DestinationType is whether the destination is a queue or an exchange.
	// +kubebuilder:default=queue
	// +kubebuilder:validation:Enum=queue;exchange
	// +optional
	DestinationType string `json:"destinationType,omitempty"`
	// RoutingKey in AMQP form: words with dots between them, * for one word and # for any number in a topic exchange.
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 255 && !self.contains('\u0000')",message="routingKey must be at most 255 bytes of UTF-8 without NUL"
	// +optional
	RoutingKey string `json:"routingKey,omitempty"`
	// Arguments, such as the headers that a headers exchange looks at.
	// +kubebuilder:validation:MaxProperties=64
	// +optional
	Arguments map[string]apiextensionsv1.JSON `json:"arguments,omitempty"`
	// Filter selects among the messages that the exchange matches. It wins over arguments with the same meaning.
	// +optional
	Filter *BindingFilter `json:"filter,omitempty"`
	// Action gives the destination a changed copy of each matching message.
	// +optional
	Action *BindingAction `json:"action,omitempty"`
	// RuleName is the header RuleName of the copies that the action makes.
	// +kubebuilder:validation:MaxLength=255
	// +optional
	RuleName string `json:"ruleName,omitempty"`
	// DeletionPolicy is the action in the broker when this object is deleted.
	// +kubebuilder:default=Delete
	// +kubebuilder:validation:Enum=Retain;Delete
	// +optional
	DeletionPolicy DeletionPolicy `json:"deletionPolicy,omitempty"`
}

// BindingFilter has conditions that a message must all meet.
type BindingFilter struct {
	// Selector is a JMS message selector.
	// +kubebuilder:validation:MaxLength=65536
	// +optional
	Selector string `json:"selector,omitempty"`
	// SQL is a condition over system properties (sys.) and headers (user.).
	// +kubebuilder:validation:MaxLength=65536
	// +optional
	SQL string `json:"sql,omitempty"`
	// Parameters are the values of the @names in sql.
	// +kubebuilder:validation:MaxProperties=256
	// +optional
	Parameters map[string]apiextensionsv1.JSON `json:"parameters,omitempty"`
	// Equals has names such as sys.Label and user.color, with the values that they must have.
	// +kubebuilder:validation:MaxProperties=256
	// +optional
	Equals map[string]apiextensionsv1.JSON `json:"equals,omitempty"`
}

// BindingAction changes the copy of a message.
type BindingAction struct {
	// SQL has SET and REMOVE statements.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=65536
	SQL string `json:"sql"`
	// Parameters are the values of the @names in sql.
	// +kubebuilder:validation:MaxProperties=256
	// +optional
	Parameters map[string]apiextensionsv1.JSON `json:"parameters,omitempty"`
}

// BindingStatus is the observed state of a Binding.
type BindingStatus struct {
	TopologyStatus `json:",inline"`
}

// Binding routes messages of an exchange to a queue or to another exchange.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=bind,categories=turnstone
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Source",type=string,JSONPath=`.spec.source`
// +kubebuilder:printcolumn:name="Destination",type=string,JSONPath=`.spec.destination`
// +kubebuilder:printcolumn:name="Key",type=string,JSONPath=`.spec.routingKey`
// +kubebuilder:printcolumn:name="Broker",type=string,JSONPath=`.spec.brokerRef.name`,priority=1
// +kubebuilder:printcolumn:name="Plan",type=string,JSONPath=`.status.plan.action`,priority=1
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type Binding struct {
	metav1.TypeMeta `json:",inline"`
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              BindingSpec `json:"spec"`
	// +kubebuilder:default={"observedGeneration":-1}
	// +optional
	Status BindingStatus `json:"status,omitzero"`
}

// NameInBroker implements Topology.
func (o *Binding) NameInBroker() string { return o.Name }
