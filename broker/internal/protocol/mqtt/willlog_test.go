package mqtt_test

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mqtt"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestWillsGoSilentlyWithTheirVirtualHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		if err := b.endpoint.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		b.endpoint = mqtt.New(endpoint.Options{Hub: b.hub, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		var peers []*peer
		for id, clean := range map[string]bool{"clean": true, "persistent": false} {
			p := b.pipe(id)
			p.send(&packet.Connect{Version: p.version, ClientID: id, CleanStart: clean, Will: &packet.Will{QoS: 1, Topic: "w"}})
			p.expect("connack 00")
			peers = append(peers, p)
		}
		b.remove(object.KindVirtualHost, "/")
		for _, p := range peers {
			p.Close() //nolint:errcheck // the broker may have closed it
		}
		synctest.Wait()
		if strings.Contains(log.String(), "cannot publish will") {
			t.Error(log.String())
		}
	})
}
