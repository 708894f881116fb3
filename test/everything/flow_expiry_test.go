package everything

import (
	"context"
	"time"
)

func init() { flows["expiry"] = expiry }

// expiry publishes to a persistent session of MQTT after the token of its client has expired.
func expiry(f *flow) {
	id, topic := f.own("client"), f.own("topic")
	credentials := func() login { return newToken(3 * time.Second) }
	f.subscribeSession(id, topic, 1, credentials)
	f.enter(loading)
	f.await("stay until the broker ends the connection", func(ctx context.Context) error {
		return f.inSession(ctx, id, credentials(), func(c *clientMQTT) error {
			c.receive() //nolint:errcheck // nothing comes but the end
			return ctx.Err()
		})
	})
	f.publish(message{key: topic})
	f.keeps(f.waitInSessions(id))
	f.enter(recovering)
	defer f.resume(id, credentials)()
	f.awaitAll()
}
