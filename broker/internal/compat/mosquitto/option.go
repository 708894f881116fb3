package mosquitto

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
)

// without has the consequence of an option without counterpart, by its name or how that begins. An empty text is for
// options that always apply here, or have no effect.
var without = []struct{ name, consequence string }{
	{"plugin_opt_", ""}, // reported with the plug-in
	{"auth_opt_", ""},
	{"auth_plugin_deny_special_chars", ""},
	{"mount_point", "there are no prefixes of topics for a listener: give its clients a virtual host, which they name as VHOST:USER, or a topicPolicy that rewrites"},
	{"capath", "the authorities of clients are one file: join them, and name it as tls.clientCAFile"},
	{"dhparamfile", ""},
	{"tls_engine", "keys are files in PEM form"},
	{"tls_keyform", "keys are files in PEM form"},
	{"psk_file", "there is no TLS with pre-shared keys: clients need a password or a certificate"},
	{"http_dir", "listeners of WebSocket serve no files"},
	{"socket_domain", "a listener without an address is on those of IPv4 and IPv6: write an address to choose"},
	{"use_subject_as_username", "one name in the certificate is the user, not the whole subject: see auth.certificateName"},
	{"max_inflight_bytes", "in-flight messages are limited by count, not by size"},
	{"memory_limit", "publishers wait when messages take more than limits.memoryBytes; no client is disconnected for it"},
	{"auto_id_prefix", "generated client ids have a different prefix"},
	{"enable_proxy_protocol", "clients would have the address of the proxy: see proxyProtocol in the configuration"},
	{"proxy_protocol_v2_require_tls", "the broker does not ask a proxy whether its client used TLS"},
	{"websockets_", ""},
	{"persistence", ""}, // and its kin
	{"retained_persistence", ""},
	{"autosave_", ""},
	{"store_clean_interval", ""},
	{"retry_interval", ""},
	{"allow_duplicate_messages", ""},
	{"check_retain_source", ""},
	{"set_tcp_nodelay", ""},
	{"connection_messages", ""},
	{"log_timestamp", ""},
	{"log_facility", ""},
	{"pid_file", ""},
	{"user", ""},
}

// directive reads one line.
func (i *importer) directive(d directive) {
	if i.bridgeOption(d) || i.listenerOption(d) || i.pluginOption(d) || i.limit(d) || i.other(d) {
		return
	}
	if d.name == "mount_point" {
		i.lostRestriction, i.lostTopicRules = d.name, d.name
	}
	if d.name == "use_subject_as_username" && i.truth(d) || d.name == "enable_proxy_protocol" || d.name == "proxy_protocol_v2_require_tls" && i.truth(d) {
		i.lostRestriction = d.name
	}
	for _, w := range without {
		if d.name == w.name || strings.HasSuffix(w.name, "_") && strings.HasPrefix(d.name, w.name) || w.consequence == "" && strings.HasPrefix(d.name, w.name+"_") {
			if w.consequence != "" {
				i.out.Skip(d.String(), "%s", w.consequence)
			}
			return
		}
	}
	if restricting.MatchString(d.name) {
		i.refuse(d, "the option is not known, and may restrict access: correct its name, or remove it")
		return
	}
	i.out.Skip(d.String(), "the option is not known")
}

// restricting matches the names of options that may decide who is admitted.
var restricting = regexp.MustCompile(`(^|_)(acl|auth|passw|cert|tls|ssl|psk|crl|allow|deny|require)`)

// limit reads an option that is a number here; false for other options.
func (i *importer) limit(d directive) bool {
	c := &i.out.Config
	// Zero is unlimited there, and maximum here.
	limit := func(maximum int) int {
		if n := i.number(d, 0, math.MaxInt); n > 0 && n <= maximum {
			return n
		}
		return maximum
	}
	switch d.name {
	case "max_inflight_messages":
		c.Limits.InFlight = limit(math.MaxInt16)
	case "max_queued_messages":
		c.Limits.SessionQueueMessages = i.number(d, 0, math.MaxInt)
		i.noteOverflow(d, "")
	case "max_queued_bytes":
		c.Limits.SessionQueueBytes = int64(i.number(d, 0, math.MaxInt))
		i.noteOverflow(d, "; topics and properties count too")
	case "max_packet_size":
		const minimum, maximum = 1024, 268_435_460
		c.Limits.PacketBytes = i.atLeast(d, limit(maximum), minimum)
	case "message_size_limit":
		i.messageSize(d)
	case "max_topic_alias":
		c.Limits.TopicAliases = i.atLeast(d, i.number(d, 0, math.MaxUint16), 1)
	case "max_keepalive":
		c.MQTT.MaxKeepAliveSeconds = i.number(d, 0, math.MaxUint16)
	case "sys_interval":
		if c.MQTT.SysIntervalSeconds = i.number(d, 0, 86400); c.MQTT.SysIntervalSeconds == 0 {
			c.MQTT.SysIntervalSeconds = -1
		}
	case "persistent_client_expiration":
		i.sessionExpiry(d)
	default:
		return false
	}
	return true
}

// noteOverflow reports how a limit of queues differs, unless the option removes the limit.
func (i *importer) noteOverflow(d directive, more string) {
	if d.word() != "0" {
		i.out.Translate(d.String(), "a full queue drops its oldest message, and Mosquitto the newest%s", more)
	}
}

// atLeast returns the value of an option, or the lowest that the broker takes, which it then reports.
func (i *importer) atLeast(d directive, n, minimum int) int {
	if n < minimum {
		i.out.Translate(d.String(), "it is %d, the lowest possible value", minimum)
	}
	return max(n, minimum)
}

// messageSize takes over the largest payload, which has to fit into the log and into a packet.
func (i *importer) messageSize(d directive) {
	const maximum, present, rest = 32 << 20, 16 << 20, 64 << 10 // bytes: of a message, of packets by default, and of a packet beside its payload
	n := i.number(d, 0, math.MaxInt)
	if n > maximum {
		i.out.Skip(d.String(), "the maximum is %d bytes", maximum)
		n = maximum
	}
	if i.out.Config.Limits.MessageBytes = int64(n); n > 0 {
		i.out.Config.MQTT.Publish = config.PublishDrop // Mosquitto keeps the publisher of a larger one connected
	}
	if n+rest > present && i.out.Config.Limits.PacketBytes == 0 {
		i.out.Config.Limits.PacketBytes = n + rest
	}
}

// sessionExpiry reads a number with a unit: h, d, w, m or y.
func (i *importer) sessionExpiry(d directive) {
	const hour, day = 3600, 24 * 3600 // seconds
	units := map[string]int64{"h": hour, "d": day, "w": 7 * day, "m": 30 * day, "y": 365 * day}
	word := d.word()
	last := max(len(word)-1, 0)
	unit := units[word[last:]]
	n, err := strconv.ParseInt(word[:last], 10, 32)
	if unit == 0 || err != nil || n <= 0 {
		i.out.Skip(d.String(), "want a number and a unit, such as 14d")
		return
	}
	i.out.Config.MQTT.MaxSessionExpirySeconds = min(n*unit, math.MaxUint32)
}

// other reads the options about access, the log and topics; false for others.
func (i *importer) other(d directive) bool {
	switch d.name {
	case "allow_anonymous":
		i.allowAnonymous(d)
	case "listener_allow_anonymous":
		i.listeners[len(i.listeners)-1].ownAnonymous = new(i.truth(d))
	case "password_file":
		i.listeners[len(i.listeners)-1].hasPasswords = true
		i.passwordFiles = append(i.passwordFiles, d)
	case "acl_file":
		i.listeners[len(i.listeners)-1].hasRules = true
		if len(i.accessFiles) > 0 && i.accessFiles[0].value != d.value {
			i.out.Skip(d.String(), "the ACL files of all listeners are joined: on each listener a user has the rights that it has on any")
		}
		i.accessFiles = append(i.accessFiles, d)
	case "clientid_prefixes":
		i.clientIDPrefixes = append(i.clientIDPrefixes, d)
	case "per_listener_settings":
		if i.perListener = i.truth(d); i.perListener {
			i.out.Translate(d.String(), "allow_anonymous applies to each listener, but users and their rights are the same on all")
		}
	case "use_identity_as_username":
		i.listeners[len(i.listeners)-1].identity = i.truth(d)
	case "use_username_as_clientid":
		if i.truth(d) {
			i.nameIsClientID = true
			i.out.Skip(d.String(), "client ids stay as clients send them: to bind them to users, give the users clientIds [\"%%u\"]")
		}
	case "allow_zero_length_clientid":
		if !i.truth(d) {
			i.out.Skip(d.String(), "clients without an id get one")
		}
	case "queue_qos0_messages":
		i.queuesQoS0 = i.truth(d)
		if i.queuesQoS0 {
			i.out.Skip(d.String(), "messages of QoS 0 are dropped while their subscriber is away: only bridges keep them")
		}
	case "upgrade_outgoing_qos":
		if i.truth(d) {
			i.out.Skip(d.String(), "a message never gets a higher QoS than it was published with")
		}
	case "retain_available":
		if i.retain = !i.truth(d); i.retain {
			i.out.Translate(d.String(), "a message with the retain flag is delivered and not retained, where Mosquitto disconnects its publisher")
		}
	case "max_qos":
		i.listeners[len(i.listeners)-1].maxQoS = new(uint8(i.number(d, 0, 2)))
	case "websockets_origin":
		i.out.Config.WebSocket.Origins = append(i.out.Config.WebSocket.Origins, d.word())
	case "log_type":
		i.logType(d)
	case "log_dest":
		if d.word() != "stderr" && d.word() != "stdout" {
			i.out.Skip(d.String(), "the log goes to standard error: systemd and containers keep it")
		}
	default:
		return false
	}
	return true
}

// allowAnonymous: if one listener refuses clients without a name, all do.
func (i *importer) allowAnonymous(d directive) {
	allowed := i.truth(d)
	i.listeners[len(i.listeners)-1].anonymous = allowed
	if i.anonymous != nil && *i.anonymous != allowed && !i.perListener {
		i.out.Skip(d.String(), "it is the same for all listeners: clients without a user name are refused")
		allowed = false
	}
	i.anonymous = &allowed
}

// logType sets the level of the log. Several types are the level of the most talkative.
func (i *importer) logType(d directive) {
	order := []string{"error", "warn", "info", "debug"}
	level := cmp.Or(map[string]string{"none": "error", "error": "error", "warning": "warn", "debug": "debug", "all": "debug"}[d.word()], "info")
	if log := &i.out.Config.Log; slices.Index(order, level) > slices.Index(order, log.Level) {
		log.Level = level
	}
}

// number reads a whole number; one that is none, or out of bounds, is reported and is the nearest one that is allowed.
func (i *importer) number(d directive, minimum, maximum int) int {
	n, err := strconv.Atoi(d.word())
	if err != nil {
		i.out.Skip(d.String(), "want a whole number")
	} else if n < minimum || n > maximum {
		i.out.Skip(d.String(), "want a number from %d to %d", minimum, maximum)
	}
	return min(max(n, minimum), maximum)
}

func (i *importer) truth(d directive) bool {
	switch d.word() {
	case "true", "1":
		return true
	case "false", "0":
	default:
		if restricting.MatchString(d.name) {
			i.refuse(d, "want true or false")
		} else {
			i.out.Skip(d.String(), "want true or false")
		}
	}
	return false
}

// pluginOption reads an option of a plug-in; false for other options. From 2.1 on, Mosquitto has plug-ins that read password and
// ACL files: these files are imported.
func (i *importer) pluginOption(d directive) bool {
	switch d.name {
	case "plugin", "global_plugin", "auth_plugin", "plugin_load":
		i.filePlugin = strings.Contains(d.value, "mosquitto_password_file.") || strings.Contains(d.value, "mosquitto_acl_file.")
		if i.securityPlugin = strings.Contains(d.value, "mosquitto_dynamic_security."); i.securityPlugin {
			i.securityPlugins = append(i.securityPlugins, d)
		} else if !i.filePlugin {
			i.lostRestriction, i.lostTopicRules = d.name, d.name
			i.out.Skip(d.String(), "there are no plug-ins: users and rights that come from it are not imported")
		}
	case "plugin_use":
		if len(i.accessFiles) > 0 || len(i.passwordFiles) > 1 {
			i.lostRestriction = d.name
		}
		i.out.Skip(d.String(), "users and their rights are the same on all listeners")
	case "plugin_opt_password_file":
		if i.filePlugin {
			i.passwordFiles = append(i.passwordFiles, d)
		}
	case "plugin_opt_config_file", "auth_opt_config_file":
		if i.securityPlugin {
			i.securityFiles = append(i.securityFiles, d)
		}
	case "plugin_opt_acl_file":
		if i.filePlugin {
			i.accessFiles = append(i.accessFiles, d)
		}
	default:
		return false
	}
	return true
}
