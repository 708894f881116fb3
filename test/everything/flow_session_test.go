package everything

import (
	"context"
)

func init() { flows["session"] = session }

// session publishes to a persistent session of MQTT whose client is away.
func session(f *flow) {
	id, topic := f.own("client"), f.own("topic")
	f.subscribeSession(id, topic, 1, f.login)
	f.enter(loading)
	f.publish(message{key: topic})
	f.keeps(f.waitInSessions(id))
	f.enter(recovering)
	defer f.resume(id, f.login)()
	f.awaitAll()
}

// subscribeSession makes a persistent session with a subscription, and leaves it.
func (f *flow) subscribeSession(id, filter string, qos uint8, credentials func() login) {
	f.await("subscribe to "+filter, func(ctx context.Context) error {
		return f.inSession(ctx, id, credentials(), func(c *clientMQTT) error { return c.subscribeTo(filter, qos) })
	})
}

// resume keeps a client in a session, which accepts its messages.
func (f *flow) resume(id string, credentials func() login) (stop func()) {
	return f.repeat(func(ctx context.Context) error {
		return f.inSession(ctx, id, credentials(), func(c *clientMQTT) error { return each(c, f.accept) })
	})
}

// waitInSessions checks that some sessions have enough messages for the confirmed ones that are not received.
func (f *flow) waitInSessions(ids ...string) func(context.Context) error {
	return func(ctx context.Context) error {
		waiting := 0
		for _, id := range ids {
			state, err := f.admin().Session(ctx, "/", id)
			if err != nil {
				return err
			}
			waiting += state.Ready + state.Unacked
		}
		return f.covers("the sessions", waiting)
	}
}
