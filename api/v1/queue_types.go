package v1

import (
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// QueueSpec is the wanted state of a Queue. Limits, times to live, overflow, dead letters and all other Policy settings change in place;
// changing an immutable field requires a new Queue.
// +kubebuilder:validation:XValidation:rule="self.brokerRef == oldSelf.brokerRef",message="brokerRef cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="self.vhost == oldSelf.vhost",message="vhost cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="(has(self.name) ? [self.name] : []) == (has(oldSelf.name) ? [oldSelf.name] : [])",message="name cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="(has(self.durable) ? [self.durable] : []) == (has(oldSelf.durable) ? [oldSelf.durable] : [])",message="durable cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="(has(self.autoDelete) ? [self.autoDelete] : []) == (has(oldSelf.autoDelete) ? [oldSelf.autoDelete] : [])",message="autoDelete cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="(has(self.maxPriority) ? [self.maxPriority] : []) == (has(oldSelf.maxPriority) ? [oldSelf.maxPriority] : [])",message="maxPriority cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="(has(self.singleActiveConsumer) ? [self.singleActiveConsumer] : []) == (has(oldSelf.singleActiveConsumer) ? [oldSelf.singleActiveConsumer] : [])",message="singleActiveConsumer cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="(has(self.exclusiveGroups) ? [self.exclusiveGroups] : []) == (has(oldSelf.exclusiveGroups) ? [oldSelf.exclusiveGroups] : [])",message="exclusiveGroups cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="!has(self.durable) || self.durable || !(has(self.scheduling) && self.scheduling || has(self.deadLetterQueue) && self.deadLetterQueue || has(self.duplicateWindow) || has(self.forward))",message="scheduling, duplicateWindow, deadLetterQueue and forward need a durable queue"
// +kubebuilder:validation:XValidation:rule="!has(self.defaults) || !has(self.durable) || self.durable",message="defaults need a durable queue"
type QueueSpec struct {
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
	// Name of the queue in the broker; unset, that of the object.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 255 && !self.contains('\u0000')",message="name must be at most 255 bytes of UTF-8 without NUL"
	// +kubebuilder:validation:XValidation:rule="!self.startsWith('amq.')",message="names that begin with amq. are reserved for the broker: choose another name"
	// +optional
	Name string `json:"name,omitempty"`
	// Durable queues survive a restart of the broker.
	// +kubebuilder:default=true
	// +optional
	Durable *bool `json:"durable,omitempty"`
	// AutoDelete queues are deleted with their last consumer.
	// +optional
	AutoDelete bool `json:"autoDelete,omitempty"`
	// Defaults ServiceBus gives unset settings the values of a new queue of Service Bus: locks of one minute, ten deliveries, a dead-letter
	// queue, scheduling, and at most 1Gi, beyond which messages are refused.
	// +kubebuilder:validation:Enum=ServiceBus
	// +optional
	Defaults      string `json:"defaults,omitempty"`
	QueueSettings `json:",inline"`
	// Arguments that have no field of their own, as a client would declare them.
	// +kubebuilder:validation:MaxProperties=64
	// +optional
	Arguments map[string]apiextensionsv1.JSON `json:"arguments,omitempty"`
	// DeletionPolicy is the action in the broker when this object is deleted: DeleteIfEmpty waits until it holds no messages
	// and no states of groups, DeleteIfUnused until it has no consumers.
	// +kubebuilder:default=DeleteIfEmpty
	// +kubebuilder:validation:Enum=Retain;Delete;DeleteIfEmpty;DeleteIfUnused
	// +optional
	DeletionPolicy DeletionPolicy `json:"deletionPolicy,omitempty"`
}

// DefaultsServiceBus is a value of QueueSpec.Defaults.
const DefaultsServiceBus = "ServiceBus"

// QueueSettings are the arguments of a queue that have a field of their own.
// +kubebuilder:validation:XValidation:rule="!has(self.overflow) || has(self.maxLength) || has(self.maxLengthBytes)",message="overflow needs maxLength or maxLengthBytes: without them the queue never overflows"
// +kubebuilder:validation:XValidation:rule="!has(self.lastValueKey) || !has(self.messageGroups)",message="lastValueKey and messageGroups exclude each other: only one message per key is queued"
// +kubebuilder:validation:XValidation:rule="!has(self.exclusiveGroups) || !self.exclusiveGroups || !(has(self.messageGroups) || has(self.lastValueKey) || has(self.maxPriority) || has(self.singleActiveConsumer) && self.singleActiveConsumer || has(self.forward) || has(self.overflow) && self.overflow == 'drop-head')",message="exclusiveGroups excludes messageGroups, lastValueKey, maxPriority, singleActiveConsumer, forward and the overflow drop-head: a group has one consumer, one order and no gaps"
type QueueSettings struct {
	// MessageTTL is the longest time a message waits in the queue, such as 30s or 7d.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,5}d)?[^d]*$`
	// +kubebuilder:validation:XValidation:rule="[self.contains('d') ? duration('0s' + self.substring(self.indexOf('d') + 1)) + (timestamp(int(self.split('d')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration('0s') && d <= duration('1193h'))",message="messageTTL must be between 0s and 1193h, written like 90s, 1h30m or 7d"
	// +optional
	MessageTTL *metav1.Duration `json:"messageTTL,omitempty"`
	// Expires deletes the queue after it was unused for this long.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,5}d)?[^d]*$`
	// +kubebuilder:validation:XValidation:rule="[self.contains('d') ? duration('0s' + self.substring(self.indexOf('d') + 1)) + (timestamp(int(self.split('d')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration('1ms') && d <= duration('1193h'))",message="expires must be between 1ms and 1193h, written like 90s, 1h30m or 7d"
	// +optional
	Expires *metav1.Duration `json:"expires,omitempty"`
	// MaxLength is the largest number of messages in the queue.
	// +kubebuilder:validation:Minimum=0
	// +optional
	MaxLength *int64 `json:"maxLength,omitempty"`
	// MaxLengthBytes is the largest total size of message bodies in the queue.
	// +kubebuilder:validation:Minimum=0
	// +optional
	MaxLengthBytes *int64 `json:"maxLengthBytes,omitempty"`
	// Overflow is the treatment of messages when the queue is full.
	// +kubebuilder:validation:Enum=drop-head;reject-publish;reject-publish-dlx
	// +optional
	Overflow string `json:"overflow,omitempty"`
	// DeadLetter is the exchange for messages that expire, overflow, are rejected or exceed the delivery limit.
	// +optional
	DeadLetter *DeadLetter `json:"deadLetter,omitempty"`
	// DeadLetterStrategy at-most-once deletes messages that cannot be passed on; unset, they are kept.
	// With at-least-once, kept dead letters count against the queue's limits.
	// +kubebuilder:validation:Enum=at-most-once;at-least-once
	// +optional
	DeadLetterStrategy string `json:"deadLetterStrategy,omitempty"`
	// DeliveryLimit is the number of redeliveries of a message; -1 is no limit.
	// +kubebuilder:validation:Minimum=-1
	// +kubebuilder:validation:Maximum=4294967295
	// +optional
	DeliveryLimit *int64 `json:"deliveryLimit,omitempty"`
	// MaxPriority gives the queue the priorities 0 to this.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=255
	// +optional
	MaxPriority *int32 `json:"maxPriority,omitempty"`
	// SingleActiveConsumer delivers to one consumer at a time.
	// +optional
	SingleActiveConsumer *bool `json:"singleActiveConsumer,omitempty"`
	// MessageGroups gives all messages of a group (group-id of AMQP 1.0, JMSXGroupID) to one consumer, in order.
	// +optional
	MessageGroups *MessageGroups `json:"messageGroups,omitempty"`
	// LastValueKey keeps only the newest message for each value of this header, application property or user property;
	// $routing-key stands for the routing key or topic.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 255 && !self.contains('\u0000')",message="lastValueKey must be at most 255 bytes of UTF-8 without NUL"
	// +optional
	LastValueKey *string `json:"lastValueKey,omitempty"`
	WorkSettings `json:",inline"`
}

// MessageGroups is how a queue gives groups of messages to its consumers.
type MessageGroups struct {
	// Buckets is how many groups the queue can distinguish: groups are spread over them by their names, and those that share a
	// bucket share a consumer.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65536
	// +kubebuilder:default=1024
	// +optional
	Buckets int64 `json:"buckets,omitempty"`
	// Rebalance moves a share of the groups to a new consumer, each once its deliveries are settled; false keeps groups
	// with their consumers until those leave. Unset is true.
	// +optional
	Rebalance *bool `json:"rebalance,omitempty"`
}

// DeadLetter is the exchange for messages that a queue removes without delivery.
type DeadLetter struct {
	// Exchange to publish them to; empty is the default exchange.
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 255 && !self.contains('\u0000')",message="deadLetter.exchange must be at most 255 bytes of UTF-8 without NUL"
	Exchange string `json:"exchange"`
	// RoutingKey to publish them with; unset, that of the message.
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 255 && !self.contains('\u0000')",message="deadLetter.routingKey must be at most 255 bytes of UTF-8 without NUL"
	// +optional
	RoutingKey *string `json:"routingKey,omitempty"`
}

// QueueStatus is the observed state of a Queue.
type QueueStatus struct {
	TopologyStatus `json:",inline"`
	// Messages that wait or are unacknowledged. Statistics are updated after significant changes, and not more often than
	// the operator's --queue-status-writes allows.
	// +kubebuilder:default=0
	// +optional
	Messages int64 `json:"messages"`
	// Consumers of the queue.
	// +kubebuilder:default=0
	// +optional
	Consumers int64 `json:"consumers"`
	// DeadLetters is the number of messages in its dead-letter queue.
	// +optional
	DeadLetters int64 `json:"deadLetters,omitempty"`
	// PublishRate is how many messages came in a second, averaged over half a minute.
	// +kubebuilder:default=0
	// +optional
	PublishRate int64 `json:"publishRate"`
	// DeliverRate is how many messages were delivered in a second, averaged over half a minute.
	// +kubebuilder:default=0
	// +optional
	DeliverRate int64 `json:"deliverRate"`
}

// Queue is an AMQP queue.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=q,categories=turnstone
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Messages",type=integer,JSONPath=`.status.messages`
// +kubebuilder:printcolumn:name="Consumers",type=integer,JSONPath=`.status.consumers`
// +kubebuilder:printcolumn:name="In/s",type=integer,JSONPath=`.status.publishRate`
// +kubebuilder:printcolumn:name="Out/s",type=integer,JSONPath=`.status.deliverRate`
// +kubebuilder:printcolumn:name="VHost",type=string,JSONPath=`.spec.vhost`
// +kubebuilder:printcolumn:name="Broker",type=string,JSONPath=`.spec.brokerRef.name`,priority=1
// +kubebuilder:printcolumn:name="Plan",type=string,JSONPath=`.status.plan.action`,priority=1
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type Queue struct {
	metav1.TypeMeta `json:",inline"`
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              QueueSpec `json:"spec"`
	// +kubebuilder:default={"observedGeneration":-1}
	// +optional
	Status QueueStatus `json:"status,omitzero"`
}
