package rabbitmq

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// listen sets the listeners, and their TLS.
func (i *importer) listen() {
	var secure []securedListener
	var all []string
	add := func(scheme string, addresses []string, options string) {
		for _, a := range addresses {
			if url := scheme + "://" + a; !slices.Contains(all, url) {
				all = append(all, url)
			}
		}
		if options != "" && len(addresses) > 0 {
			secure = append(secure, securedListener{scheme, options})
		}
	}
	amqp := i.addresses("listeners.tcp", i.defaults("amqp", "5672", false))
	add("amqp", amqp, "")
	add("amqps", i.addresses("listeners.ssl", nil), "ssl_options")

	// Unless a list of plug-ins asks for MQTT or STOMP, they must not offer a way around the limits of the listeners of AMQP.
	limited := i.listed == "" && i.settings.has("listeners.tcp") && !slices.ContainsFunc(amqp, func(a string) bool { return a[0] == ':' })
	unlessLimited := func(scheme, port string) []string {
		addresses := i.defaults(scheme, port, i.listed != "")
		if limited && len(addresses) > 0 {
			i.out.Translate("listeners.tcp", "it closes AMQP to other machines, so the default listener %s is closed too: enable its plug-in to open it", scheme)
			return nil
		}
		return addresses
	}
	if i.enabled(pluginMQTT) {
		add("mqtt", i.addresses("mqtt.listeners.tcp", unlessLimited("mqtt", "1883")), "")
		add("mqtts", i.addresses("mqtt.listeners.ssl", nil), "ssl_options")
	}
	if i.enabled(pluginWebMQTT) {
		add("ws", i.address("web_mqtt.tcp", "15675", unlessLimited("ws", "15675")), "")
		add("wss", i.address("web_mqtt.ssl", "15676", nil), "web_mqtt.ssl")
		if s := i.settings.take("web_mqtt.ws_path"); s != nil {
			i.out.set("webSocket.path", s.value)
		}
	}
	if i.enabled(pluginSTOMP) {
		add("stomp", i.addresses("stomp.listeners.tcp", unlessLimited("stomp", "61613")), "")
		add("stomps", i.addresses("stomp.listeners.ssl", nil), "ssl_options")
	}
	if i.enabled(pluginWebSTOMP) {
		add("stompws", i.webSTOMPAddresses(unlessLimited("stompws", "15674")), "")
		add("stompwss", i.address("web_stomp.ssl", "15673", nil), "web_stomp.ssl")
		i.settings.take("web_stomp.ws_path") // the listeners serve every path
		i.allowOrigins()
	}
	if i.enabled(pluginManagement) {
		i.listenManagement(add)
	}
	if i.enabled(pluginPrometheus) {
		add("metrics", i.metricsAddresses(), "")
	}
	for _, url := range i.Listeners {
		if scheme, _, _ := strings.Cut(url, "://"); !slices.Contains([]string{"amqp", "mqtt", "ws", "stomp", "stompws", "http", "metrics"}, scheme) && !slices.Contains(all, url) {
			all = append(all, url)
		}
	}
	i.out.set("listeners", all)
	i.secure(secure)
}

// defaults returns the addresses of a scheme among the source's listeners. If there is none and one is needed, it returns a port.
func (i *importer) defaults(scheme, port string, needed bool) (addresses []string) {
	for _, url := range i.Listeners {
		if a, ok := strings.CutPrefix(url, scheme+"://"); ok {
			addresses = append(addresses, a)
		}
	}
	if len(addresses) == 0 && needed {
		return []string{":" + port}
	}
	return addresses
}

// addresses returns the values of the keys NAME.*, which are PORT or ADDRESS:PORT. NAME = none closes all.
func (i *importer) addresses(name string, otherwise []string) (addresses []string) {
	found := i.settings.takeAll(name)
	if len(found) == 0 {
		return otherwise
	}
	if s := found.find(name); s != nil {
		if s.value != none {
			i.fail(s, "want none, or a name behind the key, as in %s.default", name)
		}
		return nil
	}
	for _, s := range found {
		colon := strings.LastIndex(s.value, ":")
		addresses = append(addresses, i.join(s, s.value[:max(colon, 0)], s.value[colon+1:]))
	}
	return addresses
}

// address returns the value of the keys NAME.ip and NAME.port, or NAME.listener.
func (i *importer) address(name, defaultPort string, otherwise []string) []string {
	host, port := i.settings.take(name+".ip"), i.settings.take(name+".port")
	switch whole := i.settings.take(name+".listener", name); {
	case whole.text() == none:
		return nil
	case whole != nil:
		colon := strings.LastIndex(whole.value, ":")
		return []string{i.join(whole, whole.value[:max(colon, 0)], whole.value[colon+1:])}
	case host == nil && port == nil:
		return otherwise
	}
	return []string{i.join(cmp.Or(port, host), host.text(), cmp.Or(port.text(), defaultPort))}
}

// join returns HOST:PORT. A listener on all addresses has no host, and serves IPv4 and IPv6.
func (i *importer) join(s *setting, host, port string) string {
	host = strings.Trim(host, `[]"`)
	a, err := netip.ParseAddr(host)
	if _, wrong := strconv.ParseUint(port, 10, 16); wrong != nil || err != nil && host != "" && host != "localhost" {
		i.fail(s, "want a port, and as an address one of IPv4 or IPv6")
	}
	if err == nil {
		if host = a.String(); a.IsUnspecified() {
			host = ""
		}
	}
	return net.JoinHostPort(host, port)
}

// webSTOMPAddresses returns the addresses of STOMP over WebSocket without TLS. web_stomp.port is the older name of web_stomp.tcp.port.
func (i *importer) webSTOMPAddresses(otherwise []string) []string {
	port := "15674"
	if s := i.settings.take("web_stomp.port"); s != nil {
		port, otherwise = s.value, []string{i.join(s, "", s.value)}
	}
	return i.address("web_stomp.tcp", port, otherwise)
}

// allowOrigins keeps the restriction of the web pages that may connect.
func (i *importer) allowOrigins() {
	if origins := i.settings.takeAll("web_stomp.allow_origins").values(); len(origins) > 0 {
		i.out.set("webSocket.origins", origins)
		i.out.Translate("web_stomp.allow_origins", "the origins apply to every listener for WebSocket")
	}
}

// listenManagement adds the listeners of the admin API. The default one is there only if no other is configured.
func (i *importer) listenManagement(add func(scheme string, addresses []string, options string)) {
	configured := i.settings.has("management.tcp") || i.settings.has("management.ssl") || i.settings.has("management.listener")
	address := func(name, port string) []string {
		if !i.settings.has(name) {
			return nil
		}
		return i.address(name, port, []string{":" + port})
	}
	if !configured {
		add("http", i.defaults("http", "15672", i.listed != ""), "")
	}
	add("http", address("management.tcp", "15672"), "")
	add("https", address("management.ssl", "15671"), "management.ssl")
	old := address("management.listener", "15672")
	if i.truth(i.settings.take("management.listener.ssl"), false) {
		add("https", old, "management.listener.ssl_opts")
	} else {
		add("http", old, "")
	}
}

// metricsAddresses returns the addresses of the listener that serves metrics without a login.
func (i *importer) metricsAddresses() []string {
	addresses := i.address("prometheus.tcp", "15692", i.defaults("metrics", "15692", i.listed != ""))
	if s := i.settings.take("prometheus.authentication.enabled"); i.truth(s, false) {
		i.out.Translate(s, "the port of the metrics is closed: /metrics of the admin API serves them to users with the tag monitoring")
		return nil
	}
	return addresses
}
