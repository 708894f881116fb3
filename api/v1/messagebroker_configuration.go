package v1

import apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"

// Configuration holds the user-settable keys of the broker. Changes take effect without a restart unless noted.
type Configuration struct {
	// LogLevel of the broker.
	// +kubebuilder:validation:Enum=debug;info;warn;error
	// +optional
	LogLevel string `json:"logLevel,omitempty"`
	// DrainSeconds bounds a graceful stop.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=600
	// +optional
	DrainSeconds *int `json:"drainSeconds,omitempty"`
	// MinTLSVersion that clients may speak. Changing it restarts the pod.
	// +kubebuilder:validation:Enum="1.2";"1.3"
	// +optional
	MinTLSVersion string `json:"minTLSVersion,omitempty"`
	// CipherSuites that clients may use, as OpenSSL or IANA name them. Changing them restarts the pod.
	// +optional
	CipherSuites []string `json:"cipherSuites,omitempty"`
	// Anonymous admits clients without a name.
	// +optional
	Anonymous bool `json:"anonymous,omitempty"`
	// DefaultPasswords, such as guest/guest, are accepted from loopback addresses only, or always.
	// +kubebuilder:validation:Enum=loopback;always
	// +optional
	DefaultPasswords string `json:"defaultPasswords,omitempty"`
	// ScramIterations is the SCRAM iteration count for passwords set from now on; -1 creates no SCRAM keys.
	// +kubebuilder:validation:Maximum=10000000
	// +kubebuilder:validation:XValidation:rule="self == -1 || self >= 4096",message="must be 4096 at least, or -1"
	// +optional
	ScramIterations *int `json:"scramIterations,omitempty"`
	// Durability is when stored messages are confirmed, unless the queue overrides it: after the fsync, or, with interval
	// and none, after the write, so that a crash of the machine may lose the newest. Changing it restarts the pod.
	// +kubebuilder:validation:Enum=always;interval;none
	// +optional
	Durability string `json:"durability,omitempty"`
	// SyncIntervalMillis within which an fsync follows with durability interval. Changing it restarts the pod.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=60000
	// +optional
	SyncIntervalMillis *int `json:"syncIntervalMillis,omitempty"`
	// ProxyProtocol lists which load balancers and proxies pass client addresses by the PROXY protocol. Changing it restarts the pod.
	// +optional
	ProxyProtocol *ProxyProtocol `json:"proxyProtocol,omitempty"`
	// Audit configures the audit log. Changing it restarts the pod.
	// +optional
	Audit *Audit `json:"audit,omitempty"`
	// Flapping bans MQTT clients that reconnect too often.
	// +optional
	Flapping *Flapping `json:"flapping,omitempty"`
	// PageLogin lets the web page log in at an identity provider.
	// +optional
	PageLogin *PageLogin `json:"pageLogin,omitempty"`
	// MQTT holds the MQTT settings.
	// +optional
	MQTT *MQTTConfiguration `json:"mqtt,omitempty"`
	// AMQP holds the AMQP settings.
	// +optional
	AMQP *AMQPConfiguration `json:"amqp,omitempty"`
	// Limits bound the resources that clients can use.
	// +optional
	Limits *Limits `json:"limits,omitempty"`
	// Links configures the connections that links make to other systems.
	// +optional
	Links *LinksConfiguration `json:"links,omitempty"`
	// Additional are keys of the broker's configuration file that have no field here, such as {limits: {tableDepth: 32}}. They override
	// fields; keys set by the rest of the spec are refused.
	// +kubebuilder:validation:Type=object
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:pruning:PreserveUnknownFields
	// +optional
	Additional *apiextensionsv1.JSON `json:"additional,omitempty"`
}

// ProxyProtocol is version 1 or 2 of the protocol of that name. Without it, all clients behind a proxy have its address, in logs and in the
// limits of failed logins.
type ProxyProtocol struct {
	// TrustedNetworks are those of the proxies, such as 10.0.0.0/8. From elsewhere a header of the protocol is refused.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=64
	// +kubebuilder:validation:items:XValidation:rule="isCIDR(self)",message="must be a network such as 10.0.0.0/8 or fd00::/8"
	// +listType=set
	TrustedNetworks []string `json:"trustedNetworks"`
}

// LinksConfiguration configures the connections that links make to other systems.
type LinksConfiguration struct {
	// AllowedNetworks are the networks that links may reach; unset, public ones, and private ones for the links of administrators.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=64
	// +kubebuilder:validation:items:XValidation:rule="isCIDR(self) || isIP(self)",message="must be an address, or a network such as 10.0.0.0/8"
	// +listType=set
	// +optional
	AllowedNetworks []string `json:"allowedNetworks,omitempty"`
}

// Audit configures the audit log.
type Audit struct {
	// Stdout writes the records to the pod's log.
	Stdout bool `json:"stdout,omitempty"`
	// Categories to record; unset, all.
	// +kubebuilder:validation:items:Enum=logins;refusals;changes;topology
	Categories []string `json:"categories,omitempty"`
	// UnknownNames records unknown user names, which may be passwords.
	UnknownNames bool `json:"unknownNames,omitempty"`
}

// Flapping configures the automatic bans of MQTT clients.
type Flapping struct {
	// MaxDisconnects of a client in a window.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000000
	MaxDisconnects int `json:"maxDisconnects"`
	// WindowSeconds of counting; unset, 60.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=86400
	WindowSeconds int `json:"windowSeconds,omitempty"`
	// BanSeconds that a ban lasts; unset, 300.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2592000
	BanSeconds int `json:"banSeconds,omitempty"`
}

// MQTTConfiguration holds the MQTT settings.
// +kubebuilder:validation:XValidation:rule="!has(self.serverMoved) || !self.serverMoved || has(self.serverReference)",message="serverMoved needs serverReference"
type MQTTConfiguration struct {
	// Exchange is the topic exchange through which MQTT publishes and subscribes. Changing it restarts the pod.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +optional
	Exchange string `json:"exchange,omitempty"`
	// MaxKeepAliveSeconds limits the keep alive of MQTT 5 clients, even those that request none; 0 is no limit.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=65535
	// +optional
	MaxKeepAliveSeconds *int `json:"maxKeepAliveSeconds,omitempty"`
	// MaxSessionExpirySeconds limits a session's life after disconnect; 4294967295 is no limit.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=4294967295
	// +optional
	MaxSessionExpirySeconds *int64 `json:"maxSessionExpirySeconds,omitempty"`
	// SharedSubscriptions selects the member of a shared subscription for a message: round robin among those with
	// capacity, one until it is full, or by a hash of topic or publisher.
	// +kubebuilder:validation:Enum=round-robin;sticky;hash-topic;hash-client
	// +optional
	SharedSubscriptions string `json:"sharedSubscriptions,omitempty"`
	// Subscribe handles wildcard subscriptions that exceed the client's permissions: refuse (the default), or filter, which grants them
	// and delivers only permitted topics.
	// +kubebuilder:validation:Enum=refuse;filter
	// +optional
	Subscribe string `json:"subscribe,omitempty"`
	// Takeover is who may connect with a session's client id: its owner (the default), or anyone.
	// +kubebuilder:validation:Enum=owner;anyone
	// +optional
	Takeover string `json:"takeover,omitempty"`
	// Publish handles unauthorised messages before MQTT 5, which has reason codes: refuse (the default) closes the connection; drop
	// acknowledges and drops the message, as Mosquitto does.
	// +kubebuilder:validation:Enum=refuse;drop
	// +optional
	Publish string `json:"publish,omitempty"`
	// SysIntervalSeconds is how often the topics $SYS/broker/… of the virtual host "/" are brought up to date; -1 is never.
	// +kubebuilder:validation:Minimum=-1
	// +kubebuilder:validation:Maximum=86400
	// +optional
	SysIntervalSeconds *int `json:"sysIntervalSeconds,omitempty"`
	// ServerReference is where clients of version 5 are sent when the broker stops, such as "other.example:1883"; several
	// are separated by spaces.
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:Pattern=`^[^ ]+( [^ ]+)*$`
	// +optional
	ServerReference string `json:"serverReference,omitempty"`
	// ServerMoved permanently redirects all clients, connected and new, to serverReference.
	// +optional
	ServerMoved bool `json:"serverMoved,omitempty"`
	// DynamicSecurity lets MQTT clients manage users and roles with the commands of Mosquitto's dynamic security.
	// +optional
	DynamicSecurity bool `json:"dynamicSecurity,omitempty"`
}

// AMQPConfiguration is proposed to AMQP clients when they connect.
type AMQPConfiguration struct {
	// HeartbeatSeconds is the time between heartbeats; 0 proposes none.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=65535
	// +optional
	HeartbeatSeconds *int `json:"heartbeatSeconds,omitempty"`
	// FrameMaxBytes is the size of the largest frame.
	// +kubebuilder:validation:Minimum=4096
	// +kubebuilder:validation:Maximum=16777216
	// +optional
	FrameMaxBytes *int `json:"frameMaxBytes,omitempty"`
	// ChannelMax is the highest channel number of a connection.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	ChannelMax *int `json:"channelMax,omitempty"`
}

// Limits are the bounds of the broker's configuration, each a positive number.
type Limits struct {
	// Connections that may be open at once.
	// +kubebuilder:validation:Minimum=1
	// +optional
	Connections *int64 `json:"connections,omitempty"`
	// ConnectTimeoutMillis until a client must be authenticated.
	// +kubebuilder:validation:Minimum=1
	// +optional
	ConnectTimeoutMillis *int64 `json:"connectTimeoutMillis,omitempty"`
	// PacketBytes of one MQTT packet.
	// +kubebuilder:validation:Minimum=1024
	// +kubebuilder:validation:Maximum=268435460
	// +optional
	PacketBytes *int64 `json:"packetBytes,omitempty"`
	// MessageBytes of one message's body.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=33554432
	// +optional
	MessageBytes *int64 `json:"messageBytes,omitempty"`
	// Subscriptions of one MQTT session.
	// +kubebuilder:validation:Minimum=1
	// +optional
	Subscriptions *int64 `json:"subscriptions,omitempty"`
	// TopicLevels of a topic, words of a routing key.
	// +kubebuilder:validation:Minimum=1
	// +optional
	TopicLevels *int64 `json:"topicLevels,omitempty"`
	// TopicAliases of one MQTT connection, in each direction.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	TopicAliases *int64 `json:"topicAliases,omitempty"`
	// InFlight messages of one MQTT session that wait for their acknowledgement, in each direction.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=32767
	// +optional
	InFlight *int64 `json:"inFlight,omitempty"`
	// SessionQueueMessages of one MQTT session; the oldest goes first. Default: no limit.
	// +kubebuilder:validation:Minimum=1
	// +optional
	SessionQueueMessages *int64 `json:"sessionQueueMessages,omitempty"`
	// SessionQueueBytes of one MQTT session. Default: no limit.
	// +kubebuilder:validation:Minimum=1
	// +optional
	SessionQueueBytes *int64 `json:"sessionQueueBytes,omitempty"`
	// Channels of one AMQP connection.
	// +kubebuilder:validation:Minimum=1
	// +optional
	Channels *int64 `json:"channels,omitempty"`
	// ConsumersPerChannel of AMQP.
	// +kubebuilder:validation:Minimum=1
	// +optional
	ConsumersPerChannel *int64 `json:"consumersPerChannel,omitempty"`
	// UnackedPerChannel of AMQP.
	// +kubebuilder:validation:Minimum=1
	// +optional
	UnackedPerChannel *int64 `json:"unackedPerChannel,omitempty"`
	// SuspendedLinks of AMQP 1.0 that may outlive their connections, of one virtual host.
	// +kubebuilder:validation:Minimum=1
	// +optional
	SuspendedLinks *int64 `json:"suspendedLinks,omitempty"`
	// SuspendedLinksPerUser of AMQP 1.0 that may outlive their connections, of one user in one virtual host.
	// +kubebuilder:validation:Minimum=1
	// +optional
	SuspendedLinksPerUser *int64 `json:"suspendedLinksPerUser,omitempty"`
	// UnsettledPerLink is how many deliveries of one sender of AMQP 1.0 the broker remembers until the sender has settled them.
	// +kubebuilder:validation:Minimum=1
	// +optional
	UnsettledPerLink *int64 `json:"unsettledPerLink,omitempty"`
	// ConsumerTimeoutMillis that a consumer of AMQP may hold a delivery, unless its queue sets one, and that a transaction
	// of AMQP 1.0 may be open.
	// +kubebuilder:validation:Minimum=1
	// +optional
	ConsumerTimeoutMillis *int64 `json:"consumerTimeoutMillis,omitempty"`
	// OutboxBytes that wait to be written to one connection.
	// +kubebuilder:validation:Minimum=1
	// +optional
	OutboxBytes *int64 `json:"outboxBytes,omitempty"`
	// RetainedMessages of one virtual host.
	// +kubebuilder:validation:Minimum=1
	// +optional
	RetainedMessages *int64 `json:"retainedMessages,omitempty"`
	// DelayedMessages pending in one virtual host.
	// +kubebuilder:validation:Minimum=1
	// +optional
	DelayedMessages *int64 `json:"delayedMessages,omitempty"`
	// DocumentBytes of the devices, documents and jobs of one virtual host; unset, 8 GiB.
	// +kubebuilder:validation:Minimum=1
	// +optional
	DocumentBytes *int64 `json:"documentBytes,omitempty"`
	// UnackedBytes of deliveries from which a consumer gets no more; unset, 256 MiB.
	// +kubebuilder:validation:Minimum=65536
	// +optional
	UnackedBytes *int64 `json:"unackedBytes,omitempty"`
	// BacklogBytes of one queue or session, beyond which its publishers wait; unset, only its share of the disk bounds it.
	// +kubebuilder:validation:Minimum=1
	// +optional
	BacklogBytes *int64 `json:"backlogBytes,omitempty"`
	// MemoryBudgetBytes is all memory that clients can cause on a node; unset, half of the memory that resources.limits allows the
	// broker's container. Beyond their share of it, clients are blocked or refused.
	// +kubebuilder:validation:Minimum=1
	// +optional
	MemoryBudgetBytes *int64 `json:"memoryBudgetBytes,omitempty"`
	// MemoryBytes of transient messages in queues, from a quarter of which backlogs move to the disk; unset, 40 % of the memory that resources.limits
	// allows the broker's container, or 512 MiB if that is not limited.
	// +kubebuilder:validation:Minimum=1
	// +optional
	MemoryBytes *int64 `json:"memoryBytes,omitempty"`
	// BodyCacheBytes are bodies of durable messages that are kept in memory.
	// +kubebuilder:validation:Minimum=1
	// +optional
	BodyCacheBytes *int64 `json:"bodyCacheBytes,omitempty"`
	// AuthFailuresPerMinute of a user at an address; further logins are delayed.
	// +kubebuilder:validation:Minimum=1
	// +optional
	AuthFailuresPerMinute *int64 `json:"authFailuresPerMinute,omitempty"`
	// Rates limit clients whose user has no limits of its own.
	// +optional
	Rates *Rates `json:"rates,omitempty"`
}
