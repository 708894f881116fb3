package v1

import (
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// LinkSpec is the wanted state of a Link. Each Secret that it names must be in its namespace, and have the label
// messaging.turnstone.dev/shared=true, because a link can send a secret to any address. Changed Secrets take effect without a restart.
// +kubebuilder:validation:XValidation:rule="self.brokerRef == oldSelf.brokerRef",message="brokerRef cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="self.vhost == oldSelf.vhost",message="vhost cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="(has(self.name) ? [self.name] : []) == (has(oldSelf.name) ? [oldSelf.name] : [])",message="name cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="has(self.user) != has(self.userRef)",message="a link needs exactly one of user and userRef: it acts with that user's permissions"
type LinkSpec struct {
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
	// Name of the link in the broker; unset, that of the object.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 255 && !self.contains('\u0000')",message="name must be at most 255 bytes of UTF-8 without NUL"
	// +optional
	Name string `json:"name,omitempty"`
	// User is the name in the broker of the user with whose permissions the link acts. Restricted namespaces must use userRef.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +optional
	User string `json:"user,omitempty"`
	// UserRef names that user by a User of this namespace.
	// +optional
	UserRef *LocalReference `json:"userRef,omitempty"`
	// Mode decides which messages move; unset, move. With move, every message moves as it comes. With once, the messages that wait in
	// a queue move, once for each generation of this object. With follow-consumers, messages move to the one of two queues that has
	// consumers. With federate, the source is an upstream of the exchanges and queues that policies select, and there is no target.
	// +kubebuilder:validation:Enum=move;once;follow-consumers;federate
	// +optional
	Mode string `json:"mode,omitempty"`
	// Source is where messages come from.
	// +optional
	Source LinkEnd `json:"source,omitzero"`
	// Target is where messages go.
	// +optional
	Target LinkEnd `json:"target,omitzero"`
	// Topics are what the link reads from a source that is an MQTT broker, or this broker without a queue or an exchange.
	// +kubebuilder:validation:MaxItems=256
	// +listType=atomic
	// +optional
	Topics []LinkTopic `json:"topics,omitempty"`
	// Selector is a condition on messages, in the syntax of JMS. Other messages stay in a source queue, and are otherwise skipped.
	// +optional
	Selector string `json:"selector,omitempty"`
	// Paused stops the link and keeps its messages.
	// +optional
	Paused bool `json:"paused,omitempty"`
	// AsClient publishes as a shovel does: a message for a queue gets the queue's name as its key, and hops count only with maxHops.
	// +optional
	AsClient bool `json:"asClient,omitempty"`
	// MaxInFlight is how many messages may be taken from the source and not yet confirmed; unset, 1000.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=65535
	// +optional
	MaxInFlight int32 `json:"maxInFlight,omitempty"`
	// MaxHops is how many links a message may pass, this one included; unset, 16, or 1 with mode federate.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=255
	// +optional
	MaxHops int32 `json:"maxHops,omitempty"`
	// MaxMessages is how many messages a link of mode once moves; unset, those that wait when it starts.
	// +kubebuilder:validation:Minimum=0
	// +optional
	MaxMessages int64 `json:"maxMessages,omitempty"`
	// RetrySeconds is the longest pause between two attempts; unset, 5.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=3600
	// +optional
	RetrySeconds int32 `json:"retrySeconds,omitempty"`
	// MaxAttempts is how often the target may refuse a message before deadLetterQueue or dropRefused applies; unset, no limit.
	// +kubebuilder:validation:Minimum=0
	// +optional
	MaxAttempts int32 `json:"maxAttempts,omitempty"`
	// DeadLetterQueue is a queue of this broker for messages that the target refuses for good, or maxAttempts times.
	// +kubebuilder:validation:MaxLength=255
	// +optional
	DeadLetterQueue string `json:"deadLetterQueue,omitempty"`
	// DropRefused rejects such messages at the source. With neither field, the link tries them for ever, and other messages wait.
	// +optional
	DropRefused bool `json:"dropRefused,omitempty"`
	// DropWhileAway names the messages that the link does not gather from this broker's topics while it cannot connect to its MQTT peer.
	// +kubebuilder:validation:Enum=qos0;all
	// +optional
	DropWhileAway string `json:"dropWhileAway,omitempty"`
	// Set is what the link changes in each message.
	// +optional
	Set *LinkChanges `json:"set,omitempty"`
	// Federation configures a link of mode federate.
	// +optional
	Federation *LinkFederation `json:"federation,omitempty"`
	// DeletionPolicy is the action in the broker when this object is deleted: DeleteIfEmpty waits until no messages wait for it, and so
	// does a change that would lose them. With Delete both discard the messages.
	// +kubebuilder:default=DeleteIfEmpty
	// +kubebuilder:validation:Enum=Retain;Delete;DeleteIfEmpty
	// +optional
	DeletionPolicy DeletionPolicy `json:"deletionPolicy,omitempty"`
}

// LinkEnd is the source or the target of a link. Without urls, urlSecretRef and userRef it is this broker.
// +kubebuilder:validation:XValidation:rule="!(has(self.urls) && has(self.urlSecretRef))",message="urls and urlSecretRef exclude each other"
// +kubebuilder:validation:XValidation:rule="!has(self.userRef) || !(has(self.urls) || has(self.urlSecretRef) || has(self.username) || has(self.passwordSecretRef) || has(self.vhost) || has(self.http))",message="userRef supplies the address, the login and the virtual host: remove urls, urlSecretRef, username, passwordSecretRef, vhost and http"
// +kubebuilder:validation:XValidation:rule="!has(self.userRef) || !has(self.protocol) || !(self.protocol in ['local', 'http'])",message="userRef needs a protocol of AMQP or MQTT"
type LinkEnd struct {
	// UserRef names a User of this namespace, in any broker. The link connects to that broker as the user, with the address, the virtual
	// host and the authority of the user's Secret, and with TLS if the broker has it.
	UserRef *LocalReference `json:"userRef,omitempty"`
	// URLs are the addresses of another system, which are tried in turn. The schemes are amqp, amqps, mqtt, mqtts, ws, wss, http and
	// https. The path of an amqp or amqps URL is the virtual host.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=4096
	// +kubebuilder:validation:items:XValidation:rule="self.matches('^[a-z]+://[^/?#@]+([/?#]|$)')",message="a URL must have the form SCHEME://HOST[:PORT][/PATH] without a login: use username and passwordSecretRef, or urlSecretRef"
	// +listType=atomic
	// +optional
	URLs []string `json:"urls,omitempty"`
	// URLSecretRef names the URLs in a Secret, one on each line; commas also separate amqp and amqps URLs. A login in them replaces
	// username and passwordSecretRef.
	// +optional
	URLSecretRef *SecretKeyReference `json:"urlSecretRef,omitempty"`
	// Protocol is needed where a scheme does not mean it: amqp is amqp091, and mqtt and ws are mqtt5.
	// +kubebuilder:validation:Enum=local;amqp091;amqp10;mqtt311;mqtt5;http
	// +optional
	Protocol string `json:"protocol,omitempty"`
	// VHost is a virtual host of this broker other than the link's, or that of an AMQP broker behind a ws or wss URL.
	// +kubebuilder:validation:MaxLength=255
	// +optional
	VHost string `json:"vhost,omitempty"`
	// Username is the link's user in the other system.
	// +optional
	Username string `json:"username,omitempty"`
	// PasswordSecretRef names that user's password.
	// +optional
	PasswordSecretRef *SecretKeyReference `json:"passwordSecretRef,omitempty"`
	// TLS configures the connections to amqps, mqtts, wss and https URLs.
	// +optional
	TLS *LinkTLS `json:"tls,omitempty"`
	// HeartbeatSeconds is the heartbeat of AMQP, or the keep-alive of MQTT; unset, 10.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=3600
	// +optional
	HeartbeatSeconds int32 `json:"heartbeatSeconds,omitempty"`
	// Queue is the queue to read or to fill. If it is missing, it is declared as durable, unless predeclared is set.
	// +kubebuilder:validation:MaxLength=255
	// +optional
	Queue string `json:"queue,omitempty"`
	// QueueArguments apply to that queue, or to the queue in which a source gathers the messages of an exchange or of topics.
	// +kubebuilder:validation:MaxProperties=64
	// +optional
	QueueArguments map[string]apiextensionsv1.JSON `json:"queueArguments,omitempty"`
	// Predeclared means that the link does not declare the queue.
	// +optional
	Predeclared bool `json:"predeclared,omitempty"`
	// ConsumerArguments are those of basic.consume at a source of AMQP 0-9-1.
	// +kubebuilder:validation:MaxProperties=64
	// +optional
	ConsumerArguments map[string]apiextensionsv1.JSON `json:"consumerArguments,omitempty"`
	// Exchange is the exchange to which a source binds. At a target it replaces the exchange of each message.
	// +kubebuilder:validation:MaxLength=255
	// +optional
	Exchange string `json:"exchange,omitempty"`
	// RoutingKey is the key with which a source binds. At a target it replaces the routing key of each message.
	// +kubebuilder:validation:MaxLength=255
	// +optional
	RoutingKey string `json:"routingKey,omitempty"`
	// Address is the node of AMQP 1.0.
	// +optional
	Address string `json:"address,omitempty"`
	// Topic replaces the topic of messages at a target that is an MQTT broker or this broker.
	// +optional
	Topic string `json:"topic,omitempty"`
	// MQTT configures an end that is an MQTT broker.
	// +optional
	MQTT *LinkMQTT `json:"mqtt,omitempty"`
	// HTTP configures a target that is a web service.
	// +optional
	HTTP *LinkWebhook `json:"http,omitempty"`
}

// IsLocal reports whether the end is the link's own broker.
func (e *LinkEnd) IsLocal() bool {
	return len(e.URLs) == 0 && e.URLSecretRef == nil && e.UserRef == nil
}

// LinkTLS configures a link's connections with TLS. The Secrets' values are in PEM form.
// +kubebuilder:validation:XValidation:rule="has(self.certificateSecretRef) == has(self.keySecretRef)",message="a client certificate needs both certificateSecretRef and keySecretRef"
type LinkTLS struct {
	// CASecretRef names the authorities of the peer's certificate; unset, the public ones.
	// +optional
	CASecretRef *SecretKeyReference `json:"caSecretRef,omitempty"`
	// CertificateSecretRef names the link's client certificate. With it and without a username, AMQP logs in by EXTERNAL.
	// +optional
	CertificateSecretRef *SecretKeyReference `json:"certificateSecretRef,omitempty"`
	// KeySecretRef names the private key of that certificate.
	// +optional
	KeySecretRef *SecretKeyReference `json:"keySecretRef,omitempty"`
	// ServerName is the name that the peer's certificate must have, in place of the URL's host.
	// +optional
	ServerName string `json:"serverName,omitempty"`
	// Insecure accepts any certificate.
	// +optional
	Insecure bool `json:"insecure,omitempty"`
}

// LinkMQTT configures an end that is an MQTT broker.
type LinkMQTT struct {
	// ClientID at the peer; unset, one that is made of the link's identity.
	// +optional
	ClientID string `json:"clientId,omitempty"`
	// CleanSession has the peer forget the link while it is away, and with it the messages of that time.
	// +optional
	CleanSession bool `json:"cleanSession,omitempty"`
	// PlainClient leaves out the flag by which a bridge of MQTT 3.1.1 asks not to get its own messages back, and to get retain flags.
	// +optional
	PlainClient bool `json:"plainClient,omitempty"`
	// NoRetain clears the retain flag, for a peer without retained messages.
	// +optional
	NoRetain bool `json:"noRetain,omitempty"`
	// StateTopic is a topic at the peer that retains 1 while the link is connected, and 0 afterwards.
	// +optional
	StateTopic string `json:"stateTopic,omitempty"`
}

// LinkWebhook configures a target that is a web service. The URLs' paths and queries, the headers' values and the body are templates.
type LinkWebhook struct {
	// Method of the requests; unset, POST.
	// +kubebuilder:validation:Enum=POST;PUT;PATCH
	// +optional
	Method string `json:"method,omitempty"`
	// Headers of the requests. Write a token as ${secret.NAME}.
	// +optional
	Headers map[string]string `json:"headers,omitempty"`
	// Body of the requests; unset, the message's payload.
	// +optional
	Body string `json:"body,omitempty"`
	// BatchSize is how many messages one request may have, as a JSON array; unset, each message is sent by itself.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10000
	// +optional
	BatchSize int32 `json:"batchSize,omitempty"`
	// TimeoutSeconds bounds one request; unset, 30.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=3600
	// +optional
	TimeoutSeconds int32 `json:"timeoutSeconds,omitempty"`
	// SigningKeySecretRef names the key that signs each request with HMAC-SHA256.
	// +optional
	SigningKeySecretRef *SecretKeyReference `json:"signingKeySecretRef,omitempty"`
	// SecretRefs name the values of ${secret.NAME} in templates, by NAME.
	// +kubebuilder:validation:MaxProperties=32
	// +optional
	SecretRefs map[string]SecretKeyReference `json:"secretRefs,omitempty"`
}

// LinkTopic is a filter whose messages a link moves. A message's topic loses the prefix of the end that it comes from, and gains the
// prefix of the other end.
type LinkTopic struct {
	// Filter is an MQTT topic filter. The filter at each end is that end's prefix and then this text.
	Filter string `json:"filter"`
	// Direction of the messages; unset, forward, which is from the source to the target.
	// +kubebuilder:validation:Enum=forward;reverse;both
	// +optional
	Direction string `json:"direction,omitempty"`
	// QoS is the highest QoS between the two ends; unset, 1. Messages with QoS 0 are not confirmed, and can be lost.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2
	// +optional
	QoS *int32 `json:"qos,omitempty"`
	// SourcePrefix begins the topics at the source.
	// +optional
	SourcePrefix string `json:"sourcePrefix,omitempty"`
	// TargetPrefix begins the topics at the target.
	// +optional
	TargetPrefix string `json:"targetPrefix,omitempty"`
}

// LinkChanges are what a link changes in each message.
type LinkChanges struct {
	// Properties are set by their names in AMQP 0-9-1, such as content_type and delivery_mode.
	// +kubebuilder:validation:MaxProperties=64
	// +optional
	Properties map[string]apiextensionsv1.JSON `json:"properties,omitempty"`
	// Headers are added, and replace those of the same name.
	// +kubebuilder:validation:MaxProperties=64
	// +optional
	Headers map[string]apiextensionsv1.JSON `json:"headers,omitempty"`
	// Trace adds the link and its ends to the header x-shovelled.
	// +optional
	Trace bool `json:"trace,omitempty"`
	// Timestamp sets the header x-shovelled-timestamp.
	// +optional
	Timestamp bool `json:"timestamp,omitempty"`
}

// LinkFederation configures a link of mode federate.
type LinkFederation struct {
	// Sets are the names by which the key federation-upstream-set of a policy selects the link, beside all.
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=255
	// +listType=set
	// +optional
	Sets []string `json:"sets,omitempty"`
	// KeepUpstream leaves the queue of an exchange upstream when the exchange is no longer federated.
	// +optional
	KeepUpstream bool `json:"keepUpstream,omitempty"`
}

// LinkStatus is the observed state of a Link or a Rule. Its conditions also have Running. Ready is False while it keeps retrying.
type LinkStatus struct {
	TopologyStatus `json:",inline"`
	LinkProgress   `json:",inline"`
	// SecretsVersion identifies the versions of the Secrets whose values the broker has.
	// +optional
	SecretsVersion string `json:"secretsVersion,omitempty"`
}

// LinkProgress is what a link or a rule does in its broker. It is read every 30 seconds, and is absent while it is unknown.
type LinkProgress struct {
	// State is starting, running, idle, retrying, paused, or completed for a link of mode once. A rule is disabled in place of paused.
	// +optional
	State string `json:"state,omitempty"`
	// Rate is how many messages the target confirms per second. It is updated when it changes by a tenth.
	// +optional
	Rate *int64 `json:"rate,omitempty"`
	// Lag is how many messages the link has yet to move, as far as its source tells. It is updated when it changes by a tenth.
	// +optional
	Lag *int64 `json:"lag,omitempty"`
	// Node is the member of the broker that runs the link.
	// +optional
	Node string `json:"node,omitempty"`
	// LastError is the link's last error, also after it has passed.
	// +optional
	LastError string `json:"lastError,omitempty"`
	// LastErrorTime is when that error occurred. It is not updated while the same error keeps the link retrying.
	// +optional
	LastErrorTime *metav1.Time `json:"lastErrorTime,omitempty"`
}

// Link moves messages between this broker and another system, or within this broker: a shovel, a bridge of MQTT, an upstream of
// federation or a webhook.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=lnk,categories=turnstone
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
type Link struct {
	metav1.TypeMeta `json:",inline"`
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              LinkSpec `json:"spec"`
	// +kubebuilder:default={"observedGeneration":-1}
	// +optional
	Status LinkStatus `json:"status,omitzero"`
}
