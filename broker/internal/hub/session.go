package hub

import (
	"context"
	"crypto/rand"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/session"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// OpenProducer returns a user's producer of a name, and makes it if there is none. Expiry is for how many seconds it
// is kept after a restart if it is not opened; session.Never is for ever. The caller ends it, or leaves it. A
// producer of another user with that name ends. For yield see client.ClaimOptions.
func (v *VirtualHost) OpenProducer(ctx context.Context, owner auth.Identity, name string, expiry uint32, yield func(lost bool)) (*Producer, error) {
	return v.producers.Open(ctx, owner, name, expiry, yield)
}

// mayPublish reports whether a client, nil for a deleted user, may publish a message.
func (v *VirtualHost) mayPublish(access *auth.Access, m *message.Message) bool {
	switch {
	case access == nil:
		return false
	case publish.IsBridgeState(m.Topic(), access):
		return true
	case access.Write(auth.OnExchange, m.Exchange) != nil:
		return false
	}
	spec, ok := v.router.Exchange(m.Exchange)
	return !ok || spec.RoutesAs() != object.ExchangeTopic || access.InMode(auth.ModeOf(m.QoS, m.Retain)).PublishTo(m.Exchange, m.Topic()) == nil
}

// ReportsDisconnects reports whether the ends of connections are published as events, so that a crash must not hide them.
func (v *VirtualHost) ReportsDisconnects() bool {
	return v.publishesEvent(object.EventDisconnected) || v.awaitsDialect()
}

// KeepWill keeps the will of a client until Release. With a nil will it only keeps the fact that the client is connected.
func (v *VirtualHost) KeepWill(access *auth.Access, w *record.Will) (*KeptWill, error) {
	// The result in the log must be known, so no context ends this.
	s, err := v.state.BeginSession(context.Background(), nil, client.SessionOptions{ClientID: state.KeptWillID + rand.Text() + "\x00" + access.ClientID(), Owner: access.Owner(), Durable: true})
	if err != nil {
		return nil, err
	}
	k := &KeptWill{s}
	_, _, err = s.ReplaceWill(w)
	if err == nil && v.state.Deleted() { // before its end dropped the shard's sessions, or after
		err = v.state.ErrDeleted()
	}
	if err != nil {
		k.Release() //nolint:errcheck // the first error is returned, and the next start ends the session
		return nil, err
	}
	return k, nil
}

// OpenSession attaches a connection to the MQTT session of its client id, see session.Registry.Open.
func (v *VirtualHost) OpenSession(ctx context.Context, o session.OpenOptions) (s *session.Session, present bool, err error) {
	return v.sessions.Open(ctx, o)
}

// MaySubscribe returns why a client may not have a subscription of MQTT; nil when it may, perhaps for only a part of
// the matching topics.
func (v *VirtualHost) MaySubscribe(access *auth.Access, filter string) error {
	return v.sessions.MaySubscribe(access, filter)
}

// A standalone node has neither connections nor clean sessions in its log. But a will and the event of a disconnection must follow a crash
// too, or a client that is gone stays online for ever. So the log has a session of its own for such a connection, to which no client
// connects. It is released when the connection has ended. The next start reports those that were not released, and publishes their wills.

// KeptWill is the will of a connection whose session is not in the log.
type KeptWill struct{ session client.Session }

// Publish publishes the will from the log, as soon as the disk has room. Release follows.
func (k *KeptWill) Publish() error { return k.session.PublishWill() }

// Renew records the terms of a renewed login, by which the will is judged after a crash.
func (k *KeptWill) Renew(ctx context.Context, access *auth.Access) error {
	return k.session.SetOwner(ctx, access.Owner())
}

// Release drops the will: it was published, or the client has discarded it.
func (k *KeptWill) Release() error { return k.session.WriteEnd(context.Background()) }
