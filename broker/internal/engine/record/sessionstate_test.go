package record

import (
	"reflect"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
)

func exampleSession() SessionState {
	return SessionState{ClientID: "sensor-1", QueueID: 1<<63 | 5, Subscriptions: map[string]router.Options{
		"a/+/c": {QoS: 1, NoLocal: true}, "#": {QoS: 2, RetainAsPublished: true, Views: 0x82, SubscriptionID: 1 << 27},
	}}
}

func TestAppendDecode(t *testing.T) {
	for _, s := range []SessionState{exampleSession(), {ClientID: "c"}, {}} {
		got, rest, err := DecodeSession(append(s.Append(nil), "after"...))
		if err != nil || string(rest) != "after" || !reflect.DeepEqual(got, s) {
			t.Errorf("%+v comes back as %+v, %q left, %v", s, got, rest, err)
		}
	}
	whole := exampleSession().Append(nil)
	for n := range whole {
		if _, _, err := DecodeSession(whole[:n]); err == nil {
			t.Errorf("%d of %d bytes are taken for a session", n, len(whole))
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(exampleSession().Append(nil))
	f.Add([]byte{1, 'c', 0, 0xff, 0xff, 0xff, 0xff, 0x0f})
	f.Fuzz(func(t *testing.T, src []byte) {
		s, _, err := DecodeSession(src)
		if err != nil {
			return
		}
		again, _, err := DecodeSession(s.Append(nil))
		if err != nil || !reflect.DeepEqual(s, again) {
			t.Errorf("%+v comes back as %+v: %v", s, again, err)
		}
	})
}
