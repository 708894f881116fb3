package auth

import (
	"strings"
	"testing"
)

func TestRefusalNamesTheACL(t *testing.T) {
	inBubble(t, func(w *world) {
		qos0 := ModeOf(0, false) | ModeOf(0, true)
		claims := Claims{Topics: []TopicRule{
			{Filter: "qos", Publish: true, Subscribe: true, Modes: qos0}, {Filter: "both", Publish: true, Modes: ModeOf(0, false)},
			{Filter: "kept", Publish: true, Deny: true, Modes: Retained}, {Filter: "never", Publish: true, Deny: true},
		}}
		a := w.bearing(claims)
		const none = "no rule in the acl of its credential allows all of it"
		for want, err := range map[string]error{
			none:                 a.InMode(ModeOf(1, true)).Publish("other"),
			none + " with QoS 1": a.InMode(ModeOf(1, true)).Publish("qos"),
			none + " with QoS 2": a.WithQoS(2).Subscribe("qos"),
			none + " with QoS 1 and without the retain flag":                        a.InMode(ModeOf(1, false)).Publish("both"),
			none + " with every QoS and with both retain flags":                     a.Publish("both"),
			"the acl of its credential denies it":                                   a.Publish("never"),
			"the acl of its credential denies it with the retain flag":              a.InMode(ModeOf(1, true)).Publish("kept"),
			"the acl of its credential denies it with one of the retain flags":      a.Publish("kept"),
			"no rule in the acl of its credential or in its roles allows all of it": w.bearing(claims, staff...).Publish("other"),
		} {
			if err == nil || !strings.HasSuffix(err.Error(), ": "+want) {
				t.Errorf("%v; want %s", err, want)
			}
		}
	})
}
