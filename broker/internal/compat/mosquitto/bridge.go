package mosquitto

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/compat/foreign"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/dial"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/privatenet"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// bridgeOptions are those that only bridges have, beside those that begin as bridgePrefixes do.
var (
	bridgeOptions = []string{
		"address", "addresses", "cleansession", "clientid", "idle_timeout", "keepalive_interval", "notification_topic", "notifications", "notifications_local_only",
		"password", "restart_timeout", "round_robin", "start_type", "threshold", "topic", "try_private", "username",
	}
	bridgePrefixes = []string{"bridge_", "local_", "remote_"}
)

// bridgeUser is the user as which the links act. It has no password.
const bridgeUser = "mosquitto-bridges"

// A bridge is a block that begins with "connection". It becomes a link from this broker to the remote one.
type bridge struct {
	connection directive
	options    []directive

	spec          object.LinkSpec
	addresses     []string // HOST:PORT
	secure        bool
	silent        bool // it publishes no state at the remote broker
	isLazy        bool
	cleansLocally *bool // local_cleansession; nil follows cleansession
}

// bridgeOption notes an option of a bridge; false for other options.
func (i *importer) bridgeOption(d directive) bool {
	switch {
	case d.name == "connection":
		i.bridges = append(i.bridges, &bridge{connection: d})
	case !slices.Contains(bridgeOptions, d.name) && !slices.ContainsFunc(bridgePrefixes, func(p string) bool { return strings.HasPrefix(d.name, p) }):
		return false
	case len(i.bridges) == 0:
		i.out.Skip(d.place(), "it is for a bridge, and there is no connection before it")
	default:
		b := i.bridges[len(i.bridges)-1]
		b.options = append(b.options, d)
	}
	return true
}

// links makes a link of each bridge, and the user of these links.
func (i *importer) links() {
	var links []object.Object
	for _, b := range i.bridges {
		o, err := i.link(b)
		if err == nil && slices.ContainsFunc(links, func(other object.Object) bool { return other.Key == o.Key }) {
			err = errors.New("another connection has that name")
		}
		if err != nil {
			i.out.Skip(b.connection.String(), "%v: the bridge moves no messages", err)
			continue
		}
		links = append(links, o)
		i.allowAddresses(b)
	}
	if len(links) == 0 {
		return
	}
	// Mosquitto applies no ACL to its own bridges.
	i.add(object.KindUser, "", bridgeUser, object.UserSpec{NoPassword: true})
	i.add(object.KindPermission, object.DefaultVirtualHost, bridgeUser, object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
	if len(i.patternRules) > 0 {
		all := topicsOf([]rule{{filter: "#", read: true, write: true}, {filter: "$SYS/#", read: true}})
		i.add(object.KindRole, object.DefaultVirtualHost, "user "+bridgeUser, object.RoleSpec{Users: []string{bridgeUser}, Priority: userPriority, Topics: all})
	}
	i.out.Objects = append(i.out.Objects, links...)
	slices.SortStableFunc(i.out.Objects, func(a, b object.Object) int { return a.Kind.Rank() - b.Kind.Rank() })
	i.out.Translate(i.name(), "its bridges are links that act as %q, a user without a password; as the first user it ends guest, but not allow_anonymous", bridgeUser)
}

// link translates a bridge. Its error has no password.
func (i *importer) link(b *bridge) (object.Object, error) {
	if i.users[bridgeUser] != nil {
		return object.Object{}, fmt.Errorf("its link would act as user %q, which the files have too: rename that user", bridgeUser)
	}
	const keepAliveSeconds = 60
	b.spec = object.LinkSpec{User: bridgeUser, DropRefused: true, Target: object.LinkEnd{Protocol: object.LinkMQTT311, HeartbeatSeconds: keepAliveSeconds}}
	for _, d := range b.options {
		if err := i.applyToBridge(b, d); err != nil {
			return object.Object{}, fmt.Errorf("%s: %w", d.place(), err)
		}
	}
	if len(b.addresses) == 0 || len(b.spec.Topics) == 0 {
		return object.Object{}, errors.New("it needs an address and a topic")
	}
	i.complete(b)
	i.limitQueue(b)
	o, err := object.New(object.KindLink, object.DefaultVirtualHost, b.connection.word(), b.spec)
	if err == nil {
		err = catalog.CheckForm(object.Change{Object: o})
	}
	if err == nil {
		_, err = catalog.Check(o)
	}
	return o, err
}

// complete sets the fields that follow from several options, or from their absence.
func (i *importer) complete(b *bridge) {
	e, scheme := &b.spec.Target, "mqtts://"
	if !b.secure {
		if scheme = "mqtt://"; e.TLS != (object.LinkTLS{}) {
			i.out.Translate(b.connection.String(), "without bridge_cafile or bridge_capath it has no TLS, as in Mosquitto")
		}
		e.TLS = object.LinkTLS{}
	}
	for _, address := range b.addresses {
		e.URLs = append(e.URLs, scheme+address)
	}
	if e.MQTT.ClientID == "" {
		host, _ := os.Hostname() // without one, the id begins with the dot
		e.MQTT.ClientID = host + "." + b.connection.word()
		i.out.Translate(b.connection.String(), "its client id has this machine's name, as in Mosquitto: on another machine, set remote_clientid to keep the remote session")
	}
	if e.MQTT.StateTopic = cmp.Or(e.MQTT.StateTopic, "$SYS/broker/connection/"+e.MQTT.ClientID+"/state"); b.silent {
		e.MQTT.StateTopic = ""
	}
	e.MQTT.PlainClient = e.MQTT.PlainClient && e.Protocol == object.LinkMQTT311
}

// limitQueue gives a link the limits of a bridge's local session. Mosquitto empties a clean session at each attempt to connect, and
// queues QoS 0 for an absent peer only with queue_qos0_messages or for a lazy bridge. A topic's QoS caps the QoS of its messages.
func (i *importer) limitQueue(b *bridge) {
	s, limits := &b.spec, &i.out.Config.Limits
	if !s.Goes(object.LinkForward) {
		return
	}
	isClean := *cmp.Or(b.cleansLocally, &s.Target.MQTT.CleanSession)
	hasQoS := slices.ContainsFunc(s.Topics, func(t object.LinkTopic) bool { return t.Goes(object.LinkForward) && t.MaxQoS() > 0 })
	dropsQoS0 := !i.queuesQoS0 && !b.isLazy
	switch {
	case isClean || dropsQoS0 && !hasQoS:
		s.DropWhileAway = object.LinkDropAll
	case dropsQoS0:
		s.DropWhileAway = object.LinkDropQoS0
	}
	arguments := object.Arguments{}
	if n := limits.SessionQueueMessages; n > 0 {
		arguments["x-max-length"] = int64(n)
	}
	if n := limits.SessionQueueBytes; n > 0 {
		arguments["x-max-length-bytes"] = n
	}
	if len(arguments) > 0 {
		s.Source.QueueArguments = arguments
	}
}

// maxBridgeSeconds is the longest keep-alive of a link, and its longest pause between two attempts.
const maxBridgeSeconds = 3600

// applyToBridge reads an option of a bridge. After an error the bridge cannot work as it did.
func (i *importer) applyToBridge(b *bridge, d directive) error {
	switch e := &b.spec.Target; d.name {
	case "address", "addresses":
		return b.addAddresses(d.value)
	case "topic":
		return b.addTopic(d.value)
	case "remote_clientid", "clientid":
		e.MQTT.ClientID = d.value
	case "remote_username", "username":
		e.Username = d.value
	case "remote_password", "password":
		e.Password = d.value
	case "bridge_protocol_version":
		return i.bridgeProtocol(e, d)
	case "cleansession":
		e.MQTT.CleanSession = i.truth(d)
	case "try_private":
		e.MQTT.PlainClient = !i.truth(d)
	case "bridge_outgoing_retain":
		e.MQTT.NoRetain = !i.truth(d)
	case "notifications":
		b.silent = b.silent || !i.truth(d)
	case "notifications_local_only":
		if i.truth(d) {
			b.silent = true
			i.out.Skip(d.String(), "a link publishes its state only at the remote broker: here, \"turnstone links\" and the metrics show it")
		}
	case "notification_topic":
		e.MQTT.StateTopic = d.value
		i.out.Translate(d.String(), "a link publishes its state only at the remote broker")
	case "keepalive_interval":
		e.HeartbeatSeconds = i.number(d, 1, maxBridgeSeconds)
	case "restart_timeout": // a constant, or the base and the cap of a back-off
		if words := wordsOf(d.value); len(words) > 1 {
			d.value = words[1]
		}
		b.spec.RetrySeconds = i.number(d, 1, maxBridgeSeconds)
	case "local_cleansession":
		b.cleansLocally = new(i.truth(d))
	case "start_type":
		b.isLazy = d.word() == "lazy"
		if b.spec.Paused = d.word() == "manual"; b.spec.Paused {
			i.out.Translate(d.String(), "the link is paused")
		} else if d.word() != "automatic" {
			i.out.Translate(d.String(), "a link is always connected, and connects again after a failure")
		}
	case "bridge_receive_maximum":
		b.spec.MaxInFlight = i.number(d, 1, math.MaxUint16)
	case "local_username", "local_password", "local_clientid":
		i.out.Translate(d.place(), "it has no effect: a link is no client here, and acts as %q", bridgeUser)
	default:
		return i.bridgeTLS(b, d)
	}
	return nil
}

func (i *importer) bridgeProtocol(e *object.LinkEnd, d directive) error {
	switch d.word() {
	case "mqttv50":
		e.Protocol = object.LinkMQTT5
	case "mqttv31":
		i.out.Translate(d.String(), "the link speaks MQTT 3.1.1")
	case "mqttv311":
	default:
		return errors.New("want mqttv31, mqttv311 or mqttv50")
	}
	return nil
}

// systemAuthorities are where operating systems keep the public authorities, which a link trusts by default.
var systemAuthorities = []string{
	"/etc/ssl/certs", "/etc/ssl/certs/ca-certificates.crt", "/etc/ssl/cert.pem", "/etc/ssl/ca-bundle.pem", "/etc/pki/tls/certs", "/etc/pki/tls/certs/ca-bundle.crt",
}

// bridgeTLS reads an option about TLS, and reports all others.
func (i *importer) bridgeTLS(b *bridge, d directive) (err error) {
	switch t := &b.spec.Target.TLS; d.name {
	case "bridge_cafile", "bridge_capath":
		if b.secure = true; !slices.Contains(systemAuthorities, strings.TrimSuffix(d.value, "/")) {
			var more string
			more, err = i.readPEM(d.value)
			t.CA += more
		}
	case "bridge_tls_use_os_certs":
		b.secure = i.truth(d) || b.secure
	case "bridge_certfile":
		t.Certificate, err = i.readPEM(d.value)
	case "bridge_keyfile":
		t.Key, err = i.readPEM(d.value)
	case "bridge_insecure":
		t.ServerName = ""
		if i.truth(d) {
			t.ServerName = dial.AnyName
		}
	case "bridge_require_ocsp":
		if i.truth(d) {
			i.refuse(d, "links do not ask for the status of a certificate: remove the option")
		}
	case "bridge_ciphers", "bridge_ciphers_tls1.3":
		i.refuse(d, "links have no list of cipher suites: restrict them at the peer, and remove the option")
	case "bridge_tls_version":
		if d.word() == "tlsv1.3" {
			i.refuse(d, "links speak TLS 1.2 and 1.3: require 1.3 at the peer, and remove the option")
		}
	case "bridge_psk", "bridge_identity":
		err = errors.New("there is no TLS with pre-shared keys")
	default:
		i.out.Skip(d.place(), "links have no such setting: the bridge runs without it")
	}
	return err
}

// readPEM returns the text of a file, or of the certificates in a directory.
func (i *importer) readPEM(named string) (text string, err error) {
	path, err := foreign.Locate(i.path, named)
	if err != nil {
		return "", err
	}
	paths := []string{path}
	if entries, err := os.ReadDir(path); err == nil {
		paths = nil
		for _, e := range entries {
			if ext := filepath.Ext(e.Name()); ext == ".pem" || ext == ".crt" {
				paths = append(paths, filepath.Join(path, e.Name()))
			}
		}
	}
	for _, path := range paths {
		file, err := os.ReadFile(path)
		if err != nil {
			return "", err
		}
		text += strings.TrimSpace(string(textfile.PEM(file))) + "\n"
	}
	if !strings.Contains(text, "-----BEGIN ") {
		return "", fmt.Errorf("%s has nothing in PEM form", path)
	}
	return text, nil
}

// addAddresses reads HOST[:PORT]…. An address of IPv6 always has a port, and may lack the brackets.
func (b *bridge) addAddresses(value string) error {
	for _, word := range wordsOf(value) {
		host, port := word, "1883"
		if n := strings.LastIndex(word, ":"); n >= 0 {
			host, port = strings.Trim(word[:n], "[]"), word[n+1:]
		}
		if strings.ContainsAny(word, "/@?") {
			return errors.New("want HOST or HOST:PORT")
		}
		b.addresses = append(b.addresses, net.JoinHostPort(host, port))
	}
	return nil
}

var directions = map[string]object.LinkDirection{"out": object.LinkForward, "in": object.LinkReverse, "both": object.LinkBoth}

// addTopic reads PATTERN [DIRECTION [QOS [LOCAL-PREFIX [REMOTE-PREFIX]]]].
func (b *bridge) addTopic(value string) error {
	words := []string{"", "out", "0", "", ""}
	copy(words, wordsOf(value))
	direction := directions[strings.ToLower(words[1])]
	qos, err := strconv.ParseUint(words[2], 10, 8)
	if direction == "" || err != nil {
		return errors.New("want PATTERN out|in|both QOS LOCAL-PREFIX REMOTE-PREFIX")
	}
	b.spec.Topics = append(b.spec.Topics, object.LinkTopic{Filter: words[0], Direction: direction, QoS: new(uint8(qos)), SourcePrefix: words[3], TargetPrefix: words[4]})
	return nil
}

var quotedOrPlain = regexp.MustCompile(`"[^"]*"|\S+`)

// wordsOf returns the words of a value without their quotes. From the second word on, # begins a comment.
func wordsOf(value string) (words []string) {
	for n, word := range quotedOrPlain.FindAllString(value, -1) {
		if n > 0 && word[0] == '#' {
			break
		}
		words = append(words, strings.Trim(word, `"`))
	}
	return words
}

// allowAddresses lets links reach a bridge's addresses on this machine and in private networks. A list of networks allows nothing else,
// so it begins with all.
func (i *importer) allowAddresses(b *bridge) {
	allowed := &i.out.Config.Links.AllowedNetworks
	for _, address := range b.addresses {
		host, _, _ := net.SplitHostPort(address) // JoinHostPort has made it
		needed, what := networksOf(strings.ToLower(host))
		if needed == nil {
			continue
		}
		for _, network := range append([]string{"0.0.0.0/0", "::/0"}, needed...) {
			if !slices.Contains(*allowed, network) {
				*allowed = append(*allowed, network)
			}
		}
		i.out.Translate(b.connection.String(), "links.allowedNetworks lets every link reach %s", what)
	}
}

// localDomains end the names that only a private network resolves.
var localDomains = []string{".local", ".lan", ".internal", ".home.arpa", ".svc"}

// networksOf returns the entries of links.allowedNetworks that a host needs, and what they open; nil for a public host.
func networksOf(host string) (networks []string, what string) {
	ip, notIP := netip.ParseAddr(host)
	switch {
	case host == "localhost":
		return []string{"127.0.0.1", "::1"}, host
	case notIP == nil && (ip.IsLoopback() || privatenet.Contains(ip) && !ip.IsLinkLocalUnicast()):
		return []string{ip.Unmap().WithZone("").String()}, host
	case notIP != nil && (!strings.Contains(host, ".") || slices.ContainsFunc(localDomains, func(d string) bool { return strings.HasSuffix(host, d) })):
		return []string{"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7"}, "the private networks, in one of which " + host + " is"
	}
	return nil, ""
}
