package object

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// The bounds of a link's spec.
const (
	maxLinkURLs     = 16
	maxLinkTopics   = 256
	maxLinkInFlight = math.MaxUint16 // the largest prefetch of AMQP 0-9-1, and the largest receive maximum of MQTT
	maxLinkHops     = 255
	maxLinkBatch    = 10_000
	maxLinkSeconds  = 3600
	maxShortString  = 255
)

var errDifferentLogins = errors.New("the URLs have different users or passwords: an end of a link has one login")

// Check returns a rule that the link breaks. The broker also checks its topics, its selector and its templates.
func (s *LinkSpec) Check() error {
	if s.User == "" {
		return errors.New("user is required: the link acts with that user's permissions")
	}
	if s.Mode != "" && !slices.Contains(LinkModes, s.Mode) {
		return fmt.Errorf("mode %q does not exist; there are %v", s.Mode, LinkModes)
	}
	if err := s.Source.check(); err != nil {
		return fmt.Errorf("source.%w", err)
	}
	if err := s.Target.check(); err != nil {
		return fmt.Errorf("target.%w", err)
	}
	return cmp.Or(
		between("maxInFlight", s.MaxInFlight, maxLinkInFlight), between("maxHops", s.MaxHops, maxLinkHops),
		between("retrySeconds", s.RetrySeconds, maxLinkSeconds), between("maxAttempts", s.MaxAttempts, math.MaxInt32),
		between("maxMessages", s.MaxMessages, math.MaxInt64),
		s.checkMode(), s.checkSource(), s.checkTarget(), s.checkTopics(), s.checkRefusals(), s.checkStandby(), s.checkDrop(), s.Set.check(),
	)
}

func between[N int | int64](field string, n, most N) error {
	if n < 0 || n > most {
		return fmt.Errorf("%s is %d: it must be from 0 to %d", field, n, most)
	}
	return nil
}

func (s *LinkSpec) checkDrop() error {
	switch {
	case s.DropWhileAway == "":
	case s.DropWhileAway != LinkDropQoS0 && s.DropWhileAway != LinkDropAll:
		return fmt.Errorf("dropWhileAway is %q: it must be %s or %s", s.DropWhileAway, LinkDropQoS0, LinkDropAll)
	case len(s.Topics) == 0 || !s.Source.Speaks().IsMQTT() && !s.Target.Speaks().IsMQTT():
		return errors.New("dropWhileAway needs topics, and an end at an MQTT broker")
	}
	return nil
}

func (s *LinkSpec) checkMode() error {
	hasQueues := s.Source.Queue != "" && s.Target.Queue != ""
	switch {
	case s.MaxMessages != 0 && s.Mode != LinkOnce:
		return fmt.Errorf("maxMessages needs mode %s", LinkOnce)
	case s.Mode == LinkOnce && s.MaxMessages == 0 && (s.Source.Queue == "" || s.Selector != ""):
		return fmt.Errorf("mode %s needs maxMessages, or a source.queue and no selector", LinkOnce)
	case s.Mode == LinkOnce && s.Goes(LinkReverse):
		return fmt.Errorf("mode %s moves messages only from the source to the target", LinkOnce)
	case s.Mode == LinkFollowConsumers && (!hasQueues || s.Selector != ""):
		return fmt.Errorf("mode %s needs source.queue and target.queue, and no selector", LinkFollowConsumers)
	case s.Mode != LinkFederate && !reflect.ValueOf(s.Federation).IsZero():
		return fmt.Errorf("federation needs mode %s", LinkFederate)
	case s.Mode != LinkFederate:
		return nil
	case s.Source.Speaks() != LinkAMQP091:
		return fmt.Errorf("mode %s needs source.urls of a broker that speaks AMQP 0-9-1", LinkFederate)
	case !reflect.ValueOf(s.Target).IsZero() || s.Source.RoutingKey != "" || s.Selector != "" || s.Source.Predeclared:
		return fmt.Errorf("mode %s takes its targets from policies, and its keys from bindings: leave out target, selector, source.routingKey and source.predeclared", LinkFederate)
	}
	return nil
}

func (s *LinkSpec) checkSource() error {
	e := &s.Source
	switch p, chosen := e.Speaks(), count(e.Queue != "", e.Exchange != "", e.Address != "", len(s.Topics) > 0); {
	case p == LinkHTTP:
		return errors.New("source.urls: a web service can only be a target")
	case e.Topic != "":
		return errors.New("source.topic is for a target: write topics")
	case len(s.Topics) > 0 && p != LinkLocal && !p.IsMQTT():
		return errors.New("topics need a source that is this broker or an MQTT broker")
	case s.Mode == LinkFederate:
	case chosen != 1:
		return errors.New("the link needs exactly one of source.queue, source.exchange, source.address and topics")
	case e.RoutingKey != "" && e.Exchange == "":
		return errors.New("source.routingKey needs source.exchange")
	case s.Selector != "" && p != LinkLocal && (e.Queue != "" || e.Address != ""):
		return errors.New("selector cannot leave messages in a queue of another broker: leave it out, or read an exchange")
	}
	return nil
}

func (s *LinkSpec) checkTarget() error {
	switch e := &s.Target; {
	case count(e.Queue != "", e.Exchange != "" || e.RoutingKey != "", e.Topic != "") > 1:
		return errors.New("target: queue, topic, and exchange with routingKey are mutually exclusive")
	case e.Speaks() == LinkAMQP10 && e.Address == "":
		return errors.New("target.address is required for AMQP 1.0")
	case len(e.ConsumerArguments) > 0 && s.Mode != LinkFollowConsumers:
		return errors.New("target.consumerArguments are for a source")
	case e.Queue == "" && (e.Predeclared || len(e.QueueArguments) > 0 && !s.Goes(LinkReverse)):
		return errors.New("target.predeclared and target.queueArguments need target.queue")
	case e.Queue != "" && e.Queue == s.Source.Queue && e.VirtualHost == s.Source.VirtualHost && slices.Equal(e.URLs, s.Source.URLs):
		return fmt.Errorf("source and target are the same queue %q", e.Queue)
	case e.HTTP.BatchSize > s.InFlight():
		return fmt.Errorf("target.http.batchSize is more than the %d messages that may be in flight: raise maxInFlight", s.InFlight())
	}
	return nil
}

func (s *LinkSpec) checkTopics() error {
	if len(s.Topics) > maxLinkTopics {
		return fmt.Errorf("topics: there are %d, the maximum is %d", len(s.Topics), maxLinkTopics)
	}
	for i, t := range s.Topics {
		if directions := []LinkDirection{LinkForward, LinkReverse, LinkBoth}; t.Direction != "" && !slices.Contains(directions, t.Direction) {
			return fmt.Errorf("topics[%d].direction %q does not exist; there are %v", i, t.Direction, directions)
		}
		if t.MaxQoS() > 2 {
			return fmt.Errorf("topics[%d].qos: %d is not 0, 1 or 2", i, t.MaxQoS())
		}
		if strings.ContainsAny(t.SourcePrefix+t.TargetPrefix, "+#") {
			return fmt.Errorf("topics[%d]: a prefix must not have wildcards", i)
		}
	}
	e := &s.Target
	if p := e.Speaks(); s.Goes(LinkReverse) && (p != LinkLocal && !p.IsMQTT() || e.Queue+e.Exchange+e.RoutingKey+e.Topic != "") {
		return errors.New("topics in reverse need a target that is this broker or an MQTT broker, without queue, exchange, routingKey or topic")
	}
	return nil
}

func (s *LinkSpec) checkRefusals() error {
	switch {
	case s.DeadLetterQueue != "" && s.DropRefused:
		return errors.New("deadLetterQueue and dropRefused are mutually exclusive")
	case s.MaxAttempts > 0 && s.DeadLetterQueue == "" && !s.DropRefused:
		return errors.New("maxAttempts needs deadLetterQueue or dropRefused, which say what becomes of the message")
	case s.DeadLetterQueue != "" && s.DeadLetterQueue == s.Source.Queue && len(s.Source.URLs) == 0 && s.Source.VirtualHost == "":
		return errors.New("deadLetterQueue must not be the source's queue")
	}
	return short("deadLetterQueue", s.DeadLetterQueue)
}

func (s *LinkSpec) checkStandby() error {
	e := &s.StandbyFor
	switch {
	case reflect.ValueOf(*e).IsZero():
		return nil
	case len(e.URLs) != 1 || e.Speaks() != LinkHTTP || !reflect.ValueOf(e.HTTP).IsZero():
		return errors.New("standbyFor needs one http or https URL, and has no other fields than username, password and tls")
	case !s.GathersAtPeer():
		return errors.New("standbyFor needs a source that is an exchange of another broker")
	}
	if err := e.check(); err != nil {
		return fmt.Errorf("standbyFor.%w", err)
	}
	return nil
}

// GathersAtPeer reports whether the link keeps queues of its own at a source of AMQP 0-9-1.
func (s *LinkSpec) GathersAtPeer() bool {
	return s.Source.Speaks() == LinkAMQP091 && (s.Source.Exchange != "" || s.Mode == LinkFederate)
}

func count(conditions ...bool) (n int) {
	for _, c := range conditions {
		if c {
			n++
		}
	}
	return n
}

func short(field, text string) error {
	if len(text) > maxShortString {
		return fmt.Errorf("%s is %d bytes long, the maximum is %d", field, len(text), maxShortString)
	}
	return nil
}

func (c *LinkChanges) check() error {
	for _, name := range slices.Sorted(maps.Keys(c.Properties)) {
		isNumber, known := LinkProperties[name]
		if !known {
			return fmt.Errorf("set.properties: %q does not exist; there are %v", name, slices.Sorted(maps.Keys(LinkProperties)))
		}
		if isNumber {
			if n, _, err := c.Properties.Int(name); err != nil || n < 0 || n > math.MaxUint8 && name != "timestamp" {
				return fmt.Errorf("set.properties: %s must be a whole number in the range of that property", name)
			}
			continue
		}
		text, _, err := c.Properties.Text(name)
		if err = cmp.Or(err, short(name, text)); err != nil {
			return fmt.Errorf("set.properties: %w", err)
		}
		if _, err := strconv.ParseUint(text, 10, 32); name == "expiration" && err != nil {
			return errors.New("set.properties: expiration must be a text with a number of milliseconds")
		}
	}
	for name := range c.Headers {
		if err := short("set.headers: a name", name); err != nil {
			return err
		}
	}
	return nil
}

// check returns an error that begins with the name of a field.
func (e *LinkEnd) check() error {
	if err := cmp.Or(e.checkURLs(), e.checkFields(), e.TLS.check(), e.HTTP.check()); err != nil {
		return err
	}
	return cmp.Or(between("heartbeatSeconds", e.HeartbeatSeconds, maxLinkSeconds),
		short("queue", e.Queue), short("exchange", e.Exchange), short("routingKey", e.RoutingKey), short("vhost", e.VirtualHost))
}

// parseLinkURL parses a URL. Its error does not repeat the text, which may have a password.
func parseLinkURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || linkSchemes[u.Scheme] == nil || u.Hostname() == "" {
		return nil, fmt.Errorf("a URL must have the form SCHEME://HOST[:PORT][/PATH], with special characters escaped and a scheme of %v", slices.Sorted(maps.Keys(linkSchemes)))
	}
	if _, rest, _ := strings.Cut(text, "://"); !strings.HasPrefix(u.Scheme, "http") && strings.Contains(rest[strings.IndexAny(rest+"/", "/?#"):], "@") {
		return nil, errors.New("a URL has @ behind its host: escape it as %40, and / ? and # in a password as %2F, %3F and %23")
	}
	if port, err := strconv.ParseUint(LinkPort(u), 10, 16); err != nil || port == 0 {
		return nil, errors.New("the port of a URL must be from 1 to 65535")
	}
	return u, nil
}

func (e *LinkEnd) checkURLs() error {
	if len(e.URLs) > maxLinkURLs {
		return fmt.Errorf("urls: there are %d, the maximum is %d", len(e.URLs), maxLinkURLs)
	}
	if len(e.URLs) == 0 && e.Speaks() != LinkLocal {
		return fmt.Errorf("urls are required for protocol %q", e.Protocol)
	}
	for i, text := range e.URLs {
		u, err := parseLinkURL(text)
		if err != nil {
			return fmt.Errorf("urls[%d]: %w", i, err)
		}
		switch plain := strings.TrimSuffix(u.Scheme, "s"); {
		case u.User != nil:
			return fmt.Errorf("urls[%d] has a user: write username and password instead, so that the password stays secret", i)
		case !slices.Contains(linkSchemes[u.Scheme], e.Speaks()):
			return fmt.Errorf("urls[%d]: the scheme %s is not for protocol %q, but for %v", i, u.Scheme, e.Speaks(), linkSchemes[u.Scheme])
		case plain == "mqtt" && (len(u.Path) > 1 || u.RawQuery != ""), plain == "amqp" && u.RawQuery != "":
			return fmt.Errorf("urls[%d] has a path or a query without effect: write such settings as fields", i)
		case plain == "amqp" && u.Path != "" && e.VirtualHost != "":
			return fmt.Errorf("urls[%d] names a virtual host, and so does vhost: leave one out", i)
		case e.TLS != LinkTLS{} && !IsSecureLinkScheme(u.Scheme):
			return fmt.Errorf("urls[%d]: the scheme %s has no TLS: write %ss, or leave out tls", i, u.Scheme, u.Scheme)
		}
	}
	return nil
}

// IsSecureLinkScheme reports whether the scheme of a link's URL means TLS.
func IsSecureLinkScheme(scheme string) bool { return scheme != "ws" && strings.HasSuffix(scheme, "s") }

// checkFields refuses the fields that the end's protocol does not have.
func (e *LinkEnd) checkFields() error {
	p := e.Speaks()
	remote, hasQueues := p != LinkLocal, p == LinkLocal || p == LinkAMQP091
	for _, f := range []struct {
		name          string
		isSet, exists bool
	}{
		{"vhost", e.VirtualHost != "", hasQueues || p == LinkAMQP10},
		{"username", e.Username != "", remote},
		{"password", e.Password != "", remote},
		{"tls", e.TLS != LinkTLS{}, remote},
		{"heartbeatSeconds", e.HeartbeatSeconds != 0, remote && p != LinkHTTP},
		{"queue", e.Queue != "", hasQueues},
		{"queueArguments", len(e.QueueArguments) > 0, hasQueues},
		{"predeclared", e.Predeclared, hasQueues},
		{"consumerArguments", len(e.ConsumerArguments) > 0, p == LinkAMQP091},
		{"exchange", e.Exchange != "", hasQueues},
		{"routingKey", e.RoutingKey != "", hasQueues},
		{"address", e.Address != "", p == LinkAMQP10},
		{"topic", e.Topic != "", p == LinkLocal || p.IsMQTT()},
		{"mqtt", e.MQTT != LinkMQTT{}, p.IsMQTT()},
		{"mqtt.plainClient", e.MQTT.PlainClient, p == LinkMQTT311},
		{"http", !reflect.ValueOf(e.HTTP).IsZero(), p == LinkHTTP},
	} {
		if f.isSet && !f.exists {
			return fmt.Errorf("%s has no effect with protocol %s: leave it out", f.name, p)
		}
	}
	return nil
}

func (t *LinkTLS) check() error {
	remedy := ""
	if strings.Contains(t.CA+t.Certificate+t.Key, "\ufeff") {
		remedy = "; remove the byte-order mark"
	}
	if t.CA != "" && !x509.NewCertPool().AppendCertsFromPEM([]byte(t.CA)) {
		return errors.New("tls.ca must be the text of certificates in PEM form, and not the name of a file" + remedy)
	}
	if hasPrivateKey(t.CA) {
		return errors.New("tls.ca has a private key: leave only the certificates in it")
	}
	if t.Certificate == "" && t.Key == "" || t.Key == HiddenSecret || t.Certificate == HiddenSecret {
		return nil
	}
	if _, err := tls.X509KeyPair([]byte(t.Certificate), []byte(t.Key)); err != nil {
		return fmt.Errorf("tls.certificate and tls.key must be a pair in PEM form: %w%s", err, remedy)
	}
	return nil
}

func (w *LinkWebhook) check() error {
	if methods := []string{"POST", "PUT", "PATCH"}; w.Method != "" && !slices.Contains(methods, w.Method) {
		return fmt.Errorf("http.method %q is not one of %v", w.Method, methods)
	}
	return cmp.Or(between("http.batchSize", w.BatchSize, maxLinkBatch), between("http.timeoutSeconds", w.TimeoutSeconds, maxLinkSeconds))
}
