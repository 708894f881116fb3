package rabbitmq

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/foreign"
)

const verifyPeer = "verify_peer"

// A securedListener is a scheme with TLS, and the name below which its options are.
type securedListener struct{ scheme, options string }

// tlsOptions are all names below which the options of listeners can be.
var tlsOptions = []string{"ssl_options", "management.ssl", "management.listener.ssl_opts", "web_mqtt.ssl", "web_stomp.ssl", "ssl.versions"}

// secure sets the keys of TLS. Each scheme has its certificate here, and all have the same rules for clients: the strictest.
func (i *importer) secure(listeners []securedListener) {
	var t config.TLS
	var lenient []securedListener  // that admit clients without a certificate
	var unlisted []securedListener // that have no list of cipher suites
	for _, l := range listeners {
		i.useCertificate(l, &t)
		i.useVersions(l.options+".versions", &t)
		i.useVersions("ssl.versions", &t)
		if !i.useCiphers(l.options+".ciphers", &t) {
			unlisted = append(unlisted, l)
		}
		if !i.verifyClients(l, &t) {
			lenient = append(lenient, l)
		}
		if s := i.settings.take(l.options + ".crl_check"); s != nil && s.value != "false" {
			i.refuse(s, "revocation lists are not fetched: remove the setting, or name a list as tls.crlFile in a configuration of the broker's own")
		}
		if s := i.settings.take(l.options + ".password"); s != nil {
			i.fail(s, "keys with a password cannot be read: decrypt the key, as with openssl pkey, and remove the setting")
		}
	}
	for _, l := range unlisted {
		if len(t.CipherSuites) > 0 {
			i.out.Translate(l.options, "another listener has a list of cipher suites, so the listener %s allows only those too", l.scheme)
		}
	}
	for _, l := range lenient {
		switch {
		case !t.RequireClientCert:
		case l.scheme == "https" && !slices.ContainsFunc(listeners, func(o securedListener) bool { return o.scheme == "https" && !slices.Contains(lenient, o) }):
			t.AdminWithoutCert = true
		default:
			i.out.Translate(l.options, "another listener requires certificates of clients, so the listener %s does too", l.scheme)
		}
	}
	for _, name := range tlsOptions {
		if !slices.ContainsFunc(listeners, func(l securedListener) bool { return l.options == name || name == "ssl.versions" }) {
			for _, s := range i.settings.takeAll(name) {
				i.out.Skip(s, "no listener uses it")
			}
		}
	}
	if i.verifies = t.ClientCAFile != ""; len(listeners) > 0 {
		i.out.set("tls", t)
	}
}

// useCertificate sets the certificate that the listeners of a scheme show.
func (i *importer) useCertificate(l securedListener, t *config.TLS) {
	own := config.ListenerCertificate{
		Listener: l.scheme, CertFile: i.settings.take(l.options + ".certfile").text(), KeyFile: i.settings.take(l.options + ".keyfile").text(),
	}
	own.KeyFile = cmp.Or(own.KeyFile, own.CertFile) // without a key, the certificate's file has it
	switch {
	case own.CertFile == "":
		i.fail(l.options+".certfile", "the listener %s needs this setting", l.scheme)
	case t.CertFile == "":
		t.CertFile, t.KeyFile = own.CertFile, own.KeyFile
	case t.CertFile != own.CertFile:
		t.Certificates = append(t.Certificates, own)
	}
}

// useVersions applies a list of versions.
func (i *importer) useVersions(name string, t *config.TLS) {
	if versions := i.settings.takeAll(name); len(versions) > 0 {
		has := func(version string) bool {
			return slices.ContainsFunc(versions, func(s *setting) bool { return strings.Trim(s.value, `'"`) == version })
		}
		switch {
		case has("tlsv1.3") && !has("tlsv1.2"):
			t.MinVersion = "1.3"
		case !has("tlsv1.3") || has("tlsv1.1") || has("tlsv1"):
			i.out.Translate(versions[0], "the broker speaks TLS 1.2 and 1.3")
		}
	}
}

// useCiphers applies a list of cipher suites, and reports whether there is one. An item is a name, or several with colons between them.
func (i *importer) useCiphers(name string, t *config.TLS) (isListed bool) {
	found := i.settings.takeList(name)
	if len(found) == 0 {
		return false
	}
	var names []string
	for _, s := range found {
		names = append(names, strings.FieldsFunc(withoutTuple(s.value), func(r rune) bool { return strings.ContainsRune(`:'" `, r) })...)
	}
	suites, lacking, err := foreign.CipherSuites(names)
	if err == nil {
		err = foreign.Restrict(t, suites)
	}
	if err != nil {
		i.refuse(found[0].at+" "+name, "%v", err)
		return true
	}
	if tls12, _ := (config.TLS{CipherSuites: suites}).Suites(); tls12 == nil { // no client of TLS 1.2 finds a suite there
		t.MinVersion = "1.3"
	}
	if len(lacking) > 0 {
		i.out.Translate(name, "the broker lacks these cipher suites: %s", strings.Join(lacking, ", "))
	}
	if slices.ContainsFunc(suites, func(s string) bool { return !slices.Contains(t.CipherSuites, s) }) {
		i.out.Translate(name, "all listeners have the same cipher suites: the suites that each of them allows")
	}
	return true
}

// suiteTuple matches {KEY_EXCHANGE, CIPHER, MAC} and {KEY_EXCHANGE, CIPHER, MAC, PRF} of advanced.config, as term.plain writes them.
var suiteTuple = regexp.MustCompile(`^([a-z_]+)[.:]([a-z0-9_]+)[.:]([a-z0-9]+)(?:\.([a-z0-9_]+))?$`)

// withoutTuple returns IANA's name for a suite that is written as a tuple, and any other value as it is.
func withoutTuple(value string) string {
	m := suiteTuple.FindStringSubmatch(value)
	if m == nil {
		return value
	}
	exchange, cipher, hash := m[1]+"_with_", m[2], m[3]
	if hash == "aead" || hash == "null" {
		hash = m[4]
	}
	return strings.ToUpper("tls_" + strings.TrimPrefix(exchange, "any_with_") + cipher + "_" + hash)
}

// verifyClients applies a listener's rules for certificates of clients, and reports whether it requires one.
func (i *importer) verifyClients(l securedListener, t *config.TLS) (required bool) {
	verify, authorities := i.settings.take(l.options+".verify"), i.settings.take(l.options+".cacertfile")
	needs := i.settings.take(l.options + ".fail_if_no_peer_cert")
	switch {
	case verify == nil || verify.value == "verify_none":
		if i.truth(needs, false) {
			i.refuse(needs, "set %s.verify = %s, without which no client is asked for a certificate", l.options, verifyPeer)
		}
		if authorities != nil {
			i.out.Skip(authorities, "clients are not asked for certificates, and the broker sends only the chain in certfile: append intermediate authorities to that file")
		}
		return false
	case verify.value != verifyPeer:
		i.fail(verify, "want verify_peer or verify_none")
	case authorities == nil:
		i.refuse(verify, "name the authorities of the clients' certificates in %s.cacertfile", l.options)
	case t.ClientCAFile != "" && t.ClientCAFile != authorities.value:
		i.refuse(authorities, "all listeners trust the same authorities: name the same file for each")
	default:
		t.ClientCAFile = authorities.value
	}
	if depth := i.settings.take(l.options + ".depth"); depth != nil {
		if n, err := strconv.ParseUint(depth.value, 10, 8); err != nil {
			i.fail(depth, "want a number from 0 to 255")
		} else if t.MaxIntermediates == nil || uint8(n) < *t.MaxIntermediates {
			t.MaxIntermediates = new(uint8(n))
		}
	}
	required = i.truth(needs, true)
	t.RequireClientCert = t.RequireClientCert || required
	return required
}
