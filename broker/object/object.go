// Package object holds the declarative objects of a broker: virtual hosts, exchanges, queues, bindings, users,
// permissions, policies, links and rules, as the admin API takes them, the catalogue stores them and the operator sends them.
//
// It is plain data with JSON tags, equality and digests. It knows nothing of how an object is served.
package object

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/pattern"
)

// Key identifies an object inside one broker. VirtualHost is empty for kinds that do not live in one (see Kind.InVirtualHost).
// The name of a Permission is its user; the name of a Binding is BindingSpec.Name, and the name of a Ban is BanTarget.Name.
type Key struct {
	Kind        Kind   `json:"kind"`
	VirtualHost string `json:"vhost,omitempty"` // empty for VirtualHost, User and GlobalParameter
	Name        string `json:"name"`            // For a Permission, its user. For a Binding, derived from its spec; may be empty in a request.
}

func (k Key) String() string {
	if k.VirtualHost == "" {
		return fmt.Sprintf("%s %q", k.Kind, k.Name)
	}
	return fmt.Sprintf("%s %q in vhost %q", k.Kind, k.Name, k.VirtualHost)
}

// Compare orders keys by dependency rank, virtual host and name.
func (k Key) Compare(o Key) int {
	if k.Kind != o.Kind {
		if d := k.Kind.Rank() - o.Kind.Rank(); d != 0 {
			return d
		}
	}
	if d := strings.Compare(k.VirtualHost, o.VirtualHost); d != 0 {
		return d
	}
	return strings.Compare(k.Name, o.Name)
}

// Object is one object with its owner. Spec is the JSON of the kind's spec type (VirtualHostSpec, …).
type Object struct {
	Key
	// Owner manages the object, and is empty when a client declared it. The operator uses one owner for all its objects.
	Owner string `json:"owner,omitempty"`
	// Ref names the owner's resource for which the object stands, such as "namespace/name".
	Ref  string          `json:"ref,omitempty"`
	Spec json.RawMessage `json:"spec"` // The spec of its kind. Passwords, their hashes and keys are never returned.
	// Authors identify the clients whose rights a binding, or an object that forwards messages, rests on. The broker sets them, and an administrator's object has none.
	Authors []string `json:"authors,omitempty"`
	// Revision is the revision of the broker's metadata that wrote the object last; zero in a request.
	Revision uint64 `json:"revision,omitempty"`
	// ID is given at creation and never reused: an object that was deleted and made again has another. Zero in a request.
	ID uint64 `json:"id,omitempty"`
}

// Author returns the first of the Authors; empty for none.
func (o *Object) Author() string {
	if len(o.Authors) == 0 {
		return ""
	}
	return o.Authors[0]
}

// DefaultVirtualHost is the one that every broker has from its first start.
const DefaultVirtualHost = "/"

// VirtualHostSpec is a name space with limits of its own.
type VirtualHostSpec struct {
	Description string `json:"description,omitempty"`
	// MaxConnections bounds open connections, MaxQueues bounds queues; zero is unlimited.
	MaxConnections int `json:"maxConnections,omitempty"`
	MaxQueues      int `json:"maxQueues,omitempty"`
	// NoConnections closes the virtual host to new connections, NoQueues to new queues of clients.
	NoConnections bool `json:"noConnections,omitempty"`
	NoQueues      bool `json:"noQueues,omitempty"` // new queues of clients are refused; the admin API can make them
	// Events are those of clients that the broker publishes in the virtual host, on topics below $events/; none is none.
	Events []EventKind `json:"events,omitempty"`
	// DefaultQueueType is the type of queues whose declaration names none, one of QueueTypes; empty is classic.
	DefaultQueueType string `json:"defaultQueueType,omitempty" jsonschema:"enum=classic,enum=quorum"`
	// TopicMapping determines the routing key of an MQTT topic, and the reverse; empty is MappingSwap.
	TopicMapping TopicMapping `json:"topicMapping,omitempty"`
	// ProtectedFromDeletion refuses the deletion of the virtual host; objects in it can be deleted.
	ProtectedFromDeletion bool `json:"protectedFromDeletion,omitempty"`
	// Tags and Tracing are stored for RabbitMQ's tools, and have no effect.
	Tags    []string `json:"tags,omitempty" jsonschema:"minLength=1,maxLength=255,maxItems=32"`
	Tracing bool     `json:"tracing,omitempty"` // stored for RabbitMQ's tools, without effect
}

// The types of queues.
const (
	QueueClassic = "classic"
	QueueQuorum  = "quorum"
)

// QueueTypes lists them.
var QueueTypes = []string{QueueClassic, QueueQuorum}

// TopicMapping is the conversion between topics of MQTT and routing keys of AMQP.
type TopicMapping string

// The mappings. docs/protocols/mapping.md compares them.
const (
	// MappingSwap turns every '/' into '.' and every '.' into '/', in both directions.
	MappingSwap TopicMapping = "swap"
	// MappingRabbitMQ turns '/' into '.' in the one direction and '.' into '/' in the other, and keeps the other character
	// as it is.
	MappingRabbitMQ TopicMapping = "rabbitmq"
)

// KeepsDots reports whether the mapping leaves the dots of a topic and the slashes of a routing key as they are.
func (m TopicMapping) KeepsDots() bool { return m == MappingRabbitMQ }

// TopicMappings lists them.
var TopicMappings = []TopicMapping{MappingSwap, MappingRabbitMQ}

// EventKind is the kind of an event of a client.
type EventKind string

// The kinds of events.
const (
	EventConnected    EventKind = "connected"
	EventDisconnected EventKind = "disconnected"
	EventSubscribed   EventKind = "subscribed"
	EventUnsubscribed EventKind = "unsubscribed"
)

// EventKinds lists them.
var EventKinds = []EventKind{EventConnected, EventDisconnected, EventSubscribed, EventUnsubscribed}

// ExchangeSpec is an AMQP exchange.
type ExchangeSpec struct {
	Type       string    `json:"type" jsonschema:"enum=direct,enum=topic,enum=fanout,enum=headers,enum=x-consistent-hash,enum=x-delayed-message,enum=x-local-random,enum=x-random"`
	Durable    bool      `json:"durable"`
	AutoDelete bool      `json:"autoDelete,omitempty"`
	Internal   bool      `json:"internal,omitempty"`
	Arguments  Arguments `json:"arguments,omitempty"`
}

// QueueSpec is an AMQP queue. Exclusive queues belong to a connection and are never objects.
type QueueSpec struct {
	Durable    bool      `json:"durable"`
	AutoDelete bool      `json:"autoDelete,omitempty"`
	Arguments  Arguments `json:"arguments,omitempty"`
	// TypeIsDefault means that the declaration has named no type, so that the broker has added the argument QueueType with the default of
	// the virtual host. Only the broker sets it.
	TypeIsDefault bool `json:"typeIsDefault,omitempty"`
}

// DestinationType is the type of a binding's destination.
type DestinationType string

// The destinations of a binding.
const (
	DestinationQueue    DestinationType = "queue"
	DestinationExchange DestinationType = "exchange"
)

// BindingSpec binds an exchange (Source) to a queue or an exchange. RoutingKey is in AMQP form (dots).
type BindingSpec struct {
	Source          string          `json:"source"`
	DestinationType DestinationType `json:"destinationType"`
	Destination     string          `json:"destination"`
	RoutingKey      string          `json:"routingKey,omitempty"` // in AMQP form, with dots
	Arguments       Arguments       `json:"arguments,omitempty"`
}

// Name returns the binding's identity, since a binding has no name of its own: every field in which two bindings can
// differ.
func (b BindingSpec) Name() string {
	escape := escaper.Replace
	n := fmt.Sprintf("%s|%s|%s|%s", escape(b.Source), b.DestinationType, escape(b.Destination), escape(b.RoutingKey))
	if len(b.Arguments) > 0 {
		n += "|" + string(b.Arguments.canonical())
	}
	return n
}

var escaper = strings.NewReplacer(`\`, `\\`, `|`, `\|`)

// UserSpec is an account of the broker. Password is accepted in a request and never stored or returned; PasswordHash is its
// stored form, as package auth writes it, and Scram beside it: keys of the same password, at most one entry for each
// mechanism, in the form of ScramKeys. None of them takes part in digests and comparisons of specs.
type UserSpec struct {
	Password     string `json:"password,omitempty" jsonschema:"writeOnly=true"`     // write only; 1024 bytes at most
	PasswordHash string `json:"passwordHash,omitempty" jsonschema:"writeOnly=true"` // write only; $argon2id$v=19$m=…,t=…,p=…$salt$hash
	// Write only, with passwordHash: keys of the same password, SCRAM-SHA-256$iterations:salt$StoredKey:ServerKey (RFC 5803), and SCRAM-SHA-512
	// likewise. Given a password, the broker derives them.
	Scram []string `json:"scram,omitempty" jsonschema:"writeOnly=true"`
	// NoPassword, in a request, removes the user's password; without it, a request that has none leaves it.
	NoPassword bool `json:"noPassword,omitempty" jsonschema:"writeOnly=true"`
	// OverlapSeconds, in a request, is how long the former password stays valid beside a new one.
	OverlapSeconds int64 `json:"overlapSeconds,omitempty" jsonschema:"minimum=0,maximum=2592000"`
	// Previous is the stored form of the former password while it is valid. The broker alone writes it.
	Previous *PreviousPassword `json:"previous,omitempty" jsonschema_extras:"readOnly=true"`
	// PrimaryKey and SecondaryKey, in a request, set the user's shared access keys. A request without one leaves that key, unless it has NoKeys.
	PrimaryKey   string `json:"primaryKey,omitempty"`
	SecondaryKey string `json:"secondaryKey,omitempty"` // sets the secondary shared access key
	NoKeys       bool   `json:"noKeys,omitempty"`       // Removes the shared access keys that the request does not set. Never returned.
	// SealedKeys is the stored form of the keys. It is never returned, and takes no part in digests and comparisons.
	SealedKeys SealedKeys `json:"sealedKeys,omitzero"`
	Tags       []string   `json:"tags,omitempty" jsonschema:"minLength=1,maxLength=255,maxItems=32"` // administrator, monitoring, management and policymaker open the admin API. Other tags grant nothing.
	// Limits of the user's connections and of the messages that come over them.
	Limits UserLimits `json:"limits,omitzero"`
	// ClientIDs are patterns of the MQTT client ids that the user may have; none is any.
	ClientIDs []string `json:"clientIds,omitempty" jsonschema:"minLength=1,maxLength=1024,maxItems=64"`
	// Disabled refuses the user's logins and ends its connections. Its sessions stay, with their subscriptions suspended.
	Disabled bool `json:"disabled,omitempty"`
	// DisplayName and Description are for people.
	DisplayName string `json:"displayName,omitempty"`
	Description string `json:"description,omitempty"` // for people; 1024 bytes at most
}

// PreviousPassword is a former password that stays valid for some time.
type PreviousPassword struct {
	Hash  string   `json:"hash"`
	Scram []string `json:"scram,omitempty"`
	Until int64    `json:"until"` // seconds since 1970
}

// PermissionSpec is a user's rights in a virtual host: regular expressions over names, as in RabbitMQ (anchored only if
// they have anchors; empty matches nothing), and topic rules beside them.
type PermissionSpec struct {
	Configure string `json:"configure"` // regular expression over names; empty matches nothing
	Write     string `json:"write"`
	Read      string `json:"read"`
	// Topics restrict publishing and subscribing by MQTT topic filter (AMQP routing keys are seen as topics).
	// None means that the three expressions alone decide; otherwise a topic needs a rule that allows it.
	Topics []TopicRule `json:"topics,omitempty"`
	// TopicPermissions restrict single topic exchanges beside that; those that none of them names are not restricted by them.
	TopicPermissions []TopicPermission `json:"topicPermissions,omitempty"`
	// NoAccess means that the object only keeps TopicPermissions for a later permission: it does not let the user connect. A spec with
	// an expression, a topic rule or a role is stored without it.
	NoAccess bool `json:"noAccess,omitempty"`
	// Roles are roles that the user has beside the roles whose patterns match its name.
	Roles []RoleAssignment `json:"roles,omitempty" jsonschema:"maxItems=1000"`
}

// TopicPermission restricts the routing keys of one topic exchange by regular expressions, as in RabbitMQ: Write those that are
// published with, Read those of bindings, whose wildcards are seen as text. Empty matches an empty key alone. {username}, {vhost}
// and {client_id} stand for names, which are literal.
type TopicPermission struct {
	Exchange string `json:"exchange"`
	Write    string `json:"write"` // keys that may be published with; empty matches an empty key alone
	Read     string `json:"read"`  // keys of bindings and subscriptions, whose wildcards are seen as text
}

// CheckExpression reports why a text is no regular expression over names or routing keys, or too large a one; nil when it is one.
func CheckExpression(e string) error { return pattern.Check(e) }

// TopicRule allows topics. %u stands for the user's name and %c for the MQTT client id; their values are literal.
type TopicRule struct {
	Filter    string `json:"filter"` // MQTT topic filter; %u is the user's name, %c the client id
	Publish   bool   `json:"publish,omitempty"`
	Subscribe bool   `json:"subscribe,omitempty"`
}

// GlobalParameterSpec is a value that tools keep in the broker under a name. Only ClusterName and LoginRelease have an effect.
type GlobalParameterSpec struct {
	Value json.RawMessage `json:"value"` // Any JSON value. Only cluster_name, a text, has an effect.
}

// ClusterName is the global parameter with the name that the broker reports for its cluster.
const ClusterName = "cluster_name"

// TopicPolicySpec limits messages on topics that match Filter and queues whose name matches QueuePattern, renames topics,
// and subscribes clients. Where several policies match, the highest Priority wins, then the smaller name.
type TopicPolicySpec struct {
	Priority int `json:"priority,omitempty"`
	// Filter is an MQTT topic filter; it covers AMQP routing keys of topic exchanges as well (dots are slashes there).
	Filter string `json:"filter,omitempty"`
	// Publishers and Subscribers are the users allowed to publish and subscribe; empty means all users whom permissions allow.
	Publishers  []string `json:"publishers,omitempty"`
	Subscribers []string `json:"subscribers,omitempty"`
	// MaxQoS lowers the QoS that SUBSCRIBE is granted; RetainAllowed false drops the retain flag of a publish.
	MaxQoS        *uint8 `json:"maxQoS,omitempty" jsonschema:"minimum=0,maximum=2"`
	RetainAllowed *bool  `json:"retainAllowed,omitempty"`
	// MessageExpirySeconds is the longest time a message lives; MaxPayloadBytes refuses larger ones.
	MessageExpirySeconds int64 `json:"messageExpirySeconds,omitempty"`
	MaxPayloadBytes      int64 `json:"maxPayloadBytes,omitempty"`
	// MaxMessagesPerSecond and MaxBytesPerSecond hold each publishing connection to a rate; zero is unlimited. OnExcess is
	// the way, slow-down when it is empty.
	MaxMessagesPerSecond float64  `json:"maxMessagesPerSecond,omitempty"`
	MaxBytesPerSecond    float64  `json:"maxBytesPerSecond,omitempty"`
	OnExcess             OnExcess `json:"onExcess,omitempty"` // action when a client exceeds a rate; defaults to slow-down
	// QueuePattern is a regular expression over queue names; QueueArguments are used where the queue did not set them.
	QueuePattern   string    `json:"queuePattern,omitempty"`
	QueueArguments Arguments `json:"queueArguments,omitempty"`
	// Rewrite gives topics that match Filter another name, for MQTT clients.
	Rewrite *TopicRewrite `json:"rewrite,omitempty"`
	// AutoSubscribe are the subscriptions that MQTT clients get when they connect; all of the virtual host, or Subscribers.
	AutoSubscribe []AutoSubscription `json:"autoSubscribe,omitempty" jsonschema:"maxItems=64"`
}

// TopicRewrite gives topics another name. To is a topic name, some of whose levels are placeholders: {1} is the level that
// the first + of the policy's filter matches, {2} the second, and so on; {#} is the levels that # matches, which may be
// none or several. %u stands for the user's name and %c for the client id, as in filters.
type TopicRewrite struct {
	// A topic name; the level {1} is the match of the filter's first +, {#} as the last level the match of #, %u the user's name, %c the client
	// id.
	To string `json:"to"`
	// Publish renames the topics that clients publish to, Subscribe the filters that they subscribe with.
	Publish   bool `json:"publish,omitempty"`
	Subscribe bool `json:"subscribe,omitempty"`
}

// RewriteRest is the placeholder of the levels that # matches.
const RewriteRest = "{#}"

// RewritePlaceholder reads a level of TopicRewrite.To: which + it stands for, from 1; zero when it is no such placeholder.
func RewritePlaceholder(level string) (plus int) {
	n, err := strconv.ParseUint(strings.Trim(level, "{}"), 10, 16)
	if err != nil || level != "{"+strconv.FormatUint(n, 10)+"}" {
		return 0
	}
	return int(n)
}

// AutoSubscription is a subscription that clients get when they connect, as if they asked for it. Filter may have %u and
// %c, and the beginnings $share/NAME/, $exclusive/ and $queue/.
type AutoSubscription struct {
	Filter            string `json:"filter"`
	QoS               uint8  `json:"qos,omitempty" jsonschema:"minimum=0,maximum=2"`
	NoLocal           bool   `json:"noLocal,omitempty"`
	RetainAsPublished bool   `json:"retainAsPublished,omitempty"`
	// RetainHandling is 0, retained messages at each subscribing; 1, only with a new one; 2, none.
	RetainHandling uint8 `json:"retainHandling,omitempty" jsonschema:"minimum=0,maximum=2"`
}

// New returns an object with a spec.
func New(kind Kind, vhost, name string, spec any) (Object, error) {
	raw, err := json.Marshal(spec)
	if err != nil {
		return Object{}, fmt.Errorf("encode spec of %s %q: %w", kind, name, err)
	}
	return Object{Key: Key{Kind: kind, VirtualHost: vhost, Name: name}, Spec: raw}, nil
}

// plainQueues are the specs of queues without arguments, by their stored form. Most queues have such a spec, and a declaration decodes
// it several times.
var plainQueues = map[string]QueueSpec{
	`{"durable":false}`:                   {},
	`{"durable":true}`:                    {Durable: true},
	`{"durable":false,"autoDelete":true}`: {AutoDelete: true},
	`{"durable":true,"autoDelete":true}`:  {Durable: true, AutoDelete: true},
}

// Decode reads the object's spec into the spec type T of its kind and refuses fields that T does not have.
func Decode[T any](o Object) (T, error) {
	var spec T
	if string(o.Spec) == "{}" {
		return spec, nil
	}
	if queue, is := any(&spec).(*QueueSpec); is {
		if *queue, is = plainQueues[string(o.Spec)]; is {
			return spec, nil
		}
	}
	d := json.NewDecoder(bytes.NewReader(o.Spec))
	d.DisallowUnknownFields()
	if err := d.Decode(&spec); err != nil {
		return spec, fmt.Errorf("spec of %s: %w", o.Key, err)
	}
	return spec, nil
}
