package config

import (
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"net/url"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// Schemes are the listeners that exist.
var Schemes = []string{
	"mqtt", "mqtts", "ws", "wss", "amqp", "amqps", "http", "https", "metrics", "tcp", "tls", "unix", ServiceBusScheme, SecureServiceBusScheme,
	FleetScheme, SecureFleetScheme, STOMPScheme, SecureSTOMPScheme, STOMPWebSocketScheme, SecureSTOMPWebSocketScheme, OpenWireScheme,
	SecureOpenWireScheme, PeerScheme,
}

var secureSchemes = []string{
	"mqtts", "wss", "amqps", "https", "tls", SecureServiceBusScheme, SecureFleetScheme, SecureSTOMPScheme, SecureSTOMPWebSocketScheme, SecureOpenWireScheme,
}

// Secure reports whether a scheme needs the TLS files.
func Secure(scheme string) bool { return slices.Contains(secureSchemes, scheme) }

// MayBeSecure reports whether the clients of a scheme's listeners choose whether to use TLS.
func MayBeSecure(scheme string) bool { return scheme == ServiceBusScheme || scheme == FleetScheme }

// Validate returns all errors in the configuration, each with its key and the values that are right.
func (c Config) Validate() error {
	var errs problems
	wrong := errs.add
	errs.addIf(c.DataDir == "", "dataDir: must name a directory")
	errs.addIf(len(c.Listeners) == 0, "listeners: at least one is needed")
	for _, l := range c.Listeners {
		u, err := ParseListener(l)
		if err != nil {
			wrong("listeners: %w", err)
		} else if Secure(u.Scheme) && !c.generatesCertificateFor(u.Scheme) && (c.TLS.CertFile == "" || c.TLS.KeyFile == "") {
			wrong("listeners: %s needs tls.certFile and tls.keyFile (--tls-cert and --tls-key)", l)
		}
	}
	errs.addIf((c.TLS.CertFile == "") != (c.TLS.KeyFile == ""), "tls: certFile and keyFile belong together")
	errs.addIf(c.TLS.RequireClientCert && c.TLS.ClientCAFile == "", "tls.requireClientCert: needs tls.clientCAFile")
	errs.addIf(c.TLS.AdminWithoutCert && !c.TLS.RequireClientCert, "tls.adminWithoutCert: needs tls.requireClientCert, from which it excepts https listeners")
	errs.addIf(c.TLS.CRLFile != "" && c.TLS.ClientCAFile == "", "tls.crlFile: needs tls.clientCAFile")
	for i, l := range c.TLS.Certificates {
		switch {
		case !slices.Contains(Schemes, l.Listener) || !Secure(l.Listener) && !MayBeSecure(l.Listener):
			wrong("tls.certificates: %q is no listener with TLS, such as mqtts", l.Listener)
		case slices.ContainsFunc(c.TLS.Certificates[:i], func(o ListenerCertificate) bool { return o.Listener == l.Listener }):
			wrong("tls.certificates: %s is there twice", l.Listener)
		case l.CertFile == "" || l.KeyFile == "":
			wrong("tls.certificates: %s needs certFile and keyFile", l.Listener)
		}
	}
	for _, n := range c.ProxyProtocol.TrustedNetworks {
		_, err := netip.ParsePrefix(n)
		errs.addIf(err != nil, "proxyProtocol.trustedNetworks: %q is no network such as 10.0.0.0/8", n)
	}
	c.Links.validate(&errs)
	errs.addIf(c.WebSocket.Path != "" && c.WebSocket.Path[0] != '/', "webSocket.path: %q must begin with /", c.WebSocket.Path)
	for _, o := range c.WebSocket.Origins {
		_, err := path.Match(o, "")
		errs.addIf(err != nil, "webSocket.origins: %q is no pattern such as *.example.com", o)
	}
	if c.Dialect != "" {
		errs.oneOf("dialect", c.Dialect, Dialects()...)
	}
	errs.oneOf("serviceBus.emulatorKey", c.EmulatorKey(), EmulatorKeyNever, EmulatorKeyLoopback, EmulatorKeyAlways)
	c.ServiceBus.validate(&errs)
	c.ActiveMQ.validate(&errs)
	c.validateFleets(&errs)
	errs.oneOf("tls.minVersion", c.TLS.MinVersion, "1.2", "1.3")
	c.TLS.validateCipherSuites(&errs)
	errs.oneOf("log.format", c.Log.Format, "text", "json")
	errs.oneOf("log.level", c.Log.Level, "debug", "info", "warn", "error")
	errs.oneOf("auth.anonymous", c.Auth.Anonymous, "loopback", "always", "never")
	errs.oneOf("auth.defaultPasswords", c.Auth.DefaultPasswords, "", DefaultPasswordsLoopback, DefaultPasswordsNetwork, DefaultPasswordsAlways, DefaultPasswordsBootstrap)
	errs.oneOf("auth.metricsFrom", c.Auth.MetricsFrom, "", MetricsFromNetwork, MetricsFromAlways)
	errs.oneOf("auth.certificateName", c.Auth.CertificateName, "", CertificateCommonName, CertificateDNSName, CertificateEmail, CertificateURI, CertificateNone)
	errs.oneOf("auth.unknownUsers", c.Auth.UnknownUsers, "", UnknownUsersRefuse, UnknownUsersAnonymous)
	errs.oneOf("auth.certificateUsers", c.Auth.CertificateUsers, "", CertificateUsersKnown, CertificateUsersAny)
	if n := c.Auth.ScramIterations; n != NoScram && (n < object.MinScramIterations || n > object.MaxScramIterations) {
		wrong("auth.scramIterations: %d is neither within %d and %d nor -1, which makes no keys for SCRAM", n, object.MinScramIterations, object.MaxScramIterations)
	}
	for i, u := range c.Auth.BootstrapUsers {
		errs.addIf(u.Name == "", "auth.bootstrapUsers[%d].name: must not be empty", i)
		errs.addIf(u.PasswordFile == "" && u.Password == "", "auth.bootstrapUsers[%d].passwordFile: must name the file that holds the password", i)
	}
	c.Auth.Flapping.validate(&errs)
	c.validatePageLogin(&errs)
	c.Audit.validate(&errs)
	errs.addIf(c.MQTT.Exchange == "", "mqtt.exchange: must name a topic exchange")
	within(&errs, "mqtt.maxKeepAliveSeconds", c.MQTT.MaxKeepAliveSeconds, 0, math.MaxUint16)
	within(&errs, "mqtt.maxSessionExpirySeconds", c.MQTT.MaxSessionExpirySeconds, 1, math.MaxUint32)
	errs.oneOf("mqtt.sharedSubscriptions", c.MQTT.SharedSubscriptions, ShareRoundRobin, ShareSticky, ShareHashTopic, ShareHashClient)
	errs.oneOf("mqtt.subscribe", c.MQTT.Subscribe, "", SubscribeRefuse, SubscribeFilter)
	errs.oneOf("mqtt.takeover", c.MQTT.Takeover, "", TakeoverByOwner, TakeoverByAnyone)
	errs.oneOf("mqtt.publish", c.MQTT.Publish, "", PublishRefuse, PublishDrop)
	within(&errs, "mqtt.sysIntervalSeconds", c.MQTT.SysIntervalSeconds, -1, 86400)
	errs.check("mqtt.serverReference: ", checkReference(c.MQTT.ServerReference))
	errs.addIf(c.MQTT.ServerMoved && c.MQTT.ServerReference == "", "mqtt.serverMoved: needs mqtt.serverReference, which says where to")
	within(&errs, "limits.topicAliases", c.Limits.TopicAliases, 1, math.MaxUint16)
	within(&errs, "amqp.heartbeatSeconds", c.AMQP.HeartbeatSeconds, 0, 65535)
	within(&errs, "amqp.frameMaxBytes", c.AMQP.FrameMaxBytes, 4096, 16<<20)
	within(&errs, "amqp.channelMax", c.AMQP.ChannelMax, 1, 65535)
	errs.oneOf("amqp.product", c.AMQP.Product, "", ProductRabbitMQ, ProductTurnstone)
	within(&errs, "limits.inFlight", c.Limits.InFlight, 1, 32767)
	within(&errs, "limits.packetBytes", c.Limits.PacketBytes, 1024, 268_435_460)
	within(&errs, "drainSeconds", c.DrainSeconds, 0, 600)
	within(&errs, "health.stuckSeconds", c.Health.StuckSeconds, 0, 3600)
	within(&errs, "health.restartSeconds", c.Health.RestartSeconds, neverRestart, 86400)
	if h := c.Health; h.RestartSeconds > 0 && h.RestartTimeout() <= h.StuckTimeout() {
		wrong("health.restartSeconds: %d is not more than health.stuckSeconds, which is %.0f", h.RestartSeconds, h.StuckTimeout().Seconds())
	}
	if d := c.Storage.Durability; !slices.Contains([]string{DurabilityAlways, DurabilityInterval, DurabilityNone}, d) {
		wrong("storage.durability: %q is not one of always, interval, none", d)
	}
	within(&errs, "storage.syncIntervalMillis", c.Storage.SyncIntervalMillis, 1, 60_000)
	within(&errs, "storage.shards", c.Storage.Shards, 1, 256)
	within(&errs, "storage.segmentBytes", c.Storage.SegmentBytes, 1<<20, 1<<30)
	if !c.takes(c.Limits.MessageBytes) {
		wrong("limits.messageBytes: %d is more than half of storage.segmentBytes, and a message must fit into a segment", c.Limits.MessageBytes)
	}
	errs.check("limits.rates.client.", c.Limits.Rates.Client.Check())
	errs.check("limits.rates.user.", c.Limits.Rates.User.Check())
	errs.oneOf("limits.rates.onExcess", string(c.Limits.Rates.OnExcess), string(object.SlowDown), string(object.Drop), string(object.Disconnect))
	for _, l := range appendLeaves(nil, reflect.ValueOf(c.Limits), "limits.", false) {
		mayBeUnset := slices.Contains(optionalLimits, l.Name)
		errs.addIf(l.value.CanInt() && (l.value.Int() < 0 || l.value.Int() == 0 && !mayBeUnset), "%s: must be greater than 0", l.Name)
	}
	return errors.Join(slices.Concat(errs, c.validateLoginSources(), c.validateCluster())...)
}

// optionalLimits are the limits that may be zero.
var optionalLimits = []string{
	"limits.memoryBudgetBytes", "limits.documentBytes", "limits.backlogBytes", "limits.unackedBytes",
	"limits.sessionQueueMessages", "limits.sessionQueueBytes",
}

// problems are the errors in a configuration.
type problems []error

func (p *problems) add(format string, args ...any) { *p = append(*p, fmt.Errorf(format, args...)) }

func (p *problems) addIf(broken bool, format string, args ...any) {
	if broken {
		p.add(format, args...)
	}
}

func (p *problems) oneOf(key, value string, allowed ...string) {
	p.addIf(!slices.Contains(allowed, value), "%s: %q is not one of [%s]", key, value, strings.TrimSpace(strings.Join(allowed, " ")))
}

// check adds an error behind the key that it concerns, unless it is nil.
func (p *problems) check(key string, err error) {
	if err != nil {
		p.add("%s%w", key, err)
	}
}

func within[N int | int64](p *problems, key string, n, low, high N) {
	p.addIf(n < low || n > high, "%s: %d is not within %d and %d", key, n, low, high)
}

// ParseListener reads a listener URL.
func ParseListener(raw string) (*url.URL, error) {
	u, err := url.Parse(raw)
	if err != nil {
		return nil, fmt.Errorf("listener %q: want SCHEME://HOST:PORT", raw)
	}
	if !slices.Contains(Schemes, u.Scheme) {
		return nil, fmt.Errorf("listener %q: scheme must be one of %v", raw, Schemes)
	}
	if u.Scheme == "unix" {
		if u.Host != "" || u.Path == "" {
			return nil, fmt.Errorf("listener %q: want unix:///PATH", raw)
		}
		return u, nil
	}
	_, port, err := net.SplitHostPort(u.Host)
	if err != nil {
		return nil, fmt.Errorf("listener %q: want SCHEME://HOST:PORT", raw)
	}
	if n, err := strconv.Atoi(port); err != nil || n < 0 || n > 65535 {
		return nil, fmt.Errorf("listener %q: port %q is not a number from 0 to 65535", raw, port)
	}
	return u, nil
}

// longestReference leaves room for a packet of clients that take small ones.
const longestReference = 1024 // bytes

// checkReference checks names of servers, with or without a port, as MQTT 5 §4.11 recommends to write them.
func checkReference(reference string) error {
	if reference == "" {
		return nil
	}
	if len(reference) > longestReference {
		return fmt.Errorf("must not be longer than %d bytes", longestReference)
	}
	for server := range strings.SplitSeq(reference, " ") {
		host, port, hasPort := strings.Cut(server, ":")
		if strings.HasPrefix(server, "[") {
			inside, rest, closed := strings.Cut(server[1:], "]")
			if a, err := netip.ParseAddr(inside); err != nil || !a.Is6() || !closed || rest != "" && rest[0] != ':' {
				return fmt.Errorf("%q must be [IPV6ADDRESS] or [IPV6ADDRESS]:PORT", server)
			}
			host, hasPort = "v6", rest != ""
			port = strings.TrimPrefix(rest, ":")
		}
		if !hostName.MatchString(host) {
			return fmt.Errorf("%q must be HOST or HOST:PORT; several are separated by one space", server)
		}
		if n, err := strconv.Atoi(port); hasPort && (err != nil || n < 1 || n > math.MaxUint16) {
			return fmt.Errorf("%q: port %q is not a number from 1 to 65535", server, port)
		}
	}
	return nil
}

var hostName = regexp.MustCompile(`^[A-Za-z0-9_]([A-Za-z0-9_.-]*[A-Za-z0-9_.])?$`)
