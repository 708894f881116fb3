package mosquitto

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/foreign"
)

// defaultPort is that of the default listener.
const defaultPort = 1883

// listener is one with its options.
type listener struct {
	at              string // empty for the default listener
	used            bool   // of the default listener: an option changes it
	port            int
	host            string
	socket          string // path of a Unix socket
	webSocket       bool
	httpAPI         bool
	preSharedKeys   bool
	certificate     string
	key             string
	authorities     string
	authorityFolder string
	revoked         string
	ciphers         [len(cipherOptions)]directive
	needsClient     bool  // certificates of clients are required
	anonymous       bool  // allow_anonymous true is among its options
	ownAnonymous    *bool // listener_allow_anonymous, which overrides allow_anonymous; nil unless it is set
	hasPasswords    bool  // password_file is among its options
	hasRules        bool  // acl_file is among its options
	identity        bool  // use_identity_as_username
	maxConnections  int
	maxQoS          *uint8 // nil unless it is set
}

// listenerOption reads an option of the present listener; false for other options.
func (i *importer) listenerOption(d directive) bool {
	l := i.listeners[len(i.listeners)-1]
	if d.name == "port" || d.name == "bind_address" {
		l = i.listeners[0]
	}
	before := *l
	switch d.name {
	case "listener":
		i.newListener(d)
		return true
	case "port":
		l.port = i.number(d, 0, 65535)
	case "bind_address":
		l.host = d.value
	case "bind_interface":
		l.host = "127.0.0.1"
		i.out.Skip(d.String(), "listeners have addresses: this one is on 127.0.0.1 until you write the address of the interface in its place")
	case "protocol":
		l.webSocket, l.httpAPI = d.word() == "websockets", d.word() == "http_api"
	case "psk_hint":
		l.preSharedKeys = true
	case "certfile":
		l.certificate = d.value
	case "keyfile":
		l.key = d.value
	case "cafile":
		l.authorities = d.value
	case "capath":
		l.authorityFolder = d.value
		return false // it is reported
	case "crlfile":
		l.revoked = d.value
	case "ciphers", "ciphers_tls1.3":
		l.ciphers[slices.Index(cipherOptions[:], d.name)] = d
	case "require_certificate":
		l.needsClient = i.truth(d)
	case "max_connections":
		l.maxConnections = max(i.number(d, -1, 1<<31-1), 0)
	case "tls_version":
		i.tlsVersion(d)
	default:
		return false
	}
	l.used = l.used || *l != before // as in Mosquitto, an option with its default value opens no port
	return true
}

func (i *importer) newListener(d directive) {
	port, host, _ := strings.Cut(d.value, " ")
	host, _, _ = strings.Cut(" "+host, " #")
	host = strings.TrimSpace(host)
	n, err := strconv.Atoi(port)
	switch {
	case err != nil || n < 0 || n > 65535 || n == 0 && host == "":
		i.out.Skip(d.String(), "want PORT [ADDRESS], or 0 PATH")
	case n == 0:
		i.listeners = append(i.listeners, &listener{at: d.String(), socket: host})
	default:
		i.listeners = append(i.listeners, &listener{at: d.String(), port: n, host: host})
	}
}

func (i *importer) tlsVersion(d directive) {
	switch d.word() {
	case "tlsv1.3":
		i.out.Config.TLS.MinVersion = "1.3"
	case "tlsv1.2":
	default:
		i.out.Skip(d.String(), "TLS 1.2 is the oldest version: older clients cannot connect")
	}
}

// admitsAnonymous reports whether Mosquitto admits clients without a name on the listener, given the value of allow_anonymous.
func (l *listener) admitsAnonymous(allowed, perListener bool) bool {
	if l.ownAnonymous != nil {
		return *l.ownAnonymous
	}
	if perListener {
		return l.anonymous
	}
	return allowed
}

func (l *listener) scheme() string {
	scheme := "mqtt"
	if l.webSocket {
		scheme = "ws"
	}
	if l.certificate != "" {
		scheme += "s"
	}
	return scheme
}

// url returns the listener's as the broker's configuration has it.
func (l *listener) url() string {
	if l.socket != "" {
		return "unix://" + l.socket
	}
	return l.scheme() + "://" + net.JoinHostPort(l.host, strconv.Itoa(cmp.Or(l.port, defaultPort)))
}

// listen sets the configuration of the listeners. TLS is the same for all of them here: if one requires certificates of
// clients, all do.
func (i *importer) listen() {
	if first := i.listeners[0]; !first.used && len(i.listeners) > 1 {
		i.listeners = i.listeners[1:]
	} else if !first.used {
		first.host = "127.0.0.1"
		i.out.Translate(i.name(), "it names no listener, so that the broker is on 127.0.0.1 alone, as Mosquitto 2 is; Mosquitto 1 was on all addresses")
	}
	c := &i.out.Config
	for _, l := range i.listeners {
		switch at := cmp.Or(l.at, i.name()); {
		case l.httpAPI:
			i.out.Skip(at, "there is no HTTP API of Mosquitto: the listener is left out; the admin API is at %s", foreign.AdminListener)
		case l.preSharedKeys && l.certificate == "":
			i.out.Skip(at, "there is no TLS with pre-shared keys: the listener is left out; give it a certificate, and its CA to the clients")
		default:
			c.Listeners = append(c.Listeners, l.url())
			i.useTLS(l, &c.TLS)
		}
	}
	i.limitConnections()
	i.identifyByCertificate()
	if c.TLS.RequireClientCert && slices.ContainsFunc(i.listeners, func(l *listener) bool { return l.certificate != "" && !l.needsClient }) {
		i.out.Skip("require_certificate", "it is the same for all listeners with TLS: clients of each need a certificate")
	}
	c.Listeners = append(c.Listeners, foreign.AdminListener)
}

// identifyByCertificate lets a certificate replace the password only if every listener that requires one does so.
func (i *importer) identifyByCertificate() {
	const option = "use_identity_as_username"
	identity := slices.ContainsFunc(i.listeners, func(l *listener) bool { return l.identity })
	switch {
	case slices.ContainsFunc(i.listeners, func(l *listener) bool { return l.needsClient && !l.identity }):
		i.out.Config.Auth.CertificateName = config.CertificateNone
		if identity {
			i.out.Skip(option, "it is the same for all listeners, and one lacks it: certificates replace no password until you set auth.certificateName: common-name")
		}
	case identity:
		i.out.Config.Auth.CertificateName = config.CertificateCommonName
		i.admitBearers(option)
	}
}

// admitBearers admits devices that no file names, unless they would escape a restriction that they have in Mosquitto.
func (i *importer) admitBearers(option string) {
	restriction := i.lostRestriction
	switch {
	case !i.out.Config.TLS.RequireClientCert:
		return // no client is asked for a certificate
	case i.out.Config.MQTT.DynamicSecurity:
		restriction = "dynamic security"
	case len(i.clientIDPrefixes) > 0:
		restriction = "clientid_prefixes"
	case i.perListener && len(i.listeners) > 1 && len(i.accessFiles) > 0:
		restriction = "per_listener_settings"
	}
	if restriction != "" {
		i.out.Skip(option, "devices that no file names are refused, since %s would not restrict them, and passwords that devices send are checked: "+
			"add them as users, or give them a role and set auth.certificateUsers: any", restriction)
		return
	}
	i.out.Config.Auth.CertificateUsers = config.CertificateUsersAny
}

// limitConnections adds up the limits of the listeners, since there is one for all of them here.
func (i *importer) limitConnections() {
	sum, unlimited := 0, false
	for _, l := range i.listeners {
		sum += l.maxConnections
		unlimited = unlimited || l.maxConnections == 0
	}
	switch {
	case sum == 0:
	case unlimited:
		i.out.Skip("max_connections", "the limit applies to all listeners together, and some had none: set limits.connections")
	default:
		i.out.Config.Limits.Connections = sum
		if len(i.listeners) > 1 {
			i.out.Translate("max_connections", "it is %d for all listeners together", sum)
		}
	}
}

// maxQoS returns the highest QoS of any listener, since there is one for all of them here; nil if that is 2.
func (i *importer) maxQoS() *uint8 {
	lowest, highest := uint8(2), uint8(0)
	for _, l := range i.listeners {
		qos := *cmp.Or(l.maxQoS, new(uint8(2)))
		lowest, highest = min(lowest, qos), max(highest, qos)
	}
	if lowest < highest {
		i.out.Skip("max_qos", "it is the same for all listeners: %d, the highest among them", highest)
	}
	if highest == 2 {
		return nil
	}
	i.out.Translate("max_qos", "a message with a higher QoS is delivered with %d, where Mosquitto disconnects its publisher", highest)
	return &highest
}

// useTLS takes the files of a listener, for all of its scheme or for all.
func (i *importer) useTLS(l *listener, t *config.TLS) {
	if l.certificate == "" {
		if l.needsClient {
			i.lostRestriction = "require_certificate"
			i.out.Skip(cmp.Or(l.at, i.name()), "require_certificate needs a certfile: this listener has no TLS, and asks for no certificate")
		}
		return
	}
	i.useCertificate(l, t)
	if !l.needsClient {
		return
	}
	t.RequireClientCert = true
	if l.authorityFolder != "" && l.authorities == "" { // it would trust the cafile of another listener
		i.lostRestriction = "capath"
	}
	for _, f := range []struct {
		option, value string
		key           *string
	}{{"cafile", l.authorities, &t.ClientCAFile}, {"crlfile", l.revoked, &t.CRLFile}} {
		if *f.key != "" && f.value != "" && *f.key != f.value {
			i.out.Skip(cmp.Or(l.at, i.name()), "%s is the same for all listeners: %s counts, and %s does not", f.option, *f.key, f.value)
			i.lostRestriction = f.option
			continue
		}
		*f.key = cmp.Or(*f.key, f.value)
	}
}

// useCertificate has the listeners of a scheme show the certificate of the first of them.
func (i *importer) useCertificate(l *listener, t *config.TLS) {
	shown := config.ListenerCertificate{Listener: l.scheme(), CertFile: l.certificate, KeyFile: l.key}
	switch present, ok := i.certificates[shown.Listener]; {
	case ok && present != shown:
		i.out.Skip(cmp.Or(l.at, i.name()), "listeners of one scheme show one certificate: this one shows %s, not %s", present.CertFile, l.certificate)
		return
	case ok:
		return
	case t.CertFile == "":
		t.CertFile, t.KeyFile = l.certificate, l.key
	case t.CertFile != l.certificate:
		t.Certificates = append(t.Certificates, shown)
	}
	i.certificates[shown.Listener] = shown
}
