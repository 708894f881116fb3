package object

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"time"
)

// A LinkSpec moves messages from a source to a target, each of which is this broker or another system. A message is settled at the
// source only after the target has confirmed it.
type LinkSpec struct {
	// User is the internal user with whose permissions the link acts in this broker. Deleting the user pauses the link.
	User string `json:"user"`
	// Mode decides which messages move, and when; empty is LinkMove.
	Mode   LinkMode `json:"mode,omitempty"`
	Source LinkEnd  `json:"source,omitzero"`
	Target LinkEnd  `json:"target,omitzero"`
	// Topics are what the link reads from a source that is an MQTT broker, or this broker without a queue or an exchange.
	Topics []LinkTopic `json:"topics,omitempty"`
	// Selector is a condition on messages, in the syntax of JMS. Other messages stay in a source queue, and are otherwise skipped.
	Selector string `json:"selector,omitempty"`
	// Paused stops the link and keeps its messages.
	Paused bool `json:"paused,omitempty"`
	// Held is set by the restore of a copy. A held link does not run at all, whereas a paused link may gather messages at its peer.
	Held bool `json:"held,omitempty"`
	// StandbyFor is a web address that answers GET with 200 for as long as another broker does the work of this link. Meanwhile the paused
	// link keeps only the last seconds of the messages that it gathers at its source, so it can take over without repeating the others.
	StandbyFor LinkEnd `json:"standbyFor,omitzero"`
	// AsClient has the link publish as any client would, and as a shovel does: a message for a queue gets the queue's name as its key, and
	// hops are counted only if MaxHops is set.
	AsClient bool `json:"asClient,omitempty"`

	// MaxInFlight is how many messages may be taken from the source and not yet confirmed; zero is DefaultLinkInFlight.
	MaxInFlight int `json:"maxInFlight,omitempty"`
	// MaxHops is how many links a message may pass, this one included; zero is DefaultLinkHops, or 1 for LinkFederate. A message that
	// has passed as many is set aside, unless DeadLetterQueue or DropRefused says otherwise.
	MaxHops int `json:"maxHops,omitempty"`
	// MaxMessages is how many messages a link of mode LinkOnce moves; zero is those that wait when it starts.
	MaxMessages int64 `json:"maxMessages,omitempty"`
	// RetrySeconds is the longest pause between two attempts; zero is DefaultLinkRetry.
	RetrySeconds int `json:"retrySeconds,omitempty"`

	// A message that the target refuses for good, or MaxAttempts times, goes to DeadLetterQueue, a queue of this broker. With
	// DropRefused it is rejected at the source. With neither, the link tries it for ever, and the messages behind it wait.
	MaxAttempts     int    `json:"maxAttempts,omitempty"`
	DeadLetterQueue string `json:"deadLetterQueue,omitempty"` // a queue of this broker for the messages that the target refuses
	DropRefused     bool   `json:"dropRefused,omitempty"`     // rejects those messages at the source
	// DropWhileAway names the messages that the link does not gather from this broker's topics while it cannot connect to its peer.
	DropWhileAway LinkDrop `json:"dropWhileAway,omitempty"`

	Set        LinkChanges    `json:"set,omitzero"` // what the link changes in each message
	Federation LinkFederation `json:"federation,omitzero"`

	// Sealed has the hidden secrets in encrypted form. The broker writes it, and only exports show it.
	Sealed string `json:"sealed,omitempty"`
}

// LinkOwner owns the queues in which messages wait for links. The broker makes them, and deletes them with their links.
const LinkOwner = "turnstone-links"

// The defaults of a link.
const (
	DefaultLinkInFlight = 1000
	DefaultLinkHops     = 16
	DefaultLinkRetry    = 5 * time.Second
)

// LinkDrop names the messages that a link drops while its peer is away. The empty value names none.
type LinkDrop string

// The messages that a link can drop.
const (
	LinkDropQoS0 LinkDrop = "qos0"
	LinkDropAll  LinkDrop = "all"
)

// LinkMode decides which messages a link moves, and when.
type LinkMode string

// The modes of links.
const (
	// LinkMove moves every message as it comes.
	LinkMove LinkMode = "move"
	// LinkOnce moves the messages that wait in a queue, and then deletes the link.
	LinkOnce LinkMode = "once"
	// LinkFollowConsumers joins two queues. Messages move to the target while it has consumers, and else to the source while that has some.
	LinkFollowConsumers LinkMode = "follow-consumers"
	// LinkFederate makes the source an upstream of the exchanges and queues that policies select with FederationUpstream or
	// FederationUpstreamSet. It has no target.
	LinkFederate LinkMode = "federate"
)

// LinkModes lists them.
var LinkModes = []LinkMode{LinkMove, LinkOnce, LinkFollowConsumers, LinkFederate}

// The keys of a policy's definition that federate its exchanges and queues: with the link of a name, or with the links of a set.
const (
	FederationUpstream    = "federation-upstream"
	FederationUpstreamSet = "federation-upstream-set"
	// AllUpstreams is the set of all links of mode LinkFederate in a virtual host.
	AllUpstreams = "all"
)

// LinkProtocol is the protocol in which a link speaks to one of its ends.
type LinkProtocol string

// The protocols of links.
const (
	LinkLocal   LinkProtocol = "local"
	LinkAMQP091 LinkProtocol = "amqp091"
	LinkAMQP10  LinkProtocol = "amqp10"
	LinkMQTT311 LinkProtocol = "mqtt311"
	LinkMQTT5   LinkProtocol = "mqtt5"
	LinkHTTP    LinkProtocol = "http"
)

// IsMQTT reports whether the protocol is a version of MQTT.
func (p LinkProtocol) IsMQTT() bool { return p == LinkMQTT311 || p == LinkMQTT5 }

// linkSchemes are the protocols that each scheme of a URL can carry. The first is its default.
var linkSchemes = map[string][]LinkProtocol{
	"amqp": {LinkAMQP091, LinkAMQP10}, "amqps": {LinkAMQP091, LinkAMQP10},
	"mqtt": {LinkMQTT5, LinkMQTT311}, "mqtts": {LinkMQTT5, LinkMQTT311},
	"ws": {LinkMQTT5, LinkMQTT311, LinkAMQP10, LinkAMQP091}, "wss": {LinkMQTT5, LinkMQTT311, LinkAMQP10, LinkAMQP091},
	"http": {LinkHTTP}, "https": {LinkHTTP},
}

// A LinkEnd is the source or the target of a link.
type LinkEnd struct {
	// URLs are the addresses of another system, which are tried in turn; none means this broker. The schemes are amqp, amqps, mqtt,
	// mqtts, ws, wss, http and https. The path of an amqp or amqps URL is the virtual host. A URL has no user and no password.
	URLs []string `json:"urls,omitempty"`
	// Protocol is needed where a scheme does not mean it: amqp is LinkAMQP091, and mqtt and ws are LinkMQTT5.
	Protocol LinkProtocol `json:"protocol,omitempty"`
	// VirtualHost is a virtual host of this broker other than the link's, or that of an AMQP broker behind a ws or wss URL.
	VirtualHost string  `json:"vhost,omitempty"`
	Username    string  `json:"username,omitempty"`
	Password    string  `json:"password,omitempty"` // a secret: it is returned as ********, which in a request keeps the stored one
	TLS         LinkTLS `json:"tls,omitzero"`
	// HeartbeatSeconds is the heartbeat of AMQP, or the keep-alive of MQTT; zero is DefaultLinkHeartbeat.
	HeartbeatSeconds int `json:"heartbeatSeconds,omitempty"`

	// Queue is the queue to read or to fill. If it is missing, it is declared as durable with QueueArguments, unless Predeclared is set.
	// QueueArguments also apply to the queue in which a source gathers the messages of an exchange or of topics.
	Queue          string    `json:"queue,omitempty"`
	QueueArguments Arguments `json:"queueArguments,omitempty"`
	Predeclared    bool      `json:"predeclared,omitempty"` // the link does not declare a missing queue
	// ConsumerArguments are those of basic.consume at a source of AMQP 0-9-1.
	ConsumerArguments Arguments `json:"consumerArguments,omitempty"`
	// Exchange and RoutingKey are the binding of a source. At a target, each replaces that of the message if it is set.
	Exchange   string `json:"exchange,omitempty"`
	RoutingKey string `json:"routingKey,omitempty"`
	// Address is the node of AMQP 1.0.
	Address string `json:"address,omitempty"`
	// Topic replaces the topic of messages at a target that is an MQTT broker or this broker.
	Topic string `json:"topic,omitempty"`

	MQTT LinkMQTT    `json:"mqtt,omitzero"`
	HTTP LinkWebhook `json:"http,omitzero"`
}

// DefaultLinkHeartbeat is the heartbeat of an end that sets none.
const DefaultLinkHeartbeat = 10 * time.Second

// LinkTLS configures the connections to amqps, mqtts, wss and https URLs. All texts are in PEM form.
type LinkTLS struct {
	// CA has the authorities of the peer's certificate; empty means the public ones.
	CA string `json:"ca,omitempty"`
	// Certificate and Key are the link's client certificate. With them and without a Username, AMQP logs in by EXTERNAL.
	Certificate string `json:"certificate,omitempty"`
	Key         string `json:"key,omitempty"` // a secret: it is returned as ********, which in a request keeps the stored one
	// ServerName is the name that the peer's certificate must have, in place of the URL's host.
	ServerName string `json:"serverName,omitempty"`
	// Insecure accepts any certificate.
	Insecure bool `json:"insecure,omitempty"`
}

// LinkMQTT configures an end that is an MQTT broker.
type LinkMQTT struct {
	// ClientID is empty for an id that is made of the link's identity.
	ClientID string `json:"clientId,omitempty"`
	// CleanSession has the peer forget the link while it is away, and with it the messages of that time.
	CleanSession bool `json:"cleanSession,omitempty"`
	// PlainClient leaves out the flag by which a bridge of MQTT 3.1.1 asks not to get its own messages back, and to get retain flags.
	PlainClient bool `json:"plainClient,omitempty"`
	// NoRetain clears the retain flag, for a peer without retained messages.
	NoRetain bool `json:"noRetain,omitempty"`
	// StateTopic is a topic at the peer that retains 1 while the link is connected, and 0 afterwards.
	StateTopic string `json:"stateTopic,omitempty"`
}

// LinkWebhook configures a target that is a web service. The URLs' paths and queries, the headers' values and the body are templates.
type LinkWebhook struct {
	// Method is POST, PUT or PATCH; empty is POST.
	Method  string            `json:"method,omitempty" jsonschema:"enum=POST,enum=PUT,enum=PATCH"`
	Headers map[string]string `json:"headers,omitempty"` // the values are templates
	// Body is empty for the message's payload.
	Body string `json:"body,omitempty"`
	// BatchSize is how many messages one request may have, as a JSON array; zero sends each message by itself.
	BatchSize int `json:"batchSize,omitempty"`
	// TimeoutSeconds bounds one request; zero is 30.
	TimeoutSeconds int `json:"timeoutSeconds,omitempty"`
	// SigningKey signs each request with HMAC-SHA256.
	SigningKey string `json:"signingKey,omitempty"` // a secret
	// Secrets are the values of ${secret.NAME} in templates.
	Secrets map[string]string `json:"secrets,omitempty"`
}

// A LinkTopic is a filter whose messages a link moves. The filter at each end is that end's prefix and then Filter. A message's topic
// loses the prefix of the end that it comes from, and gains the prefix of the other end.
type LinkTopic struct {
	Filter string `json:"filter"`
	// Direction is empty for LinkForward.
	Direction LinkDirection `json:"direction,omitempty"`
	// QoS is the highest QoS between the two ends; nil is 1. Messages with QoS 0 are not confirmed, and can be lost.
	QoS          *uint8 `json:"qos,omitempty"`
	SourcePrefix string `json:"sourcePrefix,omitempty"`
	TargetPrefix string `json:"targetPrefix,omitempty"`
}

// MaxQoS returns QoS or its default.
func (t LinkTopic) MaxQoS() uint8 {
	if t.QoS == nil {
		return 1
	}
	return *t.QoS
}

// Goes reports whether the topic's messages move in a direction, which is LinkForward or LinkReverse.
func (t LinkTopic) Goes(d LinkDirection) bool {
	return t.Direction == LinkBoth || cmp.Or(t.Direction, LinkForward) == d
}

// LinkDirection is the way in which messages pass a link.
type LinkDirection string

// The directions. LinkForward is from the source to the target.
const (
	LinkForward LinkDirection = "forward"
	LinkReverse LinkDirection = "reverse"
	LinkBoth    LinkDirection = "both"
)

// LinkChanges are what a link changes in each message.
type LinkChanges struct {
	// Properties are set by their names in AMQP 0-9-1, which LinkProperties lists.
	Properties Arguments `json:"properties,omitempty"`
	Headers    Arguments `json:"headers,omitempty"`
	// Trace adds the link and its ends to the header x-shovelled, and Timestamp sets the header x-shovelled-timestamp.
	Trace     bool `json:"trace,omitempty"`
	Timestamp bool `json:"timestamp,omitempty"` // sets the header x-shovelled-timestamp
}

// IsZero reports whether messages stay as they are.
func (c LinkChanges) IsZero() bool {
	return len(c.Properties)+len(c.Headers) == 0 && !c.Trace && !c.Timestamp
}

// LinkProperties are the properties that a link can set, each with whether it is a number.
var LinkProperties = map[string]bool{
	"app_id": false, "cluster_id": false, "content_encoding": false, "content_type": false, "correlation_id": false, "expiration": false,
	"message_id": false, "reply_to": false, "type": false, "delivery_mode": true, "priority": true, "timestamp": true,
}

// LinkFederation configures a link of mode LinkFederate. The source's Exchange and Queue name those upstream, where they differ from
// the federated ones. Its QueueArguments apply to the queue in which messages of an exchange wait upstream.
type LinkFederation struct {
	// Sets are the names by which the key FederationUpstreamSet of a policy selects the link, beside AllUpstreams.
	Sets []string `json:"sets,omitempty"`
	// KeepUpstream leaves the queue of an exchange upstream when the exchange is no longer federated.
	KeepUpstream bool `json:"keepUpstream,omitempty"`
}

// InFlight returns MaxInFlight or its default.
func (s *LinkSpec) InFlight() int { return cmp.Or(s.MaxInFlight, DefaultLinkInFlight) }

// Hops returns MaxHops or its default.
func (s *LinkSpec) Hops() int {
	if s.Mode == LinkFederate {
		return cmp.Or(s.MaxHops, 1)
	}
	return cmp.Or(s.MaxHops, DefaultLinkHops)
}

// CountsHops reports whether the link adds a hop to its messages. A link that moves messages only to consumers makes no loop, and
// federation has a header of its own.
func (s *LinkSpec) CountsHops() bool {
	return s.Mode != LinkFederate && s.Mode != LinkFollowConsumers && (!s.AsClient || s.MaxHops > 0)
}

// NeedsRoute reports whether a message has arrived only when a queue or a subscriber of the target has taken it. A bridge between topics
// and a federated exchange offer their messages to whoever has subscribed.
func (s *LinkSpec) NeedsRoute() bool {
	t := &s.Target
	return s.Mode != LinkFederate && (len(s.Topics) == 0 || t.Queue+t.Exchange+t.RoutingKey != "")
}

// Retry returns RetrySeconds or its default.
func (s *LinkSpec) Retry() time.Duration {
	return cmp.Or(time.Duration(s.RetrySeconds)*time.Second, DefaultLinkRetry)
}

// Goes reports whether any topic moves in a direction, which is LinkForward or LinkReverse.
func (s *LinkSpec) Goes(d LinkDirection) bool {
	return slices.ContainsFunc(s.Topics, func(t LinkTopic) bool { return t.Goes(d) })
}

// Speaks returns Protocol or its default; empty for an unknown scheme.
func (e *LinkEnd) Speaks() LinkProtocol {
	if e.Protocol != "" || len(e.URLs) == 0 {
		return cmp.Or(e.Protocol, LinkLocal)
	}
	scheme, _, _ := strings.Cut(e.URLs[0], "://")
	if protocols := linkSchemes[strings.ToLower(scheme)]; protocols != nil {
		return protocols[0]
	}
	return ""
}

// Heartbeat returns HeartbeatSeconds or its default.
func (e *LinkEnd) Heartbeat() time.Duration {
	return cmp.Or(time.Duration(e.HeartbeatSeconds)*time.Second, DefaultLinkHeartbeat)
}

// Location returns the first URL for logs and lists; empty for this broker. The URL of a web service loses its path and its query,
// which often have a token.
func (e *LinkEnd) Location() string {
	if len(e.URLs) == 0 {
		return ""
	}
	u, err := url.Parse(e.URLs[0])
	switch {
	case err != nil:
		return "invalid URL"
	case strings.HasPrefix(u.Scheme, "amqp"):
		return u.Scheme + "://" + u.Host + u.EscapedPath()
	}
	return u.Scheme + "://" + u.Host
}

// SetURLs sets the URLs as people write them: a user and a password in them become Username and Password.
func (e *LinkEnd) SetURLs(urls ...string) error {
	e.URLs = nil
	var login *url.Userinfo
	for _, text := range urls {
		u, err := parseLinkURL(text)
		if err != nil {
			return err
		}
		if u.User != nil {
			if login != nil && login.String() != u.User.String() {
				return errDifferentLogins
			}
			login, e.Username = u.User, u.User.Username()
			e.Password, _ = login.Password()
			scheme, rest, _ := strings.Cut(text, "://")
			authority := rest[:strings.IndexAny(rest+"/", "/?#")]
			text = scheme + "://" + rest[strings.LastIndex(authority, "@")+1:] // URL.String would escape the braces of templates
		}
		e.URLs = append(e.URLs, text)
	}
	return nil
}

// LinkPort returns the port of a link's URL, or the default of its scheme.
func LinkPort(u *url.URL) string {
	defaults := map[string]string{"amqp": "5672", "amqps": "5671", "mqtt": "1883", "mqtts": "8883", "ws": "80", "wss": "443", "http": "80", "https": "443"}
	return cmp.Or(u.Port(), defaults[u.Scheme])
}
