package rabbitmq

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
)

// The plug-ins that have listeners.
const (
	pluginManagement = "rabbitmq_management"
	pluginMQTT       = "rabbitmq_mqtt"
	pluginWebMQTT    = "rabbitmq_web_mqtt"
	pluginSTOMP      = "rabbitmq_stomp"
	pluginWebSTOMP   = "rabbitmq_web_stomp"
	pluginPrometheus = "rabbitmq_prometheus"
)

// builtIn are the plug-ins whose features the broker has, with the scheme of the listener that they need, if any.
var builtIn = map[string]string{
	pluginManagement: "http", pluginMQTT: "mqtt", pluginWebMQTT: "ws", pluginPrometheus: "metrics", pluginSTOMP: "stomp", pluginWebSTOMP: "stompws",
	"rabbitmq_management_agent": "", "rabbitmq_web_dispatch": "", "rabbitmq_amqp1_0": "", "rabbitmq_auth_mechanism_ssl": "",
	"rabbitmq_consistent_hash_exchange": "", "rabbitmq_random_exchange": "", "rabbitmq_delayed_message_exchange": "",
	"rabbitmq_auth_backend_oauth2": "", "rabbitmq_auth_backend_http": "", "rabbitmq_auth_backend_ldap": "", "rabbitmq_auth_backend_cache": "",
	"rabbitmq_shovel": "", "rabbitmq_shovel_management": "", "rabbitmq_shovel_prometheus": "",
	"rabbitmq_federation": "", "rabbitmq_federation_management": "", "rabbitmq_federation_prometheus": "",
	"rabbitmq_federation_common": "", "rabbitmq_exchange_federation": "", "rabbitmq_queue_federation": "",
}

// BuiltIn reports whether the broker has the features of a plug-in, and returns the scheme of its listener, if it has one.
func BuiltIn(plugin string) (scheme string, ok bool) {
	scheme, ok = builtIn[plugin]
	return scheme, ok
}

// dependsOn reports whether enabling a plug-in enables one with a listener.
func dependsOn(plugin, other string) bool {
	switch other {
	case pluginManagement:
		return strings.HasSuffix(plugin, "_management") || plugin == "rabbitmq_top" || plugin == "rabbitmq_tracing"
	case pluginPrometheus:
		return strings.HasSuffix(plugin, "_prometheus")
	case pluginMQTT:
		return plugin == pluginMQTT || dependsOn(plugin, pluginWebMQTT)
	case pluginSTOMP:
		return plugin == pluginSTOMP || dependsOn(plugin, pluginWebSTOMP)
	}
	return strings.HasPrefix(plugin, other)
}

// enabled reports whether a plug-in may listen. Without a list of plug-ins, every one may.
func (i *importer) enabled(plugin string) bool {
	return i.listed == "" || slices.ContainsFunc(i.plugins, func(p string) bool { return dependsOn(p, plugin) })
}

func (i *importer) checkPlugins() {
	for _, p := range i.plugins {
		switch _, ok := builtIn[p]; {
		case p == "rabbitmq_trust_store":
			i.refuse(i.listed+" "+p, "there is no list of single certificates: put their authorities into ssl_options.cacertfile, and remove the plug-in")
		case !ok:
			i.out.Skip(i.listed+" "+p, "the broker does not have the features of this plug-in")
		}
	}
}

// readPlugins reads a file [NAME, …].
func readPlugins(path string) (names []string, err error) {
	text, err := readText(path)
	if err != nil || (&scanner{rest: text}).ended() {
		return nil, err
	}
	all, err := parseTerm(text)
	if err == nil && (all.kind != list || slices.ContainsFunc(all.items, func(t term) bool { return t.kind != scalar })) {
		err = errors.New("want a list of names")
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w: the file has the form [rabbitmq_management,rabbitmq_mqtt]. with the full stop", path, err)
	}
	for _, t := range all.items {
		names = append(names, t.text)
	}
	return names, nil
}

// Plugins returns the plug-ins in enabled_plugins. Without the file, they are the two that RabbitMQ's management image enables.
func (s Source) Plugins() ([]string, error) {
	for _, path := range s.paths(variablePlugins) {
		return readPlugins(path)
	}
	return []string{pluginManagement, pluginPrometheus}, nil
}

// SetPlugins writes enabled_plugins. It keeps the file itself, which may be a mount.
func (s Source) SetPlugins(names []string) error {
	path := s.path(variablePlugins)
	if path == "" {
		return fmt.Errorf("there is no file of plug-ins: name one in %s", variablePlugins)
	}
	for _, name := range names {
		if name == "" || bare.FindString(name) != name {
			return fmt.Errorf("%q is no name of a plug-in", name)
		}
	}
	return os.WriteFile(path, []byte("["+strings.Join(names, ",")+"].\n"), 0o644)
}
