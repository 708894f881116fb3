package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// DevicePolicySpec is the wanted state of a DevicePolicy.
// +kubebuilder:validation:XValidation:rule="self.brokerRef == oldSelf.brokerRef",message="brokerRef cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="self.vhost == oldSelf.vhost",message="vhost cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="(has(self.name) ? [self.name] : []) == (has(oldSelf.name) ? [oldSelf.name] : [])",message="name cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="has(self.statements) != has(self.document)",message="a policy needs exactly one of statements and document"
type DevicePolicySpec struct {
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
	// Statements allow and deny actions. A statement that denies wins, and whatever no statement allows is refused.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=100
	// +listType=atomic
	// +optional
	Statements []DeviceStatement `json:"statements,omitempty"`
	// Document is the JSON of a policy of AWS IoT, for a fleet with the dialect aws-iot.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=10240
	// +optional
	Document string `json:"document,omitempty"`
	// DeletionPolicy is the action in the broker when this object is deleted. After Delete, the devices that have the policy cannot log in.
	// DeleteIfUnused waits until no credential and no group has it.
	// +kubebuilder:default=Delete
	// +kubebuilder:validation:Enum=Retain;Delete;DeleteIfUnused
	// +optional
	DeletionPolicy DeletionPolicy `json:"deletionPolicy,omitempty"`
}

// DeviceStatement allows or denies actions, if all its conditions hold.
type DeviceStatement struct {
	// Deny forbids the actions instead of allowing them.
	// +optional
	Deny bool `json:"deny,omitempty"`
	// Actions are what a device does with the resources.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=13
	// +kubebuilder:validation:items:MaxLength=32
	// +kubebuilder:validation:items:Enum=connect;publish;retain;subscribe;receive;get-document;update-document;delete-document;list-documents;list-jobs;get-job;start-job;update-job
	// +listType=atomic
	Actions []string `json:"actions"`
	// Resources are client ids, topics or names of devices. In them * stands for any text, ? for one character, and ${NAME} for the value of
	// a variable such as device. The wildcards of MQTT, + and #, are plain characters.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=100
	// +kubebuilder:validation:items:MaxLength=1024
	// +listType=atomic
	Resources []string `json:"resources"`
	// Conditions must all hold for the statement to apply.
	// +kubebuilder:validation:MaxItems=16
	// +listType=atomic
	// +optional
	Conditions []DeviceCondition `json:"conditions,omitempty"`
}

// DeviceCondition compares a variable with some values.
type DeviceCondition struct {
	// Variable is a name such as address or device.attributes.site.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	Variable string `json:"variable"`
	// Operator is the way to compare.
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Enum=equals;equals-ignore-case;like;in-network;exists
	Operator string `json:"operator"`
	// Values are compared with the variable, and one must match. The operator exists takes none.
	// +kubebuilder:validation:MaxItems=100
	// +kubebuilder:validation:items:MaxLength=1024
	// +listType=atomic
	// +optional
	Values []string `json:"values,omitempty"`
	// Not has the condition hold if no value matches.
	// +optional
	Not bool `json:"not,omitempty"`
	// IfAbsent has the condition hold for a variable without a value.
	// +optional
	IfAbsent bool `json:"ifAbsent,omitempty"`
}

// DevicePolicyStatus is the observed state of a DevicePolicy.
type DevicePolicyStatus struct {
	TopologyStatus `json:",inline"`
}

// DevicePolicy allows or denies actions of devices. Credentials and groups refer to it.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=dpol,categories=turnstone
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="VHost",type=string,JSONPath=`.spec.vhost`
// +kubebuilder:printcolumn:name="Broker",type=string,JSONPath=`.spec.brokerRef.name`,priority=1
// +kubebuilder:printcolumn:name="Plan",type=string,JSONPath=`.status.plan.action`,priority=1
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type DevicePolicy struct {
	metav1.TypeMeta `json:",inline"`
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              DevicePolicySpec `json:"spec"`
	// +kubebuilder:default={"observedGeneration":-1}
	// +optional
	Status DevicePolicyStatus `json:"status,omitzero"`
}
