package soak

import (
	"context"
	"net"

	"github.com/turnstone-mq/turnstone/test/kit/churn"
)

// churner is a client of package churn as a workload.
type churner struct {
	history
	client *churn.Client
}

func (c *churner) live(l *life, stop <-chan struct{}) {
	c.life = l.number
	c.left(l, c.client.Run(context.Background(), churn.Broker{ // its calls end with the process
		DialMQTT: func() (net.Conn, error) { return l.socket("mqtt") },
		DialAMQP: func() (net.Conn, error) { return l.socket("amqp") },
		User:     "guest", Password: "guest", Admin: l.admin, Standalone: true,
		Track: func(name string) func() {
			c.all("%s", name)
			return l.track(name + " of client " + c.name)
		},
	}, stop))
}

func (c *churner) count(a *account) {
	a.retained.add(c.client.Retained(), c.client.Retained())
	if n := c.client.MaxQueued(); n > 0 {
		a.queues[c.name] = tally{0, n}
	}
}
