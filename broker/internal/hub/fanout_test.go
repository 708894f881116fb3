package hub_test

import (
	"fmt"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// A reader submits its batch at a limit of load. Were each message of QoS 0 a full pair, the subscribers of a wide fan-out would get only
// a few messages with each system call.
func TestRunsOfQoSZeroAreLight(t *testing.T) {
	for _, transacted := range []bool{false, true} {
		b := open(t, vfs.NewMemory(), small())
		all, some := newSink(), newSink()
		for filter, s := range map[string]*sink{"a/#": all, "a/b": some} {
			session, _ := b.session(filter, true, s)
			_, err := session.Subscribe(t.Context(), []hub.Subscription{subscription(filter, 0)})
			check(t, err)
		}
		p := b.publisher(message.MQTT)
		var toAll, toSome []string
		for i := range 96 {
			topic, body := "a/c", fmt.Sprint(i)
			if toAll = append(toAll, body); i%40 != 20 {
				topic, toSome = "a/b", append(toSome, body)
			}
			p.send("amq.topic", topic, message.Message{Payload: []byte(body)})
		}
		if pairs, load := len(toAll)+len(toSome), p.TakeLoad(); load < pairs/20 || load > pairs/10 {
			t.Errorf("%d deliveries are a load of %d", pairs, load)
		}
		if transacted {
			check(t, p.Hold())
			check(t, p.Commit(nil))
		} else {
			p.settle()
		}
		all.expect(t, toAll...)
		some.expect(t, toSome...)
	}
}
