//go:build linux

package amqp091_test

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/internal/testkit/goroutines"
)

// TestParking: idle connections have no goroutine; they handle input, and end with their peer and with the broker.
func TestParking(t *testing.T) {
	const clients = 100
	b := start(t, defaults())
	parked := goroutines.AtMost(t, clients/4)
	var all []*peer
	for range clients {
		all = append(all, b.open())
	}
	parked()
	for _, p := range all {
		p.send(1, &frame.BasicQos{PrefetchCount: 1})
		expect[*frame.BasicQosOk](p)
	}
	parked()
	for _, p := range all[:clients/2] {
		p.send(0, &frame.ConnectionClose{})
		expect[*frame.ConnectionCloseOk](p)
		p.gone()
		p.conn.Close() //nolint:errcheck // it has ended
	}
	parked() // and Shutdown ends the rest
}
