package activemq

import (
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/foreign"
)

// The files that stand for Java's key stores, which the broker does not read.
const (
	certFile     = "broker.crt"
	keyFile      = "broker.key"
	clientCAFile = "clients-ca.crt"
)

// parseURI splits the URI of a listener. Parameters are separated by & or by ;.
func parseURI(text string) (scheme, address string, parameters map[string]string) {
	text, query, _ := strings.Cut(strings.Join(strings.Fields(text), ""), "?")
	scheme, address, _ = strings.Cut(text, "://")
	address, _, _ = strings.Cut(address, "/")
	parameters = make(map[string]string)
	for _, p := range strings.FieldsFunc(query, func(r rune) bool { return r == '&' || r == ';' }) {
		name, value, _ := strings.Cut(p, "=")
		parameters[strings.TrimPrefix(name, "transport.")] = value
	}
	return strings.ToLower(scheme), address, parameters
}

// take removes a parameter, and returns its value.
func take(parameters map[string]string, name string) string {
	defer delete(parameters, name)
	return parameters[name]
}

// isOn reports whether a restriction applies. An unknown value, such as a placeholder, counts as true.
func isOn(value string) bool { return value != "" && !strings.EqualFold(value, "false") }

func (i *importer) transportConnector(e *element) {
	e.get("name")
	transport, address, parameters := parseURI(e.get("uri"))
	scheme, isSecure := config.OpenWireScheme, false
	for part := range strings.SplitSeq(transport, "+") {
		switch part {
		case "tcp", "nio":
		case "ssl":
			isSecure = true
		case "auto":
			scheme = "tcp"
		case "stomp", "amqp", "mqtt", "ws":
			scheme = part
		case "wss":
			scheme, isSecure = "ws", true
		default:
			i.drop(e, "the transport %q does not exist: connect its clients by tcp or ssl", transport)
			return
		}
	}
	if e.child("messageAuthorizationPolicy") != nil || e.get("messageAuthorizationPolicy") != "" {
		i.lock(e, "a messageAuthorizationPolicy is Java code")
	}
	i.listen(e, scheme, address, isSecure, parameters)
}

func (i *importer) acceptor(e *element) {
	e.get("name")
	transport, address, parameters := parseURI(e.text)
	protocols := list(strings.ToLower(take(parameters, "protocols")))
	served := slices.DeleteFunc(slices.Clone(protocols), func(p string) bool { return !slices.Contains([]string{"amqp", "mqtt", "stomp", "openwire"}, p) })
	scheme := "tcp"
	switch {
	case transport != "tcp":
		i.drop(e, "only acceptors with a URL tcp://HOST:PORT are imported: add a listener for its clients")
		return
	case parameters["securityDomain"] != "":
		i.drop(e, "it has users of its own, so it is left out: add a listener, and a login source for it in auth.sources")
		return
	case len(served) == 0 && len(protocols) > 0:
		i.drop(e, "none of its protocols exists here: connect its clients by AMQP 1.0 (Qpid JMS) or OpenWire")
		return
	case len(served) == 1:
		scheme = served[0]
	}
	if len(protocols) == 0 || len(served) < len(protocols) {
		i.out.Skip(e, "the protocols Core and HornetQ do not exist: connect their clients by AMQP 1.0 (Qpid JMS) or OpenWire")
	}
	if len(served) > 1 && len(served) < 4 {
		i.out.Translate(e, "the listener serves AMQP, MQTT, OpenWire and STOMP, and not only %s", strings.Join(served, ", "))
	}
	if _, _, err := net.SplitHostPort(address); err != nil {
		address += ":61616"
	}
	i.listen(e, scheme, address, isOn(take(parameters, "sslEnabled")), parameters)
}

func (i *importer) listen(e *element, scheme, address string, isSecure bool, parameters map[string]string) {
	c := &i.out.Config
	if isSecure {
		scheme = strings.Replace(scheme+"s", "tcps", "tls", 1)
	}
	listener := scheme + "://" + address
	u, err := config.ParseListener(listener)
	if hasPlaceholder(address) {
		i.drop(e, "%s is left out: %v", listener, errPlaceholder)
		return
	} else if err != nil {
		i.drop(e, "%v", err)
		return
	} else if u.Port() != "0" && slices.Contains(c.Listeners, listener) {
		i.drop(e, "an earlier listener has the same address")
		return
	}
	c.Listeners = append(c.Listeners, listener)
	if isSecure {
		c.TLS.CertFile, c.TLS.KeyFile = certFile, keyFile
		i.out.Skip("key store", "the broker reads PEM: export the certificate to %s and its key to %s, or change tls.certFile and tls.keyFile", certFile, keyFile)
		maps.DeleteFunc(parameters, func(name, _ string) bool {
			return strings.HasPrefix(name, "keyStore") || strings.HasPrefix(name, "trustStore")
		})
		if isOn(take(parameters, "needClientAuth")) {
			c.TLS.ClientCAFile, c.TLS.RequireClientCert, c.Auth.CertificateName = clientCAFile, true, config.CertificateNone
			i.out.Skip("trust store", "the broker reads PEM: export the authorities to %s; clients of all listeners with TLS need a certificate", clientCAFile)
		}
		if parameters["enabledProtocols"] == "TLSv1.3" {
			c.TLS.MinVersion = strings.TrimPrefix(take(parameters, "enabledProtocols"), "TLSv")
		}
		i.restrictTLS(e, parameters)
	}
	if len(parameters) > 0 {
		i.out.Skip(e, "listeners have no options, so these are left out: %s; see the keys limits and tls", strings.Join(slices.Sorted(maps.Keys(parameters)), ", "))
	}
}

// unfitChecks has the remedies for the parameters that check clients' certificates in a way that the broker does not.
var unfitChecks = map[string]string{
	"crlPath":                   "remove it, and name the list as tls.crlFile in the result",
	"verifyHost":                "certificates of clients are not compared with their addresses: remove it",
	"verifyHostName":            "certificates of clients are not compared with their addresses: remove it",
	"sniHost":                   "listeners accept every server name: remove it",
	"trustManagerFactoryPlugin": "it is Java code: remove it",
}

// restrictTLS applies the parameters that restrict the clients of a listener with TLS.
func (i *importer) restrictTLS(e *element, parameters map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(unfitChecks)) {
		if isOn(parameters[name]) {
			i.refuse(e, name, unfitChecks[name])
		}
	}
	const name = "enabledCipherSuites"
	names := list(take(parameters, name))
	if len(names) == 0 {
		return
	}
	t := &i.out.Config.TLS
	suites, lacking, err := foreign.CipherSuites(names)
	if err == nil {
		err = foreign.Restrict(t, suites)
	}
	if err != nil {
		i.refuse(e, name, err)
		return
	}
	if tls12, _ := (config.TLS{CipherSuites: suites}).Suites(); tls12 == nil { // no client of TLS 1.2 finds a suite there
		t.MinVersion = "1.3"
	}
	i.out.Translate(e, "%s applies to all listeners with TLS", name)
	if len(lacking) > 0 {
		i.out.Translate(e, "the broker lacks these cipher suites: %s", strings.Join(lacking, ", "))
	}
}

// finishListeners adds the admin API. Without a listener for OpenWire or STOMP, the dialect would open their ports to the network, so it
// adds one on loopback.
func (i *importer) finishListeners() {
	c := &i.out.Config
	c.Listeners = append(c.Listeners, foreign.AdminListener)
	if added := c.WithDialect().Listeners[len(c.Listeners):]; len(added) > 0 {
		u, _ := url.Parse(added[0])
		u.Host = net.JoinHostPort("127.0.0.1", u.Port())
		if c.TLS.RequireClientCert { // certificates may be the only protection
			u.Scheme += "s"
		}
		c.Listeners = append(c.Listeners, u.String())
		i.out.Translate(i.name(), "the dialect activemq needs a listener for OpenWire or STOMP, so %s is added for this machine", u)
	}
}
