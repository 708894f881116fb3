package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// VirtualHostSpec is the wanted state of a VirtualHost.
// +kubebuilder:validation:XValidation:rule="self.brokerRef == oldSelf.brokerRef",message="brokerRef cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="(has(self.name) ? [self.name] : []) == (has(oldSelf.name) ? [oldSelf.name] : [])",message="name cannot be changed: delete and recreate the object"
type VirtualHostSpec struct {
	// BrokerRef names the broker.
	BrokerRef  BrokerReference `json:"brokerRef"`
	Management `json:",inline"`
	// Name of the virtual host in the broker; unset, that of the object.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 255 && !self.contains('\u0000')",message="name must be at most 255 bytes of UTF-8 without NUL"
	// +optional
	Name string `json:"name,omitempty"`
	// Description, free text.
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	Description string `json:"description,omitempty"`
	// Tags are labels for RabbitMQ's tools. They have no effect.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=255
	// +listType=set
	// +optional
	Tags []string `json:"tags,omitempty"`
	// Tracing is stored for RabbitMQ's tools. It has no effect: no message is copied.
	// +optional
	Tracing bool `json:"tracing,omitempty"`
	// MaxConnections that may be open; 0 is no limit.
	// +kubebuilder:validation:Minimum=0
	// +optional
	MaxConnections int32 `json:"maxConnections,omitempty"`
	// MaxQueues that may exist; 0 is no limit.
	// +kubebuilder:validation:Minimum=0
	// +optional
	MaxQueues int32 `json:"maxQueues,omitempty"`
	// NoConnections refuses new connections.
	// +optional
	NoConnections bool `json:"noConnections,omitempty"`
	// NoQueues refuses new queues of clients; those of Queue objects are made.
	// +optional
	NoQueues bool `json:"noQueues,omitempty"`
	// Events of clients that the broker publishes in the virtual host, on the topics $events/clients/CLIENT/EVENT.
	// +kubebuilder:validation:MaxItems=4
	// +kubebuilder:validation:items:Enum=connected;disconnected;subscribed;unsubscribed
	// +listType=set
	// +optional
	Events []string `json:"events,omitempty"`
	// DefaultQueueType of queues that name no type.
	// +kubebuilder:validation:Enum=classic;quorum
	// +optional
	DefaultQueueType string `json:"defaultQueueType,omitempty"`
	// TopicMapping between MQTT topics and AMQP keys.
	// +kubebuilder:validation:Enum=swap;rabbitmq
	// +optional
	TopicMapping string `json:"topicMapping,omitempty"`
	// DeletionPolicy is the treatment of the virtual host and its content when this object is deleted: DeleteIfEmpty waits until
	// it has no messages, persistent sessions, devices, documents or other data that no manifest can bring back, DeleteIfUnused until no
	// client is connected to it. Delete loses all of these.
	// +kubebuilder:default=DeleteIfEmpty
	// +kubebuilder:validation:Enum=Retain;Delete;DeleteIfEmpty;DeleteIfUnused
	// +optional
	DeletionPolicy DeletionPolicy `json:"deletionPolicy,omitempty"`
}

// VirtualHostStatus is the observed state of a VirtualHost.
type VirtualHostStatus struct {
	TopologyStatus `json:",inline"`
}

// VirtualHost is a namespace for exchanges and queues in a broker, with limits of its own.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=vhost,categories=turnstone
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="VHost",type=string,JSONPath=`.spec.name`
// +kubebuilder:printcolumn:name="Broker",type=string,JSONPath=`.spec.brokerRef.name`,priority=1
// +kubebuilder:printcolumn:name="Plan",type=string,JSONPath=`.status.plan.action`,priority=1
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type VirtualHost struct {
	metav1.TypeMeta `json:",inline"`
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              VirtualHostSpec `json:"spec"`
	// +kubebuilder:default={"observedGeneration":-1}
	// +optional
	Status VirtualHostStatus `json:"status,omitzero"`
}

// VirtualHost implements Topology.
func (o *VirtualHost) VirtualHost() string { return o.NameInBroker() }
