package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kubejson "k8s.io/apimachinery/pkg/util/json"
)

// SubscriptionSpec is the wanted state of a Subscription. Unset settings have the defaults of Service Bus: locks of one minute, ten
// deliveries, and a dead-letter queue.
// +kubebuilder:validation:XValidation:rule="self.brokerRef == oldSelf.brokerRef",message="brokerRef cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="self.vhost == oldSelf.vhost",message="vhost cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="self.topic == oldSelf.topic",message="topic cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="(has(self.name) ? [self.name] : []) == (has(oldSelf.name) ? [oldSelf.name] : [])",message="name cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="(has(self.maxPriority) ? [self.maxPriority] : []) == (has(oldSelf.maxPriority) ? [oldSelf.maxPriority] : [])",message="maxPriority cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="(has(self.singleActiveConsumer) ? [self.singleActiveConsumer] : []) == (has(oldSelf.singleActiveConsumer) ? [oldSelf.singleActiveConsumer] : [])",message="singleActiveConsumer cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="(has(self.exclusiveGroups) ? [self.exclusiveGroups] : []) == (has(oldSelf.exclusiveGroups) ? [oldSelf.exclusiveGroups] : [])",message="exclusiveGroups cannot be changed: delete and recreate the object"
type SubscriptionSpec struct {
	// BrokerRef names the broker.
	BrokerRef  BrokerReference `json:"brokerRef"`
	Management `json:",inline"`
	// VHost is the virtual host.
	// +kubebuilder:default="/"
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +optional
	VHost string `json:"vhost,omitempty"`
	// Topic is the name in the broker of an exchange. A topic of Service Bus is an Exchange of the type fanout. An exchange of another type
	// needs rules with a routingKey.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=239
	// +kubebuilder:validation:XValidation:rule="!self.startsWith('amq.')",message="names that begin with amq. are reserved for the broker: declare an Exchange for the topic"
	Topic string `json:"topic"`
	// Name of the subscription; unset, that of the object. Its queue is TOPIC/Subscriptions/NAME.
	// +kubebuilder:validation:MaxLength=50
	// +kubebuilder:validation:Pattern=`^[^/]+$`
	// +optional
	Name          string `json:"name,omitempty"`
	QueueSettings `json:",inline"`
	// Rules select the topic's messages; unset, the rule $Default selects all. A message that several rules without an action select
	// arrives once.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=100
	// +listType=map
	// +listMapKey=name
	// +optional
	Rules []SubscriptionRule `json:"rules,omitempty"`
	// DeletionPolicy is the action in the broker when this object is deleted: DeleteIfEmpty removes the rules and waits until the
	// subscription holds no messages, DeleteIfUnused until it has no consumers.
	// +kubebuilder:default=DeleteIfEmpty
	// +kubebuilder:validation:Enum=Retain;Delete;DeleteIfEmpty;DeleteIfUnused
	// +optional
	DeletionPolicy DeletionPolicy `json:"deletionPolicy,omitempty"`
}

// UnmarshalJSON accepts sizes and durations as text.
func (s *SubscriptionSpec) UnmarshalJSON(data []byte) error {
	return s.UnmarshalWith(data, kubejson.Unmarshal)
}

// UnmarshalWith implements UnitDecoder.
func (s *SubscriptionSpec) UnmarshalWith(data []byte, unmarshal func([]byte, any) error) error {
	type plain SubscriptionSpec
	return decodeUnits(data, (*plain)(s), unmarshal)
}

// SubscriptionRule selects messages for a subscription, and may change them.
type SubscriptionRule struct {
	// Name of the rule.
	// +kubebuilder:validation:MaxLength=50
	// +kubebuilder:validation:Pattern=`^[^/]+$`
	Name string `json:"name"`
	// RoutingKey is the key of the rule's binding, for an exchange of another type than fanout.
	// +kubebuilder:validation:MaxLength=255
	// +optional
	RoutingKey string `json:"routingKey,omitempty"`
	// Filter has the conditions that a message must meet; unset, none.
	// +optional
	Filter *BindingFilter `json:"filter,omitempty"`
	// Action gives the subscription a changed copy of each selected message.
	// +optional
	Action *BindingAction `json:"action,omitempty"`
}

// SubscriptionStatus is the observed state of a Subscription.
type SubscriptionStatus struct {
	// ObservedGeneration is the generation to which the conditions refer.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Conditions are those of a Queue. Ready needs the queue and all rules.
	// +listType=map
	// +listMapKey=type
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// Plan is the result of a dry run, present while the object has the annotation messaging.turnstone.dev/plan.
	// +optional
	Plan *Plan `json:"plan,omitempty"`
	// Messages that wait or are unacknowledged.
	// +kubebuilder:default=0
	// +optional
	Messages int64 `json:"messages"`
	// DeadLetters is the number of messages in the dead-letter queue.
	// +kubebuilder:default=0
	// +optional
	DeadLetters int64 `json:"deadLetters"`
	// Consumers of the subscription.
	// +kubebuilder:default=0
	// +optional
	Consumers int64 `json:"consumers"`
}

// Subscription is a queue with the rules by which it gets a topic's messages, as in Service Bus. The operator keeps a Queue and a
// Binding for each rule, with the label messaging.turnstone.dev/subscription.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=tsub,categories=turnstone
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 50",message="the name of a Subscription has at most 50 characters"
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Topic",type=string,JSONPath=`.spec.topic`
// +kubebuilder:printcolumn:name="Messages",type=integer,JSONPath=`.status.messages`
// +kubebuilder:printcolumn:name="Dead",type=integer,JSONPath=`.status.deadLetters`
// +kubebuilder:printcolumn:name="Consumers",type=integer,JSONPath=`.status.consumers`
// +kubebuilder:printcolumn:name="Broker",type=string,JSONPath=`.spec.brokerRef.name`,priority=1
// +kubebuilder:printcolumn:name="Plan",type=string,JSONPath=`.status.plan.action`,priority=1
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type Subscription struct {
	metav1.TypeMeta `json:",inline"`
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              SubscriptionSpec `json:"spec"`
	// +kubebuilder:default={"observedGeneration":-1}
	// +optional
	Status SubscriptionStatus `json:"status,omitzero"`
}
