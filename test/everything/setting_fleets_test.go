package everything

import (
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func init() {
	for _, d := range []dialect{
		{"adafruit-io", device{"adafruit-io", application.user + "/feeds/level"}},
		{"aws-iot", device{"aws-iot", "things/one/level"}},
		{"emqx", device{"emqx", "devices/one"}},
		{"watson-iot", device{"watson-iot", "iot-2/type/sensor/id/one/evt/level/fmt/text"}},
	} {
		settings[d.name] = func(s *setup) { s.dialects = append(s.dialects, d) }
	}
}

// A dialect is the dialect of a fleet.
type dialect struct {
	name   string
	device device
}

// A device is a publisher with a topic that its dialect knows.
type device struct{ protocol, topic string }

// addFleets gives one of the chosen dialects to the virtual host of the flows. A virtual host has only one, so each other dialect gets its own.
func (s *setup) addFleets(random *rand.Rand) {
	if len(s.dialects) == 0 {
		return
	}
	used := pick(random, s.dialects...)
	fleets := []any{map[string]any{"dialect": used.name}}
	for _, d := range s.dialects {
		if d != used {
			fleets = append(fleets, map[string]any{"dialect": d.name, "virtualHost": d.name, "hostNames": []string{d.name + ".localhost"}})
			s.add(object.KindVirtualHost, "", d.name, object.VirtualHostSpec{})
		}
	}
	s.configure("fleets", fleets)
	s.schemes = append(s.schemes, "iot")
	s.device = used.device
	if used.name != "watson-iot" { // its applications have only its own topics
		s.publishers = append(s.publishers, used.device.protocol)
	}
	if used.name == "emqx" { // there $queue/ names a shared subscription
		s.consumers = slices.DeleteFunc(s.consumers, func(name string) bool { return strings.HasPrefix(name, "mqtt") })
	}
}
