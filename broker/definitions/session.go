package definitions

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// sessions are queues in which RabbitMQ keeps sessions and wills of MQTT. Without their clients' sessions they would only fill.
type sessions struct {
	names map[string]bool
	first string
}

var ofSession = regexp.MustCompile(`^mqtt-subscription-.*qos[01]$|^mqtt-will-`)

func (q *queue) ofSession() bool {
	return ofSession.MatchString(q.Name) || strings.HasPrefix(q.Type, "rabbit_mqtt") || strings.HasPrefix(q.Type, "MQTT")
}

func (i *importer) addSession(vhost, name string) {
	s, ok := i.sessions[vhost]
	if !ok {
		s = sessions{names: make(map[string]bool), first: name}
		i.sessions[vhost] = s
	}
	s.names[name] = true
}

// reportSessions reports the sessions of each virtual host together: there is one for each device.
func (i *importer) reportSessions() {
	for _, vhost := range slices.Sorted(maps.Keys(i.sessions)) {
		s := i.sessions[vhost]
		i.advise("queues of MQTT sessions in "+quoted([]string{vhost})[0], "sessions are not imported with their queues and bindings, of which there are %d, such as %q: clients subscribe"+
			" again when they connect, and get the messages published from then on", len(s.names), s.first)
	}
}
