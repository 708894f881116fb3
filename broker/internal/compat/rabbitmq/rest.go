package rabbitmq

import (
	"regexp"
	"slices"
	"strings"
)

// A rule has a text for the settings of a name.
type rule struct{ name, text string }

// always are the settings, with their values, that hold here in any case.
var always = map[string]string{
	"log.console": "true", "log.file": "false", "mqtt.vhost": "/", "default_queue_type": "classic", "ssl_options": none,
	"definitions.skip_if_unchanged": "false", "reverse_dns_lookups": "false",
	"stomp.default_vhost": "/", "stomp.implicit_connect": "false", "web_stomp.ws_frame": "text", "web_stomp.use_http_auth": "false",
}

const (
	noBackend    = "no entry of auth_backends with this backend is in force"
	noProtocol   = "the broker does not speak this protocol"
	ownClusters  = "the broker forms clusters in its own way, and this node runs alone: see turnstone members"
	inDefinition = "put it into the definitions"
)

// harmless has the consequences of settings that cannot be applied and admit no one more, by how their keys begin.
var harmless = []rule{
	{"log", "the log goes to standard error, with one level"},
	{"cluster_name", "the node has the name of its host, or TURNSTONE_NAME"},
	{"cluster_formation.", ownClusters}, {"cluster_partition_handling", ownClusters}, {"cluster_nodes", ownClusters},
	{"distribution.", ownClusters}, {"kernel.", "there is no Erlang machine"},
	{"vm_memory_", "clients may cause half of the memory of the container or machine: set a limit there, or vm_memory_high_watermark.absolute"},
	{"disk_free_limit", "publishers wait when the disk is nearly full, with a reserve that the broker chooses"},
	{"default_queue_type", "each virtual host has its default type: " + inDefinition},
	{"default_users.", "the user is not created: " + inDefinition},
	{"definitions.", "the entries of local definitions are imported when they have changed"},
	{"password_hashing_module", "new passwords are hashed with Argon2id, and imported hashes stay valid"},
	{"credential_validator.", "there are no rules for passwords"},
	{"auth_ldap.", noBackend}, {"auth_http.", noBackend}, {"auth_oauth2.", noBackend}, {"auth_backend_", noBackend},
	{"auth_cache.", "only cache_ttl applies, to a cached backend ldap or http; refusals are remembered for a few seconds"},
	{pagePrefix, "auth.pageLogin has one client at one provider, without this setting"}, {"trust_store.", "the plug-in is not enabled"},
	{"anonymous_login_pass", noAnonymous}, {"mqtt.default_", noAnonymous}, {"amqp1_0.", "AMQP 1.0 is built in, without this setting"},
	{"track_auth_attempt_source", "the log has the address of each failed login"},
	{"ssl_cert_login_", "certificates replace no password"},
	{"stream.", noProtocol}, {"stomp.default_user", noAnonymous}, {"stomp.default_pass", noAnonymous},
	{"stomp.default_topic_exchange", "STOMP's topics are on the exchange of MQTT: set mqtt.exchange"},
	{"web_stomp.use_http_auth", "clients log in with the frame CONNECT, and not with a header of HTTP"},
	{"shovel.", "each shovel has its own settings, such as src-predeclared"}, {"federation.", "each upstream has its own settings"},
	{"management.path_prefix", "the admin API and the web page have no prefix"},
	{"management.cors", "web pages of other origins cannot call the admin API"},
	{"management.restrictions.quorum_queue_replica_operations", "the admin API has no such operations"},
	{"prometheus.ssl.", "the port of the metrics has no TLS, so this one is closed: /metrics of the admin API serves them"},
}

// confining has the remedies for settings that keep clients apart or bound them, and cannot be applied, by how their keys begin.
var confining = []rule{
	{"default_limits.", "virtual hosts have no limits by default: put the limits into the definitions, and remove the setting"},
	{"default_policies.", "virtual hosts have no policies by default: put operator policies into the definitions, and remove the setting"},
	{"mqtt.vhost", "MQTT clients would be in the virtual host /: give them user names of the form VHOST:USER, and remove the setting"},
	{"stomp.default_vhost", "STOMP clients would be in the virtual host /: let their header host name another, and remove the setting"},
}

var (
	// tuning matches the keys of listeners and of TLS that do not decide who is admitted.
	tuning = regexp.MustCompile(`(^|[._])(timeout|backlog|compress|max_keepalive|num_acceptors|tcp_listen_options|cowboy_opts|ciphers|dh|dhfile|honor_\w+|` +
		`reuse_sessions|\w+_renegotiat\w+|log_alert|log_level|bypass_pem_cache|crl_sources|ssl_allow_poodle_attack)($|\.)`)
	// restricting matches the other keys that may do so.
	restricting = regexp.MustCompile(`(^|[._])(auth[a-z]*|ssl|tls|cert[a-z]*|verify|loopback|listeners?|restrictions|permissions|anonymous|ip|whitelist|allowlist)($|[._])`)
)

// sections are the plug-ins by the first word of their keys.
var sections = map[string]string{
	"management": pluginManagement, "mqtt": pluginMQTT, "web_mqtt": pluginWebMQTT, "stomp": pluginSTOMP, "web_stomp": pluginWebSTOMP,
	"prometheus": pluginPrometheus,
}

// rest reports the settings that no step has taken. One that is not known and may restrict access is an error.
func (i *importer) rest() {
	for _, s := range i.settings {
		section, _, _ := strings.Cut(s.key, ".")
		begins := func(r rule) bool { return strings.HasPrefix(s.key, r.name) }
		known, confines := slices.IndexFunc(harmless, begins), slices.IndexFunc(confining, begins)
		switch {
		case s.taken || always[s.key] == s.value && s.value != "":
		case sections[section] != "" && !i.enabled(sections[section]):
			i.out.Skip(s, "%s lacks the plug-in %s", i.listed, sections[section])
		case confines >= 0:
			i.refuse(s, "%s", confining[confines].text)
		case known >= 0:
			i.out.Skip(s, "%s", harmless[known].text)
		case strings.HasSuffix(s.key, ".depth"):
			i.out.Skip(s, "no listener with this setting asks clients for certificates")
		case restricting.MatchString(s.key) && !tuning.MatchString(s.key):
			i.refuse(s, "the broker does not know the setting: correct its name, or remove it")
		default:
			i.out.Skip(s, "the setting has no counterpart")
		}
	}
}
