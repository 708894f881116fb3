package session

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
)

// The subscriptions of a session are reviewed whenever permissions, topic policies or users have changed, whether
// its client is connected or not, and when the client comes back. Messages in its queue were permitted when they
// came: whether the user may still have them is checked for each message at delivery. So a change of permissions
// costs one check for each session, regardless of the number of stored messages.

// follow reviews the session for its owner, and notifies its connection.
func (c *Client) follow() {
	current, found := c.reviewForOwner()
	switch {
	case found.closing && current != nil:
		c.Recheck()
	case found.closing:
	case !found.changed || current == nil:
		c.sweepSoon()
	default:
		current.screenIfNeeded(c.Filters)
		if c.host.mayWithhold(current.access) {
			c.Recheck()
		}
		if found.denied != nil {
			if current.InCluster() { // messages that were routed before may still be on their way, for as long as a pause lasts
				current.consumer.Screen()
			}
			current.sink.Denied(found.denied)
		}
	}
}

// A finding is the result of reviewForOwner.
type finding struct {
	closing bool // the user is gone, and its connection to any node must gain nothing until it is closed
	changed bool
	denied  error
}

// reviewForOwner reviews the session for its owner, and returns its connection at that moment; nil for none.
func (c *Client) reviewForOwner() (current *Session, found finding) {
	c.enforcement.mu.Lock()
	defer c.enforcement.mu.Unlock()
	current, access := c.connection(), c.ownerAccess()
	if access == nil && (current != nil || c.Queue().RemoteHolder() != 0) {
		return current, finding{closing: true}
	}
	if current != nil {
		access = current.access // the connection's access includes the client's certificate
	}
	found.changed, found.denied = c.reviewLocked(access)
	return current, found
}

// connection returns the connection that is attached; nil for none.
func (c *Client) connection() *Session {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.current
}

// mayHave reports whether a client may receive a message that waits in the session's queue: it must be allowed to subscribe to
// the topic, or to a filter of the session that matches the topic. The expressions of a topic permission can allow a
// filter and not each of its topics. A rule for some QoS needs a matching subscription with that QoS.
func (c *Client) mayHave(access *auth.Access, name string) bool {
	if access.Subscribe(name) == nil {
		return true
	}
	return !access.Withholds(name) && slices.ContainsFunc(c.Filters(), func(f string) bool {
		kind, filter, err := topic.Parse(f)
		if err != nil || kind == topic.OfQueue || !topic.Match(filter, name) {
			return false
		}
		withQoS := c.asSubscribed(access, f)
		return withQoS.Delivers(f, name) || withQoS != access && withQoS.Subscribe(name) == nil
	})
}

// mayStillHave is mayHave for a message that has waited for the connection. A server that decides about rights is asked only about
// subscriptions, so the message needs one that the server has not refused.
func (s *Session) mayStillHave(name string) bool {
	matches := func(f string) bool {
		_, filter, err := topic.Parse(f)
		return err == nil && topic.Match(filter, name)
	}
	return s.state.mayHave(s.access, name) && (!s.access.IsDelegated() || slices.ContainsFunc(s.state.Filters(), matches))
}

// mayWithhold reports whether a user may lack permission for some message: then the waiting messages of its session
// are checked at delivery.
func (r *Registry) mayWithhold(access *auth.Access) bool {
	return access == nil || !access.SubscribesFreely() || access.Read(auth.OnExchange, r.o.Config().MQTT.Exchange) != nil
}

// Withhold returns the deliveries that the user of a session may have. The others are settled, and those of shared
// subscriptions go to other members. For a message of QoS 2 that the client may have seen, the exchange is completed
// without the message. A user who may not even connect gets nothing, and its session keeps all messages.
func (r *Registry) Withhold(q *client.Queue, c *client.Consumer, ds []queue.Delivery) (allowed []queue.Delivery) {
	held := c.Attachment().(*Session)
	if held.access.Revoked() {
		return nil
	}
	var shared []queue.Delivery
	var tags []client.Range
	reads := held.access.Read(auth.OnExchange, r.o.Config().MQTT.Exchange) == nil
	allowed = ds[:0]
	for _, d := range ds {
		switch {
		case !q.Rechecks(&d) && !c.IsScreened(), d.Received, reads && held.mayStillHave(d.Message.Topic()):
			allowed = append(allowed, d)
		case d.QoS == 2 && d.Returned:
			d.Received = true
			allowed = append(allowed, d)
		default:
			held.traceWithheld(d.Message)
			tags = append(tags, client.Range{From: d.Tag, To: d.Tag})
			if d.Has(queue.Shared) && q.Rechecks(&d) { // screened members on two nodes would pass a new message back and forth
				d.Message = d.Message.Clone() // it is valid only during the call
				shared = append(shared, d)
			}
		}
	}
	if len(tags) > 0 && !r.o.Host.Store().Stopping() {
		r.o.Stats.Withheld.Add(uint64(len(tags)))
		if len(shared) == 0 && c.InShard() { // before the connection can end and return them
			c.Settle(queue.AcceptFiltered, tags...)
			r.o.Running.Go(func() { held.sink.Withheld(len(tags)) }) // ends when the consumers are resumed
			return allowed
		}
		r.o.Running.Go(func() { // ends when other members have the messages of shared subscriptions
			if held.state.forward(held.state.shares(), shared) != nil || r.o.Host.Store().Stopping() {
				return // some may not have been forwarded
			}
			c.Settle(queue.AcceptFiltered, tags...)
			held.sink.Withheld(len(tags))
		})
	}
	return allowed
}
