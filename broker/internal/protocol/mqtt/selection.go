package mqtt

import (
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// selection determines how deliveries are marked: with the identifiers of the subscriptions that they match, and with the
// RETAIN flag as it was published. It has the subscriptions with such options; the hub merges all of a session into one
// delivery, which cannot distinguish them. With a dialect it has all subscriptions, and also determines the views of deliveries.
type selection struct {
	dialect       dialect.Subscribing       // nil unless a subscription has had a view
	subscriptions []selective               // in the order of their filters as they are written
	known         map[selectionKey]selected // nil before the first delivery
	spellings     map[viewed]string         // see spellingOf

	account               *budget.Account // of the connection; it counts known and spellings
	knownBytes, knownRoom int64           // what known holds, and what the account counts for it
}

// selective is a subscription with options that mark its deliveries.
type selective struct {
	whole  string // the filter as the client wrote it
	filter string // without the part that shares it
	shared bool
	router.Options
}

type selectionKey struct {
	topic  string
	shared bool
	own    bool // the connection itself published it
}

// selected is the combined options of the subscriptions that match a topic.
type selected struct {
	ids         packet.Properties
	asPublished bool
	views       views
}

// maxKnown bounds the topics whose options are remembered.
const maxKnown = 1024

// follow updates the selection with subscriptions that are new or changed. The dialect may be nil.
func (o *outgoing) follow(subs []hub.Subscription, d dialect.Subscribing) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, sub := range subs {
		kind, filter, _ := topic.Parse(sub.Filter)
		if kind == topic.OfQueue || d == nil && sub.SubscriptionID == 0 && !sub.RetainAsPublished {
			o.unfollow(sub.Filter)
			continue
		}
		if o.selection == nil {
			o.selection = &selection{account: o.conn.Account()}
		}
		o.selection.dialect = d
		o.selection.put(selective{whole: sub.Filter, filter: filter, shared: kind == topic.Shared, Options: sub.Options})
	}
}

// leave takes subscriptions out of the selection.
func (o *outgoing) leave(filters []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, f := range filters {
		o.unfollow(f)
	}
}

// unfollow takes one out; outgoing is locked.
func (o *outgoing) unfollow(filter string) {
	s := o.selection
	if s == nil {
		return
	}
	at, ok := s.search(filter)
	if !ok {
		return
	}
	s.forgetKnown()
	for key := range s.spellings {
		if key.topic == filter {
			s.forgetSpelling(key)
		}
	}
	if s.subscriptions = slices.Delete(s.subscriptions, at, at+1); len(s.subscriptions) == 0 {
		o.selection = nil
	}
}

func (s *selection) search(whole string) (at int, ok bool) {
	return slices.BinarySearchFunc(s.subscriptions, whole, func(sub selective, whole string) int { return strings.Compare(sub.whole, whole) })
}

func (s *selection) put(sub selective) {
	s.forgetKnown()
	if at, ok := s.search(sub.whole); ok {
		s.subscriptions[at] = sub
	} else {
		s.subscriptions = slices.Insert(s.subscriptions, at, sub)
	}
}

func (o *outgoing) keyOf(m *message.Message, shared bool) selectionKey {
	return selectionKey{topic: m.Topic(), shared: shared, own: m.Origin == o.conn.Origin}
}

func (s *selection) find(k selectionKey) selected {
	if found, ok := s.known[k]; ok {
		return found
	}
	var found selected
	for _, sub := range s.subscriptions {
		if sub.shared != k.shared || k.own && sub.NoLocal || !topic.Match(sub.filter, k.topic) {
			continue
		}
		found.views |= viewsOf(hub.Subscription{Options: sub.Options})
		found.asPublished = found.asPublished || sub.RetainAsPublished // [MQTT5-3.3.1-13]
		if sub.SubscriptionID != 0 {
			found.ids = found.ids.AppendNumber(packet.SubscriptionID, sub.SubscriptionID)
		}
	}
	s.remember(k, found)
	return found
}

// remember keeps the options of a topic, if the connection has memory for them.
func (s *selection) remember(k selectionKey, found selected) {
	const entryBytes, stepBytes = 128, 512
	if len(s.known) >= maxKnown {
		clear(s.known)
		s.knownBytes = 0
	}
	needed := s.knownBytes + int64(entryBytes+len(k.topic)+len(found.ids))
	if needed > s.knownRoom {
		more := max(needed-s.knownRoom, s.knownRoom/2, stepBytes) // few topics write the counters that all clients share
		if !s.account.TryTake(more) {
			return
		}
		s.knownRoom += more
	}
	if s.known == nil {
		s.known = make(map[selectionKey]selected)
	}
	k.topic = strings.Clone(k.topic)
	s.known[k], s.knownBytes = found, needed
}

func (s *selection) forgetKnown() {
	s.account.Add(-s.knownRoom)
	s.known, s.knownBytes, s.knownRoom = nil, 0, 0
}
