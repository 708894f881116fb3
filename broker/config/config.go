// Package config holds the one configuration of the broker: its fields, defaults, file format, validation, and which keys
// change while the broker runs. The operator renders the same struct into the broker's ConfigMap.
package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/spec"
)

// Config is the whole configuration. The zero value of each field means its default (see Default); keys tagged
// `live:"true"` take effect on reload, the others at the next start. A key that needs a restart and was not in the first
// release is tagged `hash:"set"`: unset, it does not change Hash, so that an upgrade restarts no pod.
type Config struct {
	// DataDir is the directory of the journal and of the broker's identity. One broker at a time uses it.
	DataDir string `json:"dataDir,omitempty"`
	// Listeners are URLs such as mqtt://HOST:PORT. Port 0 picks a free one. The scheme chooses what a listener serves:
	//   - mqtt, mqtts: MQTT, without and with TLS.
	//   - ws, wss: MQTT and AMQP 1.0 over WebSocket. They also serve STOMP if it has a listener of its own, or with the dialect activemq.
	//   - amqp, amqps: AMQP 0-9-1 and AMQP 1.0.
	//   - stomp, stomps: STOMP.
	//   - stompws, stompwss: STOMP over WebSocket.
	//   - openwire, openwires: OpenWire.
	//   - tcp, tls, unix: MQTT and AMQP, chosen by a client's first bytes. They also serve STOMP and OpenWire, each if it has a listener
	//     of its own, or with the dialect activemq. A socket's URL is unix:///PATH.
	//   - sb, sbs: The same as tcp, and the HTTP API of Service Bus. sb works with and without TLS, and sbs only with TLS.
	//   - iot, iots: The devices of fleets, with MQTT, WebSocket and HTTP on one port.
	//   - http, https: The admin API, the web page and metrics.
	//   - metrics: Only metrics and health checks, without a login.
	//   - peer: The other members of a cluster.
	Listeners []string `json:"listeners,omitempty"`
	// Dialect is the system that this broker stands in for:
	//   - activemq: ActiveMQ. Adds listeners for OpenWire on port 61616 and for STOMP on ports 61613 and 15674, and gives the virtual
	//     host "/" ActiveMQ's destinations.
	//   - adafruit-io: Adafruit IO. Adds an iots listener on port 8883 and an iot listener on port 1883. A single node creates an
	//     authority, a server certificate, and a user with its key.
	//   - aws-iot: AWS IoT Core. Adds iots listeners on ports 8883 and 8443. A single node creates an authority, a server certificate,
	//     a first device and an access key.
	//   - emqx: EMQX 5. Serves its API at the admin listeners, and adds port 18083. A single node creates an API key and an MQTT user.
	//   - servicebus: The emulator of Azure Service Bus. Turns the amqp listeners into sb listeners, adds port 5300, and accepts the
	//     emulator's key from this machine.
	//   - watson-iot: The Watson IoT Platform. Adds an iots listener on port 8883. A single node creates an authority, a server
	//     certificate, a first device and an API key.
	Dialect string `json:"dialect,omitempty" hash:"set"`
	TLS     TLS    `json:"tls,omitzero"`
	// ProxyProtocol names the load balancers that are trusted to report the addresses of their clients.
	ProxyProtocol ProxyProtocol `json:"proxyProtocol,omitzero"`
	WebSocket     WebSocket     `json:"webSocket,omitzero"`
	Log           Log           `json:"log,omitzero"`
	Audit         Audit         `json:"audit,omitzero"`
	Auth          Auth          `json:"auth,omitzero"`
	MQTT          MQTT          `json:"mqtt,omitzero"`
	AMQP          AMQP          `json:"amqp,omitzero"`
	ServiceBus    ServiceBus    `json:"serviceBus,omitzero"`
	ActiveMQ      ActiveMQ      `json:"activemq,omitzero"`
	// Fleets are the virtual hosts of the iot and iots listeners: a list of virtualHost, dialect, hostNames, endpoint, region, account
	// and organization. Without any, those listeners serve "/".
	Fleets  []Fleet `json:"fleets,omitempty" hash:"set"`
	Links   Links   `json:"links,omitzero" live:"true"`
	Limits  Limits  `json:"limits,omitzero" live:"true"`
	Storage Storage `json:"storage,omitzero"`
	Cluster Cluster `json:"cluster,omitzero"`
	Health  Health  `json:"health,omitzero" live:"true"`
	// Definitions is a file in the format of RabbitMQ's definitions.json, or a directory of such files, whose new and changed entries are imported at the start.
	Definitions string `json:"definitions,omitempty"`
	// DrainSeconds is how long a stop waits for clients to disconnect.
	DrainSeconds int `json:"drainSeconds,omitempty" live:"true"`
}

// TLS names the files that serve every listener with TLS. They are read again when they change.
type TLS struct {
	// CertFile is the certificate of the broker, in PEM form, with its intermediate authorities.
	CertFile string `json:"certFile,omitempty"`
	// KeyFile is the private key of CertFile.
	KeyFile string `json:"keyFile,omitempty"`
	// ClientCAFile has the authorities of client certificates. A certificate that a client presents must be valid.
	ClientCAFile string `json:"clientCAFile,omitempty"`
	// RequireClientCert refuses clients without a certificate.
	RequireClientCert bool `json:"requireClientCert,omitempty"`
	// AdminWithoutCert exempts clients of https listeners from RequireClientCert: probes have no certificate, and clients of the
	// admin API have a password.
	AdminWithoutCert bool `json:"adminWithoutCert,omitempty" hash:"set"`
	// CRLFile has revocation lists of the authorities in ClientCAFile, in PEM or DER form. Certificates on them are refused.
	CRLFile string `json:"crlFile,omitempty"`
	// MaxIntermediates is how many intermediate authorities the chain of a client's certificate may have. The default is any number.
	MaxIntermediates *uint8 `json:"maxIntermediates,omitempty" hash:"set"`
	// MinVersion is the lowest version of TLS that clients may use: 1.2 or 1.3.
	MinVersion string `json:"minVersion,omitempty"`
	// CipherSuites are the cipher suites that clients may use, by the names of OpenSSL or IANA. A version of TLS for which the list has
	// none keeps its default: in TLS 1.2 the suites with ECDHE and with AES-GCM, ChaCha20 or AES-CBC-SHA, and in TLS 1.3 all.
	CipherSuites []string `json:"cipherSuites,omitempty" hash:"set"`
	// Certificates are for listeners that have another certificate than CertFile: a list of listener, certFile and keyFile.
	Certificates []ListenerCertificate `json:"certificates,omitempty" hash:"set"`
}

// ListenerCertificate is the certificate of the listeners of a scheme, such as mqtts.
type ListenerCertificate struct {
	Listener string `json:"listener"`
	CertFile string `json:"certFile"`
	KeyFile  string `json:"keyFile"`
}

// ProxyProtocol is version 1 or 2 of the protocol of that name.
type ProxyProtocol struct {
	// TrustedNetworks are networks of load balancers, such as 10.0.0.0/8. Connections from there may begin with a header of the PROXY
	// protocol, which has the client's address; HTTP proxies there send X-Forwarded-For. From elsewhere a header is refused.
	TrustedNetworks []string `json:"trustedNetworks,omitempty"`
}

// WebSocket configures the listeners ws and wss.
type WebSocket struct {
	// Path is the path that requests must have, such as /mqtt. Empty accepts any.
	Path string `json:"path,omitempty"`
	// Origins are the origins of web pages that may connect, such as *.example.com. An empty list accepts all.
	Origins []string `json:"origins,omitempty"`
}

// Log configures the log, which is written to standard error.
type Log struct {
	// Format is text or json.
	Format string `json:"format,omitempty"`
	// Level is the lowest level that is logged: debug, info, warn or error.
	Level string `json:"level,omitempty" live:"true"`
}

// Auth configures authentication.
type Auth struct {
	// Anonymous is whether clients may connect without a user: "loopback" (from this machine, until the first user is created),
	// "always" or "never".
	Anonymous string `json:"anonymous,omitempty" live:"true"`
	// UnknownUsers is how a client is treated that sends the name of no user: "refuse" (the default), or "anonymous", like
	// a client without a name.
	UnknownUsers string `json:"unknownUsers,omitempty" live:"true"`
	// DefaultPasswords is from where well-known passwords, such as guest of the user guest, are accepted: "loopback" (from this
	// machine; the default), "network" (also from the networks of this machine's interfaces) or "always".
	// "bootstrap" is "always" for the bootstrap users and "loopback" for all others.
	DefaultPasswords string `json:"defaultPasswords,omitempty" live:"true"`
	// MetricsFrom is from where the listeners with the scheme metrics serve metrics, which need no login there: "network" (from this
	// machine and the networks of its interfaces) or "always" (the default).
	MetricsFrom string `json:"metricsFrom,omitempty" live:"true"`
	// ScramIterations is the iteration count of SCRAM for passwords that are set from now on, from 4096 to 10000000. With -1 their
	// users cannot log in by SCRAM.
	ScramIterations int `json:"scramIterations,omitempty" live:"true"`
	// CertificateName is the name in a client's certificate that is its user: common-name, dns-name, email or uri, the first of its
	// kind. Empty uses the first present of common-name, dns-name and email. With "none", a certificate replaces no password.
	CertificateName string `json:"certificateName,omitempty" live:"true"`
	// CertificateUsers is which names in certificates are admitted: "known" (those of users; the default) or "any". With "any", a name
	// without a user has the rights of the roles that match it, and an MQTT client's password is ignored if its certificate has a name.
	CertificateUsers string    `json:"certificateUsers,omitempty" live:"true"`
	Flapping         Flapping  `json:"flapping,omitzero" live:"true"`
	PageLogin        PageLogin `json:"pageLogin,omitzero" live:"true"`
	// EncryptionKeyFile has the key, of 32 bytes or more, under which shared access keys and the secrets of links and rules are stored.
	// All members of a cluster need the same one. By default the broker generates encryption.key in its data directory.
	EncryptionKeyFile string `json:"encryptionKeyFile,omitempty" hash:"set"`
	// BootstrapUsers are created in a new data directory: a list of name, passwordFile, tags and virtualHosts. They end guest and
	// anonymous access. Administrators among them get the new password when their file changes.
	BootstrapUsers []BootstrapUser `json:"bootstrapUsers,omitempty"`
	// Sources are the login sources, in the order in which they are asked: issuers of tokens, LDAP directories, certificates, and the
	// broker's own users. Each is chosen by listener and virtual host, and maps its users to roles.
	Sources []LoginSource `json:"sources,omitempty" live:"true"`
}

// The values of Auth.UnknownUsers.
const (
	UnknownUsersRefuse    = "refuse"
	UnknownUsersAnonymous = "anonymous"
)

// From where default passwords are accepted.
const (
	DefaultPasswordsLoopback  = "loopback"
	DefaultPasswordsNetwork   = "network"
	DefaultPasswordsAlways    = "always"
	DefaultPasswordsBootstrap = "bootstrap"
)

// The values of Auth.MetricsFrom.
const (
	MetricsFromNetwork = "network"
	MetricsFromAlways  = "always"
)

// The names in a certificate that can be its user's.
const (
	CertificateCommonName = object.AttributeCommonName
	CertificateDNSName    = object.AttributeDNSName
	CertificateEmail      = object.AttributeEmail
	CertificateURI        = object.AttributeURI
	CertificateNone       = "none"
)

// Which names in certificates are admitted.
const (
	CertificateUsersKnown = "known"
	CertificateUsersAny   = "any"
)

// NoScram is the value of ScramIterations that makes no keys.
const NoScram = -1

// scramIterations is four times the minimum of RFC 7677. The client pays for it, at every connection unless it keeps the
// salted password, and among the clients are microcontrollers: with the hundreds of thousands of iterations that are right
// where a server pays, they would exceed the connect timeout. The consequence for stolen keys is in docs/security/users.md.
const scramIterations = 16384

// BootstrapUser is a user that the first start creates. Password comes from the flag --user or a variable and is never written to a file.
type BootstrapUser struct {
	Name         string   `json:"name"`
	PasswordFile string   `json:"passwordFile,omitempty"`
	Password     string   `json:"-"`
	Tags         []string `json:"tags,omitempty"`
	// VirtualHosts are where the user may do everything; the default is "/".
	VirtualHosts []string `json:"virtualHosts,omitempty"`
}

// MQTT configures the MQTT endpoint.
type MQTT struct {
	// Exchange is the topic exchange that MQTT clients publish to and subscribe at.
	Exchange string `json:"exchange,omitempty"`
	// MaxKeepAliveSeconds is the longest keep alive of MQTT 5 clients, including those that ask for none. 0 is no limit.
	MaxKeepAliveSeconds int `json:"maxKeepAliveSeconds,omitempty" live:"true"`
	// MaxSessionExpirySeconds is how long a session may outlive its connection. 4294967295 is no limit. Persistent sessions of MQTT 3
	// have this expiry.
	MaxSessionExpirySeconds int64 `json:"maxSessionExpirySeconds,omitempty" live:"true"`
	// SharedSubscriptions is how a member of a shared subscription is chosen for a message: "round-robin" among those that can take
	// it, "sticky" for one member until it is full, "hash-topic" or "hash-client" by topic or publisher.
	SharedSubscriptions string `json:"sharedSubscriptions,omitempty" live:"true"`
	// SysIntervalSeconds is how often the topics $SYS/broker/… of the virtual host "/" are published. -1 is never.
	SysIntervalSeconds int `json:"sysIntervalSeconds,omitempty" live:"true"`
	// Subscribe is how a subscription is answered that matches topics which the client may not read: "refuse" (the default), or
	// "filter", which grants it and delivers the topics that the client may read.
	Subscribe string `json:"subscribe,omitempty" live:"true"`
	// Publish is how a message is answered that its client may not publish, or whose payload is too large, before MQTT 5, which has reason
	// codes: "refuse" (the default), which closes the connection, or "drop", which acknowledges the message and drops it.
	Publish string `json:"publish,omitempty" live:"true"`
	// Takeover is who may connect with the client id of an existing session: "owner" (the default) for the session's user, or "anyone",
	// which lets another user end the session.
	Takeover string `json:"takeover,omitempty" live:"true"`
	// DynamicSecurity lets MQTT clients manage users and roles with the commands of Mosquitto's dynamic security.
	DynamicSecurity bool `json:"dynamicSecurity,omitempty" live:"true"`
	// DynamicSecurityFile is a dynamic-security.json of Mosquitto. The broker imports it once, and never writes it.
	DynamicSecurityFile string `json:"dynamicSecurityFile,omitempty" hash:"set"`
	// ServerReference is the server that MQTT 5 clients are sent to when the broker stops, such as "other.example:1883". Several are
	// separated by spaces.
	ServerReference string `json:"serverReference,omitempty" live:"true"`
	// ServerMoved permanently redirects all clients to ServerReference, at once.
	ServerMoved bool `json:"serverMoved,omitempty" live:"true"`
}

// The values of MQTT.Subscribe.
const (
	SubscribeRefuse = "refuse"
	SubscribeFilter = "filter"
)

// The values of MQTT.Takeover.
const (
	TakeoverByOwner  = "owner"
	TakeoverByAnyone = "anyone"
)

// The values of MQTT.Publish.
const (
	PublishRefuse = "refuse"
	PublishDrop   = "drop"
)

// The values of MQTT.SharedSubscriptions.
const (
	ShareRoundRobin = "round-robin"
	ShareSticky     = "sticky"
	ShareHashTopic  = "hash-topic"
	ShareHashClient = "hash-client"
)

// AMQP configures the AMQP endpoints.
type AMQP struct {
	// HeartbeatSeconds is the heartbeat that the broker proposes. 0 is none.
	HeartbeatSeconds int `json:"heartbeatSeconds,omitempty" live:"true"`
	// FrameMaxBytes is the largest frame that the broker proposes.
	FrameMaxBytes int `json:"frameMaxBytes,omitempty" live:"true"`
	// ChannelMax is the number of channels for each connection that the broker proposes.
	ChannelMax int `json:"channelMax,omitempty" live:"true"`
	// Product is the product name that clients see: RabbitMQ, since client libraries choose their behaviour by it, or Turnstone.
	Product string `json:"product,omitempty" live:"true"`
	// StrictArguments refuses unknown arguments of exchanges and queues that begin with x-, and declarations that differ in any
	// argument. Otherwise unknown arguments are stored and have no effect, as in RabbitMQ.
	StrictArguments bool `json:"strictArguments,omitempty" live:"true"`
}

// The products as which the broker can present itself to AMQP clients.
const (
	ProductRabbitMQ  = "RabbitMQ"
	ProductTurnstone = "Turnstone"
)

// Limits bound the resources that clients can use. A client that reaches one gets the error of its protocol, and a metric
// counts it.
type Limits struct {
	Connections           int   `json:"connections,omitempty"`           // open connections. Further ones are closed. The limit of open files also bounds them
	ConnectTimeoutMillis  int   `json:"connectTimeoutMillis,omitempty"`  // time from the connection to the end of the login, after which the connection is closed
	PreAuthPacketBytes    int   `json:"preAuthPacketBytes,omitempty"`    // size of a frame, or of an AUTH packet, before the login. A CONNECT packet may be larger
	PacketBytes           int   `json:"packetBytes,omitempty"`           // size of an MQTT packet
	MessageBytes          int64 `json:"messageBytes,omitempty"`          // size of a message body, and of a transaction. Larger messages are refused. At most half of storage.segmentBytes
	Subscriptions         int   `json:"subscriptions,omitempty"`         // subscriptions of an MQTT session
	TopicLevels           int   `json:"topicLevels,omitempty"`           // levels of a topic, and words of a routing key
	TopicAliases          int   `json:"topicAliases,omitempty"`          // topic aliases of an MQTT connection, in each direction
	InFlight              int   `json:"inFlight,omitempty"`              // unacknowledged messages of an MQTT session, in each direction
	SessionQueueMessages  int   `json:"sessionQueueMessages,omitempty"`  // messages that may wait for an MQTT session, beyond which the oldest is dropped. Zero is no limit
	SessionQueueBytes     int64 `json:"sessionQueueBytes,omitempty"`     // size of the messages that may wait for an MQTT session, beyond which the oldest is dropped. Zero is no limit
	Channels              int   `json:"channels,omitempty"`              // channels or sessions of an AMQP connection. For STOMP and OpenWire: open transactions, and sessions with consumers
	ConsumersPerChannel   int   `json:"consumersPerChannel,omitempty"`   // consumers of an AMQP channel, or links of a session. For STOMP and OpenWire: consumers of a connection, and their queues
	UnackedPerChannel     int   `json:"unackedPerChannel,omitempty"`     // unacknowledged deliveries of an AMQP channel. For STOMP and OpenWire: of one consumer and queue
	UnackedBytes          int64 `json:"unackedBytes,omitempty"`          // size of the unacknowledged deliveries from which a consumer gets no more; at least 64 KiB. The default is 256 MiB
	SuspendedLinks        int   `json:"suspendedLinks,omitempty"`        // links and dynamic nodes of AMQP 1.0 in a virtual host that may outlive their connections
	SuspendedLinksPerUser int   `json:"suspendedLinksPerUser,omitempty"` // links and dynamic nodes of AMQP 1.0 that may outlive their connections, for one user in a virtual host
	UnsettledPerLink      int   `json:"unsettledPerLink,omitempty"`      // deliveries of a sending AMQP 1.0 link that the broker remembers until the client settles them
	ConsumerTimeoutMillis int64 `json:"consumerTimeoutMillis,omitempty"` // time for which an AMQP consumer may hold a delivery, a transaction of AMQP 1.0 may be open, and a STOMP connection that holds deliveries may acknowledge none
	OutboxBytes           int   `json:"outboxBytes,omitempty"`           // data that waits to be written to a connection. Beyond it, deliveries pause and QoS 0 messages are dropped
	TableDepth            int   `json:"tableDepth,omitempty"`            // nesting of AMQP tables and arrays, and of OpenWire maps and lists
	TableEntries          int   `json:"tableEntries,omitempty"`          // entries of an AMQP table or array, and properties of an OpenWire message
	RetainedMessages      int   `json:"retainedMessages,omitempty"`      // retained messages of a virtual host. Beyond it, a message for a new topic is delivered but not retained
	DelayedMessages       int   `json:"delayedMessages,omitempty"`       // delayed messages of a virtual host, which may have the bytes of one backlog. Further ones are refused
	DocumentBytes         int64 `json:"documentBytes,omitempty"`         // stored bytes of a virtual host's devices, documents, jobs and history. Changes that need more are refused. The default is 8 GiB
	BacklogBytes          int64 `json:"backlogBytes,omitempty"`          // stored messages of one queue or session, beyond which its publishers wait, and a clean session is disconnected. Zero leaves only its share of the disk
	BodyCacheBytes        int64 `json:"bodyCacheBytes,omitempty"`        // memory for the bodies of durable messages, up to an eighth of memoryBudgetBytes
	MemoryBudgetBytes     int64 `json:"memoryBudgetBytes,omitempty"`     // all memory that clients can cause. Beyond their share of it they are blocked or refused. The default is half of the memory of the container or machine, and at least five quarters of memoryBytes
	MemoryBytes           int64 `json:"memoryBytes,omitempty"`           // memory for transient messages. From a quarter of it on, the largest backlogs move to the disk. The default is 40 % of the memory of the container, where that is limited
	ShardInboxBytes       int64 `json:"shardInboxBytes,omitempty"`       // size of the messages that wait for one shard
	AuthFailuresPerMin    int   `json:"authFailuresPerMinute,omitempty"` // failed logins for each user and address in a minute. Further logins are delayed
	Rates                 Rates `json:"rates,omitzero"`
}

// Rates limit the traffic that clients send in a second, unless their user has limits of its own. Zero is no limit.
type Rates struct {
	// Client is for each MQTT client, and for each AMQP connection.
	Client object.Rate `json:"client,omitzero"`
	// User is for all connections of a user together.
	User object.Rate `json:"user,omitzero"`
	// OnExcess is the treatment of clients that publish more: slow-down, drop or disconnect.
	OnExcess object.OnExcess `json:"onExcess,omitempty"`
}

// Storage configures the journal.
type Storage struct {
	// SegmentBytes is the size of the journal's files. A broker with a small volume halves it until enough files fit.
	SegmentBytes int64 `json:"segmentBytes,omitempty"`
	// Durability is when stored messages are confirmed, unless their queue has the argument x-durability: "always" after an fsync,
	// "interval" and "none" after the write.
	Durability string `json:"durability,omitempty"`
	// SyncIntervalMillis is the time between two fsyncs with the durability interval.
	SyncIntervalMillis int `json:"syncIntervalMillis,omitempty"`
	// Shards is how many goroutines with logs of their own share the queues. It applies to new data directories; turnstone add-shards raises it later.
	Shards int `json:"shards,omitempty"`
}

// Health configures when a component that makes no progress fails the health checks. Default leaves the keys unset, so that the
// operator renders none of them for brokers that do not know them.
type Health struct {
	// StuckSeconds is for how long a router, the catalogue, a shard or the journal may make no progress before /readyz fails. Waits for
	// the disk, a processor or a quorum do not count. At most 3600; 0 is the default of 15.
	StuckSeconds int `json:"stuckSeconds,omitempty"`
	// RestartSeconds is for how long before /healthz fails too: more than health.stuckSeconds, and at most 86400. 0 is the default
	// of four times health.stuckSeconds, and -1 is never.
	RestartSeconds int `json:"restartSeconds,omitempty"`
}

const (
	defaultStuckSeconds = 15
	neverRestart        = -1
)

// StuckTimeout returns after how long without progress /readyz fails.
func (h Health) StuckTimeout() time.Duration {
	return time.Duration(cmp.Or(h.StuckSeconds, defaultStuckSeconds)) * time.Second
}

// RestartTimeout returns after how long without progress /healthz fails; zero for never.
func (h Health) RestartTimeout() time.Duration {
	if h.RestartSeconds == neverRestart {
		return 0
	}
	return cmp.Or(time.Duration(h.RestartSeconds)*time.Second, 4*h.StuckTimeout())
}

// The durabilities.
const (
	DurabilityAlways   = "always"
	DurabilityInterval = "interval"
	DurabilityNone     = "none"
)

// ConnectTimeout returns how long a peer may stay unauthenticated.
func (l Limits) ConnectTimeout() time.Duration {
	return time.Duration(l.ConnectTimeoutMillis) * time.Millisecond
}

// topicLevels is how many levels Mosquitto allows: 200 slashes.
const topicLevels = 201

// Default returns the configuration that serves without any file: loopback only, data in ./data.
func Default() Config {
	return Config{
		DataDir:      "data",
		Listeners:    []string{"mqtt://127.0.0.1:1883", "amqp://127.0.0.1:5672", "http://127.0.0.1:15672"},
		TLS:          TLS{MinVersion: "1.2"},
		Log:          Log{Format: "text", Level: "info"},
		Auth:         Auth{Anonymous: "loopback", ScramIterations: scramIterations},
		MQTT:         MQTT{Exchange: "amq.topic", MaxSessionExpirySeconds: math.MaxUint32, SharedSubscriptions: ShareRoundRobin, SysIntervalSeconds: 10},
		AMQP:         AMQP{HeartbeatSeconds: 60, FrameMaxBytes: 128 << 10, ChannelMax: 2047, Product: ProductRabbitMQ},
		DrainSeconds: 8,
		Storage:      Storage{SegmentBytes: 64 << 20, Durability: DurabilityAlways, SyncIntervalMillis: 100, Shards: 16},
		Limits: Limits{
			Connections:           1_000_000,
			ConnectTimeoutMillis:  10_000,
			PreAuthPacketBytes:    16 << 10,
			PacketBytes:           16 << 20,
			MessageBytes:          16 << 20,
			Subscriptions:         10_000,
			TopicLevels:           topicLevels,
			TopicAliases:          64,
			InFlight:              1_000,
			Channels:              2047,
			ConsumersPerChannel:   10_000,
			UnackedPerChannel:     1_000_000,
			SuspendedLinks:        10_000,
			SuspendedLinksPerUser: 1_000,
			UnsettledPerLink:      10_000,
			ConsumerTimeoutMillis: 1_800_000,
			OutboxBytes:           4 << 20,
			TableDepth:            16,
			TableEntries:          4096,
			RetainedMessages:      1_000_000,
			DelayedMessages:       1_000_000,
			BodyCacheBytes:        64 << 20,
			MemoryBytes:           512 << 20,
			ShardInboxBytes:       16 << 20,
			AuthFailuresPerMin:    60,
			Rates:                 Rates{OnExcess: object.SlowDown},
		},
	}
}

// Load reads a YAML file as Parse does.
func Load(file string) (Config, error) { return LoadWith(file, unchanged) }

// LoadWith reads a YAML file as ParseWith does.
func LoadWith(file string, override func(Config) Config) (Config, error) {
	b, err := os.ReadFile(file)
	if err != nil {
		return Config{}, fmt.Errorf("read configuration: %w", err)
	}
	c, err := ParseWith(b, override)
	if err != nil {
		return Config{}, fmt.Errorf("configuration %s: %w", file, err)
	}
	return c, nil
}

// Parse reads a file of YAML over the defaults of this machine and validates the result. Unknown keys are errors.
func Parse(file []byte) (Config, error) { return ParseWith(file, unchanged) }

func unchanged(c Config) Config { return c }

// ParseWith is Parse for a file that the command line may complete, for example with the certificates of its listeners: the file
// must be valid by itself or after override. The result is the file's own configuration.
func ParseWith(file []byte, override func(Config) Config) (Config, error) {
	c := DefaultHere()
	if err := spec.Decode(file, &c); err != nil {
		return Config{}, err
	}
	if c.Validate() == nil {
		return c, nil
	}
	if err := override(c).Validate(); err != nil {
		return Config{}, err
	}
	return c, nil
}

// Render writes the configuration as YAML; Load of it gives the same configuration.
func (c Config) Render() ([]byte, error) { return yaml.Marshal(c) }

// Overlay returns the configuration with the keys that a YAML text has over it. Unknown keys are errors. The two share nothing.
func (c Config) Overlay(text []byte) (Config, error) {
	own, err := c.Render()
	if err != nil {
		return Config{}, fmt.Errorf("render configuration: %w", err)
	}
	var out Config
	if err := spec.Decode(own, &out); err != nil {
		return Config{}, err
	}
	if err := spec.Decode(text, &out); err != nil {
		return Config{}, err
	}
	return out, nil
}

// DefinitionFiles returns the files that a value of Definitions stands for: the file itself, or the files of a directory in the order
// of their names. Hidden files are left out, such as the links that Kubernetes keeps in a volume.
func DefinitionFiles(path string) (files []string, err error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return []string{path}, err
	}
	entries, err := os.ReadDir(path)
	for _, e := range entries {
		file := filepath.Join(path, e.Name())
		if info, err := os.Stat(file); e.Name()[0] != '.' && (err != nil || !info.IsDir()) {
			files = append(files, file)
		}
	}
	if err == nil && len(files) == 0 && filepath.Ext(path) == ".json" {
		err = &os.PathError{Op: "read", Path: path, Err: errEmptyMount}
	}
	return files, err
}

var errEmptyMount = errors.New("it is an empty directory, which Docker mounts when the source of a mount is missing: check that path")

// HasCertificateFor reports whether the configuration has a certificate for the listeners of a scheme.
func (c *Config) HasCertificateFor(scheme string) bool {
	return c.TLS.CertFile != "" || slices.ContainsFunc(c.TLS.Certificates, func(l ListenerCertificate) bool { return l.Listener == scheme })
}
