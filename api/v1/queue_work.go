package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// WorkSettings are the arguments of a queue whose messages are units of work.
type WorkSettings struct {
	// LockDuration is how long a consumer has a message before it returns to the queue, unless its lock is renewed; 0s is no lock.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,5}d)?[^d]*$`
	// +kubebuilder:validation:XValidation:rule="[self.contains('d') ? duration('0s' + self.substring(self.indexOf('d') + 1)) + (timestamp(int(self.split('d')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration('0s') && d <= duration('1193h'))",message="lockDuration must be between 0s and 1193h, written like 90s, 1h30m or 7d"
	// +optional
	LockDuration *metav1.Duration `json:"lockDuration,omitempty"`
	// DelayedRetry lets a message that comes back wait before it is delivered again.
	// +optional
	DelayedRetry *DelayedRetry `json:"delayedRetry,omitempty"`
	// Scheduling lets messages that name a later time wait in the queue, where they can be listed and cancelled.
	// +optional
	Scheduling *bool `json:"scheduling,omitempty"`
	// ExclusiveGroups gives each group of messages to one consumer at a time, and stores a state for it: the sessions of Service Bus.
	// +optional
	ExclusiveGroups *bool `json:"exclusiveGroups,omitempty"`
	// DuplicateWindow is for how long the queue drops messages with the ID of an earlier message; 0s drops none.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,5}d)?[^d]*$`
	// +kubebuilder:validation:XValidation:rule="[self.contains('d') ? duration('0s' + self.substring(self.indexOf('d') + 1)) + (timestamp(int(self.split('d')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration('0s') && d <= duration('1193h'))",message="duplicateWindow must be between 0s and 1193h, written like 90s, 1h30m or 7d"
	// +optional
	DuplicateWindow *metav1.Duration `json:"duplicateWindow,omitempty"`
	// DeadLetterQueue gives the queue the sub-queue NAME/$DeadLetterQueue for the dead letters that no exchange takes.
	// +optional
	DeadLetterQueue *bool `json:"deadLetterQueue,omitempty"`
	// DeadLetterExpired false drops expired messages, which are otherwise dead letters.
	// +optional
	DeadLetterExpired *bool `json:"deadLetterExpired,omitempty"`
	// Forward has the queue pass its messages on to an exchange.
	// +optional
	Forward *Forward `json:"forward,omitempty"`
}

// DelayedRetry is the back-off of messages that come back to their queue.
type DelayedRetry struct {
	// Type selects the messages that wait: those whose delivery has failed, those that were returned without a failure, or all.
	// +kubebuilder:default=all
	// +kubebuilder:validation:Enum=disabled;all;failed;returned
	// +optional
	Type string `json:"type,omitempty"`
	// MinDelay is how long a message waits for each time that it has come back; unset, 1s.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,5}d)?[^d]*$`
	// +kubebuilder:validation:XValidation:rule="[self.contains('d') ? duration('0s' + self.substring(self.indexOf('d') + 1)) + (timestamp(int(self.split('d')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration('0s') && d <= duration('1193h'))",message="delayedRetry.minDelay must be between 0s and 1193h, written like 90s, 1h30m or 7d"
	// +optional
	MinDelay *metav1.Duration `json:"minDelay,omitempty"`
	// MaxDelay is the longest wait; unset or 0s is no limit.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,5}d)?[^d]*$`
	// +kubebuilder:validation:XValidation:rule="[self.contains('d') ? duration('0s' + self.substring(self.indexOf('d') + 1)) + (timestamp(int(self.split('d')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration('0s') && d <= duration('1193h'))",message="delayedRetry.maxDelay must be between 0s and 1193h, written like 90s, 1h30m or 7d"
	// +optional
	MaxDelay *metav1.Duration `json:"maxDelay,omitempty"`
}

// Forward is the exchange to which a queue passes its messages.
type Forward struct {
	// Exchange to publish them to; empty is the default exchange.
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 255 && !self.contains('\u0000')",message="forward.exchange must be at most 255 bytes of UTF-8 without NUL"
	Exchange string `json:"exchange"`
	// RoutingKey to publish them with; unset, that of the message.
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 255 && !self.contains('\u0000')",message="forward.routingKey must be at most 255 bytes of UTF-8 without NUL"
	// +optional
	RoutingKey *string `json:"routingKey,omitempty"`
}
