package rabbitmq

import (
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
)

// logins applies the settings about how clients log in.
func (i *importer) logins() {
	i.backends()
	i.pageLogin()
	i.certificateLogin(i.mechanisms())
	i.anonymousLogin()
	for _, r := range switches {
		if s := i.settings.take(r.name); i.truth(s, false) {
			i.refuse(s, "%s", r.text)
		}
	}
	for _, section := range []string{"stomp", "web_stomp"} {
		if !i.enabled(sections[section]) {
			continue
		}
		if s := i.settings.take(section + ".proxy_protocol"); i.truth(s, false) {
			i.refuse(s, "%s", nameProxies)
		}
	}
	if s := i.settings.take("credential_validator.validation_backend"); s != nil && !strings.HasSuffix(s.value, "accept_everything") {
		i.refuse(s, "there are no rules for passwords: remove the setting")
	}
	if s := i.settings.take("mqtt.disconnect_on_unauthorized"); !i.truth(s, true) {
		i.out.set("mqtt.publish", config.PublishDrop)
	}
}

const nameProxies = "the broker takes the header only from load balancers that it knows: name them as proxyProtocol.trustedNetworks in a configuration of the broker's own"

// switches are the settings that restrict access when they are true, with the remedy.
var switches = []rule{
	{"proxy_protocol", nameProxies},
	{"mqtt.proxy_protocol", nameProxies},
	{"web_mqtt.proxy_protocol", nameProxies},
	{"management.disable_basic_auth", "the admin API takes tokens, but always the passwords of administrators too: remove the setting, and keep other passwords out with http_dispatch.auth_backends.1 = oauth2"},
	{"management.restrictions.operator_policy_changes.disabled", "every administrator can change operator policies: remove the setting"},
	{"management.require_auth_for_api_reference", "the description of the admin API needs no login: remove the setting"},
}

// mechanisms checks that passwords are allowed, and returns the setting that allows certificates in their place, if any.
func (i *importer) mechanisms() (external *setting) {
	found := i.settings.takeAll("auth_mechanisms")
	passwords := false
	for _, s := range found {
		switch s.value {
		case "PLAIN", "AMQPLAIN":
			passwords = true
		case "EXTERNAL":
			external = s
		case "ANONYMOUS":
			i.out.Skip(s, noAnonymous)
		default:
			i.out.Skip(s, "the broker does not have this mechanism")
		}
	}
	if len(found) > 0 && !passwords {
		i.refuse(found[0], "the broker accepts the password of every user that has one: add the mechanism PLAIN, and give the users no passwords")
	}
	return external
}

// certificateLogin lets a certificate replace the password only if the configuration asks for it.
func (i *importer) certificateLogin(asked *setting) {
	const key = "auth.certificateName"
	if s := i.settings.take("mqtt.ssl_cert_login"); i.truth(s, false) && asked == nil {
		asked = s
	}
	if i.enabled(pluginSTOMP) {
		if s := i.settings.take("stomp.ssl_cert_login"); i.truth(s, false) && asked == nil {
			asked = s
		}
	}
	if !i.verifies {
		if asked != nil {
			i.out.Skip(asked, "no listener asks clients for certificates")
		}
		return
	}
	i.out.set(key, config.CertificateNone)
	if asked == nil {
		return
	}
	name := ""
	switch i.settings.take("ssl_cert_login_from").text() {
	case "common_name":
		name = config.CertificateCommonName
	case "subject_alternative_name", "subject_alt_name":
		kinds := map[string]string{"": config.CertificateDNSName, "dns": config.CertificateDNSName, "email": config.CertificateEmail, "uri": config.CertificateURI}
		if index := i.settings.take("ssl_cert_login_san_index"); index == nil || index.value == "0" {
			name = kinds[i.settings.take("ssl_cert_login_san_type").text()]
		}
	}
	if name == "" {
		i.out.Skip(asked, "certificates replace no password: the user can be a certificate's common name, or its first DNS name, address of mail or URI; set ssl_cert_login_from")
		return
	}
	i.out.set(key, name)
	i.out.Translate(asked, "a certificate replaces its user's password on every listener with TLS")
}

const noAnonymous = "clients need a user name: to admit others, set auth.anonymous in a configuration of the broker's own"

// anonymousLogin never admits clients without a name: they would have all permissions here, and one user's permissions in RabbitMQ.
func (i *importer) anonymousLogin() {
	user, mqtt := i.settings.take("anonymous_login_user"), i.settings.take("mqtt.allow_anonymous")
	allowed := i.truth(mqtt, true)
	if !allowed || user.text() == none {
		i.out.set("auth.anonymous", "never")
	}
	if user != nil && user.value != none {
		i.out.Skip(user, noAnonymous)
	}
	if mqtt != nil && allowed {
		i.out.Skip(mqtt, noAnonymous)
	}
}
