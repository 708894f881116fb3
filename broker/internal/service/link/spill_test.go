package link

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp091"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mqtt"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestSpilledEntriesComeBackAsTheyWere(t *testing.T) {
	m := &message.Message{Encoding: message.AMQP091, Exchange: "e", Key: "k", Owned: true, Expiry: 7, Properties: []byte{0, 0}, Payload: []byte("p")}
	entries := []entry{
		{original: m, tag: 1 << 40, redelivered: true},
		{original: new(message.Message), tag: 2, state: unreadable},
		{original: m, tag: 3, state: diverted, reason: errLooped},
	}
	var data []byte
	for _, e := range entries {
		data = e.append(data)
	}
	in := codec.NewReader(data, errDamagedSpill)
	for _, e := range entries {
		d, state, reason := readEntry(&in)
		want := end.Delivery{Message: new(*e.original), Tag: e.tag, Redelivered: e.redelivered}
		want.Message.Owned = true
		if in.Err() != nil || !reflect.DeepEqual(d, want) || state != e.state || fmt.Sprint(reason) != fmt.Sprint(e.reason) {
			t.Errorf("%+v comes back as %+v in state %d, with %v and %v", e, d, state, reason, in.Err())
		}
	}
}

// TestStalledLinksSpillWhatTheyCannotGiveBack has sources that lose a message which goes back to them: by a delivery limit, with a clean
// session, or with their queue.
func TestStalledLinksSpillWhatTheyCannotGiveBack(t *testing.T) {
	const (
		stalled, bytes = 8, 1 << 20
		login          = `"username": "ann", "password": "secret"`
		limited        = `{"durable": true, "arguments": {"x-queue-type": "quorum", "x-delivery-limit": 0}}`
		bridge         = `"topics": [{"filter": "TOPIC"}], "source": {"urls": ["mqtt://127.0.0.1"], ` + login
	)
	for name, from := range map[string]struct {
		protocol    *endpoint.Protocol // nil for this broker
		qos         uint8
		messages    int
		queue, link string
	}{
		"AMQP 0-9-1":    {&amqp091.Protocol, 1, 3, limited, `"source": {"urls": ["amqp://127.0.0.1"], "queue": "NAME", ` + login + `}`},
		"AMQP 1.0":      {&amqp10.Protocol, 1, 3, limited, `"source": {"urls": ["amqp://127.0.0.1"], "protocol": "amqp10", "address": "/queues/NAME", ` + login + `}`},
		"MQTT":          {&mqtt.Protocol, 1, 3, "", bridge + `}`},
		"clean session": {&mqtt.Protocol, 0, 1, "", bridge + `, "mqtt": {"cleanSession": true}}`},
		"auto-delete":   {nil, 1, 3, `{"durable": true, "autoDelete": true}`, `"source": {"queue": "NAME", "predeclared": true}`},
	} {
		t.Run(name, func(t *testing.T) {
			c := config.Default()
			c.Limits.MemoryBudgetBytes, c.Limits.MessageBytes = siteBudget, 2*bytes
			withSiteOf(t, c, func(s *site) {
				s.web.isUp.Store(true)
				source := s
				if from.protocol != nil {
					source = openSite(s.T, config.Default())
					defer func() { s.check(source.hub.Close(context.Background())) }()
					peer := from.protocol.New(endpoint.Options{Hub: source.hub, Logger: slog.New(slog.DiscardHandler)})
					defer func() { s.check(peer.Shutdown(context.Background())) }()
					s.peer.Store(&peer)
				}
				link := func(name, topic string) {
					if from.queue != "" {
						hubtest.Put(source, source.hub, object.KindQueue, "/", name, from.queue)
						hubtest.Put(source, source.hub, object.KindBinding, "/", "", `{"source": "amq.topic", "destination": "`+name+`", "destinationType": "queue", "routingKey": "`+topic+`"}`)
					}
					spec := `{"user": "ann", ` + from.link + `, "target": {"urls": ["http://127.0.0.1/NAME"]}}`
					hubtest.Put(s, s.hub, object.KindLink, "/", name, strings.NewReplacer("NAME", name, "TOPIC", topic).Replace(spec))
				}
				held := func() int64 { return s.hub.Budget().Kinds()[budget.Links].Bytes }
				link("healthy", "h")
				for n := range stalled {
					link(fmt.Sprint("stalled-", n), "t")
				}
				time.Sleep(time.Second) // of the bubble's clock, as all below
				idle := held()
				for m := range from.messages {
					source.publish("t", from.qos, bytes+m)
				}
				for n := 1; n <= 3; n++ {
					time.Sleep(20 * time.Second)
					source.publish("h", from.qos, bytes)
					time.Sleep(5 * time.Second)
					if s.requests("/healthy") != n || held() > siteBudget/2 {
						s.Fatalf("the healthy link has passed on %d of %d messages, and links hold %d bytes", s.requests("/healthy"), n, held())
					}
				}
				s.hasRecovered.Store(true)
				time.Sleep(5 * time.Minute)
				for n := range stalled {
					for m := range from.messages {
						if _, ok := s.taken.Load(request{fmt.Sprint("/stalled-", n), int64(len(payloadOf(bytes + m)))}); !ok {
							s.Errorf("link %d has lost message %d", n, m)
						}
					}
				}
				if spilled := s.hub.Storage().ScratchBytes(); held() != idle || spilled != 0 {
					s.Errorf("idle links hold %d bytes instead of %d, and %d bytes of the disk", held(), idle, spilled)
				}
			})
		})
	}
}
