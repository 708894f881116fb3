package retain

import (
	"fmt"
	"strings"
	"testing"
)

// TestSuperseded runs steps that each have a verb, a topic and an ID or a count.
func TestSuperseded(t *testing.T) {
	for name, script := range map[string]string{
		"a live message supersedes its topic":     "begin - 5, live a 0, skip a 0, send b 0",
		"also in the queue":                       "begin - 5, hold - 2, release - 0, live a 5, skip a 6, send b 7, idle - 0",
		"and past the queue":                      "begin - 5, hold - 1, release - 0, live a 0, skip a 5, idle - 0",
		"not one from before the replay":          "live a 0, begin - 5, live a 4, send a 0, send a 5",
		"a later subscription gets its replay":    "begin - 5, hold - 2, live a 5, begin - 7, skip a 6, send a 7, send a 0",
		"also with an empty queue":                "begin - 5, live a 0, begin - 5, send a 0, live a 0, skip a 0",
		"an earlier replay stays superseded":      "begin - 5, hold - 1, begin - 6, live a 0, skip a 5",
		"a redelivery is neither skipped nor new": "begin - 5, hold - 2, release - 0, send a 5, live a 0, send a 5, skip a 6",
		"the replay of an earlier connection":     "begin - 5, hold - 1, release - 0, live a 0, send a 4, skip a 5",
		"nothing is noted afterwards":             "begin - 5, release - 0, live a 0, idle - 0",
	} {
		var s Superseded
		for step := range strings.SplitSeq(script, ", ") {
			if !takeStep(t, &s, step) {
				t.Errorf("%s: %q does not hold", name, step)
			}
		}
	}
}

func takeStep(t *testing.T, s *Superseded, step string) (holds bool) {
	var verb, topic string
	var n uint64
	if _, err := fmt.Sscan(step, &verb, &topic, &n); err != nil {
		t.Fatal(err)
	}
	switch verb {
	case "begin":
		s.Begin(n)
	case "hold":
		s.Hold(int(n))
	case "release":
		s.Release()
	case "live":
		s.Live(topic, n)
	case "idle":
		return s.noted == nil && s.replays == nil
	default:
		return s.Replayed(topic, n) == (verb == "skip")
	}
	return true
}

func TestSupersededIsBounded(t *testing.T) {
	var s Superseded
	s.Begin(1)
	for i := range maxNoted + 10 {
		s.Live(fmt.Sprint(i), 0)
	}
	if len(s.noted) != maxNoted {
		t.Errorf("%d topics are noted", len(s.noted))
	}
}

func TestReplicaHidesStagedMessages(t *testing.T) {
	s := NewReplica()
	s.Set("t", withPayload("t", "old"), Position{})
	version := s.Stage("t", withPayload("t", "new"))
	if got := fmt.Sprint(payloads(s, "t", 1)); got != "[t=old]" || s.Admit("t", version, true, 1) != Written {
		t.Errorf("found %s, or the new message is not admitted", got)
	}
	s.Unstage("t", version)
}
