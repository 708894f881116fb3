package v1

import (
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// RuleSpec is the wanted state of a Rule. Each Secret that it names must be in its namespace, and have the label
// messaging.turnstone.dev/shared=true, as for a Link.
// +kubebuilder:validation:XValidation:rule="self.brokerRef == oldSelf.brokerRef",message="brokerRef cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="self.vhost == oldSelf.vhost",message="vhost cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="(has(self.name) ? [self.name] : []) == (has(oldSelf.name) ? [oldSelf.name] : [])",message="name cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="has(self.user) != has(self.userRef)",message="a rule needs exactly one of user and userRef: it acts with that user's permissions"
type RuleSpec struct {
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
	// Name of the rule in the broker; unset, that of the object.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=250
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 250 && !self.contains('\u0000')",message="name must be at most 250 bytes of UTF-8 without NUL"
	// +optional
	Name string `json:"name,omitempty"`
	// User is the name in the broker of the user with whose permissions the rule acts. Restricted namespaces must use userRef.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +optional
	User string `json:"user,omitempty"`
	// UserRef names that user by a User of this namespace.
	// +optional
	UserRef *LocalReference `json:"userRef,omitempty"`
	// Description is for people.
	// +optional
	Description string `json:"description,omitempty"`
	// SQL is the statement. Its FROM clause names topic filters and events of clients.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=16384
	SQL string `json:"sql"`
	// Grammar is message for the SQL of EMQX, or payload for the SQL of AWS IoT; unset, message.
	// +kubebuilder:validation:Enum=message;payload
	// +optional
	Grammar string `json:"grammar,omitempty"`
	// Queue is a queue that the rule consumes in place of its own.
	// +kubebuilder:validation:MaxLength=255
	// +optional
	Queue string `json:"queue,omitempty"`
	// IngestTopic is a topic for this rule alone. The rule takes the messages below it, and sees only their further levels.
	// +optional
	IngestTopic string `json:"ingestTopic,omitempty"`
	// QueueArguments apply to the rule's own queue, which has no limit without them.
	// +kubebuilder:validation:MaxProperties=64
	// +optional
	QueueArguments map[string]apiextensionsv1.JSON `json:"queueArguments,omitempty"`
	// Actions run for each result.
	// +kubebuilder:validation:MaxItems=16
	// +listType=atomic
	// +optional
	Actions []RuleAction `json:"actions,omitempty"`
	// ErrorAction runs once for a message whose statement or actions have failed. Its payload is a report unless it has a template.
	// +optional
	ErrorAction *RuleAction `json:"errorAction,omitempty"`
	// DropFailed rejects the messages that no error action takes, and those over maxHops. They are otherwise set aside.
	// +optional
	DropFailed bool `json:"dropFailed,omitempty"`
	// Disabled stops the rule. It gathers no new messages, and keeps those that wait.
	// +optional
	Disabled bool `json:"disabled,omitempty"`
	// MaxAttempts is how often an action is tried whose web service or queue refuses it; unset, 3 with an error action, and else no limit.
	// +kubebuilder:validation:Minimum=0
	// +optional
	MaxAttempts int32 `json:"maxAttempts,omitempty"`
	// MaxHops is how many rules and links a message may pass, this one included; unset, 16.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=255
	// +optional
	MaxHops int32 `json:"maxHops,omitempty"`
	// Concurrency is how many requests to web services and writes of documents or points run at once; unset, 8.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=64
	// +optional
	Concurrency int32 `json:"concurrency,omitempty"`
	// Annotations are kept in the broker for tools, and have no effect.
	// +optional
	Annotations map[string]string `json:"annotations,omitempty"`
	// DeletionPolicy is the action in the broker when this object is deleted: DeleteIfEmpty waits until no messages wait for it, and so
	// does a change that would lose them. With Delete both discard the messages.
	// +kubebuilder:default=DeleteIfEmpty
	// +kubebuilder:validation:Enum=Retain;Delete;DeleteIfEmpty
	// +optional
	DeletionPolicy DeletionPolicy `json:"deletionPolicy,omitempty"`
}

// RuleAction is one thing to do with a result. Its texts are templates with placeholders such as ${topic}.
// +kubebuilder:validation:XValidation:rule="[has(self.republish), has(self.queue), has(self.document), has(self.history), has(self.webhook)].exists_one(x, x)",message="an action needs exactly one of republish, queue, document, history and webhook"
type RuleAction struct {
	// Name stands for the action in counts and errors; unset, the name of its field.
	// +kubebuilder:validation:MaxLength=255
	// +optional
	Name string `json:"name,omitempty"`
	// Republish publishes to a topic.
	// +optional
	Republish *RuleRepublish `json:"republish,omitempty"`
	// Queue writes a durable message to a queue that exists.
	// +optional
	Queue *RuleEnqueue `json:"queue,omitempty"`
	// Document merges an object into the document of a device.
	// +optional
	Document *RuleDocument `json:"document,omitempty"`
	// History appends a point to a series.
	// +optional
	History *RuleHistory `json:"history,omitempty"`
	// Webhook sends a request to a web service.
	// +optional
	Webhook *RuleWebhook `json:"webhook,omitempty"`
}

// RuleRepublish publishes to a topic.
type RuleRepublish struct {
	// Topic of the message.
	// +kubebuilder:validation:MinLength=1
	Topic string `json:"topic"`
	// Payload of the message; unset, the statement's result.
	// +optional
	Payload string `json:"payload,omitempty"`
	// QoS of the message; unset, that of the original.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2
	// +optional
	QoS *int32 `json:"qos,omitempty"`
	// Retain sets the retain flag.
	// +optional
	Retain bool `json:"retain,omitempty"`
	// KeepRetain passes on the retain flag of the original.
	// +optional
	KeepRetain bool `json:"keepRetain,omitempty"`
	// Properties of the message.
	// +optional
	Properties *RuleProperties `json:"properties,omitempty"`
}

// RuleEnqueue writes a durable message to a queue that exists.
type RuleEnqueue struct {
	// Name of the queue in the broker. It is no template.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	Name string `json:"name"`
	// Payload of the message; unset, the statement's result.
	// +optional
	Payload string `json:"payload,omitempty"`
	// Properties of the message.
	// +optional
	Properties *RuleProperties `json:"properties,omitempty"`
}

// RuleProperties are the properties of a message that an action makes.
type RuleProperties struct {
	// Keep begins with the properties of the original message.
	// +optional
	Keep bool `json:"keep,omitempty"`
	// ContentType of the payload.
	// +optional
	ContentType string `json:"contentType,omitempty"`
	// ResponseTopic is the topic for a response.
	// +optional
	ResponseTopic string `json:"responseTopic,omitempty"`
	// CorrelationData ties a response to its request.
	// +optional
	CorrelationData string `json:"correlationData,omitempty"`
	// CorrelationBase64 replaces correlationData for bytes that are no text.
	// +optional
	CorrelationBase64 string `json:"correlationBase64,omitempty"`
	// PayloadFormat marks the payload as text if it gives 1 or UTF8_DATA.
	// +optional
	PayloadFormat string `json:"payloadFormat,omitempty"`
	// Expiry is a text that gives a whole number of seconds.
	// +optional
	Expiry string `json:"expiry,omitempty"`
	// Headers are the user properties of MQTT 5, and the headers of AMQP.
	// +kubebuilder:validation:MaxProperties=32
	// +optional
	Headers map[string]string `json:"headers,omitempty"`
}

// RuleDocument merges an object into the document of a device, such as its shadow.
type RuleDocument struct {
	// Device is the name of the device.
	// +kubebuilder:validation:MinLength=1
	Device string `json:"device"`
	// Name of the document; unset, the device's main document.
	// +optional
	Name string `json:"name,omitempty"`
	// Patch is the object; unset, the statement's result.
	// +optional
	Patch string `json:"patch,omitempty"`
}

// RuleHistory appends a point to a series of the history, with the time at which the broker has received the message.
type RuleHistory struct {
	// Key names the series, which is created if necessary.
	// +kubebuilder:validation:MinLength=1
	Key string `json:"key"`
	// Value of the point; unset, the statement's result.
	// +optional
	Value string `json:"value,omitempty"`
	// Retention replaces the retention of each series that gets a point. Unset, a series keeps its own.
	// +optional
	Retention *RuleRetention `json:"retention,omitempty"`
}

// RuleRetention limits the points of a series. The oldest points are removed first.
type RuleRetention struct {
	// MaxAgeSeconds is how long a point is kept; unset, 30 days.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=3153600000
	// +optional
	MaxAgeSeconds int64 `json:"maxAgeSeconds,omitempty"`
	// MaxPoints is how many points are kept; unset, any number.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000000000000
	// +optional
	MaxPoints int64 `json:"maxPoints,omitempty"`
	// MaxBytes is the size of the points that are kept; unset, 64 MiB.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1073741824
	// +optional
	MaxBytes int64 `json:"maxBytes,omitempty"`
}

// RuleWebhook sends a request to a web service. Without a body it sends the statement's result.
// +kubebuilder:validation:XValidation:rule="has(self.url) != has(self.urlSecretRef)",message="a webhook needs exactly one of url and urlSecretRef"
// +kubebuilder:validation:XValidation:rule="!has(self.batchSize)",message="batchSize is for links: leave it out"
type RuleWebhook struct {
	// URL of the web service. Its path and its query are templates.
	// +kubebuilder:validation:MaxLength=4096
	// +kubebuilder:validation:XValidation:rule="self.matches('^https?://[^/?#@]+([/?#]|$)')",message="url must begin with http:// or https://, and have no login: use username and passwordSecretRef, or urlSecretRef"
	// +optional
	URL string `json:"url,omitempty"`
	// URLSecretRef names the URL in a Secret. A login in it replaces username and passwordSecretRef.
	// +optional
	URLSecretRef *SecretKeyReference `json:"urlSecretRef,omitempty"`
	// Username is the user for basic authentication.
	// +optional
	Username string `json:"username,omitempty"`
	// PasswordSecretRef names that user's password.
	// +optional
	PasswordSecretRef *SecretKeyReference `json:"passwordSecretRef,omitempty"`
	// TLS configures the connections to an https URL.
	// +optional
	TLS         *LinkTLS `json:"tls,omitempty"`
	LinkWebhook `json:",inline"`
}

// Rule selects and reshapes messages with a statement in SQL, and sends the results to topics, queues, the documents of devices, the
// history and web services.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=rul,categories=turnstone
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="State",type=string,JSONPath=`.status.state`
// +kubebuilder:printcolumn:name="Rate",type=integer,JSONPath=`.status.rate`
// +kubebuilder:printcolumn:name="Lag",type=integer,JSONPath=`.status.lag`
// +kubebuilder:printcolumn:name="Node",type=string,JSONPath=`.status.node`
// +kubebuilder:printcolumn:name="Error",type=string,JSONPath=`.status.lastError`
// +kubebuilder:printcolumn:name="VHost",type=string,JSONPath=`.spec.vhost`,priority=1
// +kubebuilder:printcolumn:name="Broker",type=string,JSONPath=`.spec.brokerRef.name`,priority=1
// +kubebuilder:printcolumn:name="Plan",type=string,JSONPath=`.status.plan.action`,priority=1
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type Rule struct {
	metav1.TypeMeta `json:",inline"`
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              RuleSpec `json:"spec"`
	// +kubebuilder:default={"observedGeneration":-1}
	// +optional
	Status LinkStatus `json:"status,omitzero"`
}
