package history

import (
	"cmp"
	"fmt"
	"slices"
)

// A Subscription is the period in which an MQTT session wants the messages of a topic.
type Subscription struct {
	Connection *Connection
	Subscriber string // a session, or the filter that several share
	Topic      string
	// Lasting is set if the subscription outlives its connection and its session is drained. Otherwise messages are due only
	// while the connection lasts.
	Lasting bool
	Shared  bool // its messages may arrive twice, and in any order
	Call    Time

	Return                Time // of SUBACK
	Cancelling, Cancelled Time // before UNSUBSCRIBE, and of UNSUBACK
}

func (s *Subscription) String() string {
	return fmt.Sprintf("%s to %s subscribe %s to %s, cancelled %s to %s; %v",
		stamp(s.Call), stamp(s.Return), s.Subscriber, s.Topic, stamp(s.Cancelling), stamp(s.Cancelled), s.Connection)
}

// Subscribe records a subscription that a client is about to request.
func (h *History) Subscribe(s Subscription) *Subscription {
	s.Call = h.Now()
	return add(h, &h.subscriptions, &s)
}

// admits reports whether a message may have been routed while the subscription existed.
func (s *Subscription) admits(p *Publish, a *Arrival) bool {
	routedBy := a.At
	if p.Outcome == Accepted && p.Delay == 0 {
		routedBy = min(routedBy, p.Answered)
	}
	return s.Topic == p.Topic && s.Call < routedBy && p.Sent < cmp.Or(s.Cancelled, Never)
}

// An Arrival is a message that an MQTT client passes to its application, and acknowledges. A repetition of QoS 2 that the
// client knows by its packet identifier is none.
type Arrival struct {
	ID         MessageID
	Connection *Connection
	Subscriber string
	Dup        bool
	At         Time
}

func (a *Arrival) String() string {
	return fmt.Sprintf("%s arrival of %v at %s, dup=%t; %v", stamp(a.At), a.ID, a.Subscriber, a.Dup, a.Connection)
}

// Arrive records a message that a client has just received.
func (h *History) Arrive(a Arrival) {
	h.mu.Lock()
	defer h.mu.Unlock()
	a.At = h.Now()
	h.arrivals = append(h.arrivals, &a)
}

// Outstanding returns how many messages and wills have yet to arrive at a subscriber that is being drained.
func (h *History) Outstanding(subscriber string) (count int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, v := range h.subscriberChecker(subscriber, h.topicIndex()).check(true) {
		if v.Kind == Lost {
			count++
		}
	}
	return count
}

// A topicIndex has the messages and wills that were published to topics.
type topicIndex struct {
	published map[MessageID]*Publish
	byTopic   map[string][]*Publish
	willOf    map[MessageID]*Will
}

func (h *History) topicIndex() topicIndex {
	x := topicIndex{map[MessageID]*Publish{}, map[string][]*Publish{}, map[MessageID]*Will{}}
	for _, p := range h.publishes {
		if p.Topic != "" {
			x.published[p.ID] = p
			x.byTopic[p.Topic] = append(x.byTopic[p.Topic], p)
		}
	}
	for _, w := range h.wills {
		x.willOf[w.ID] = w
	}
	return x
}

func (h *History) checkTopics(drained bool) (found []Violation) {
	var subscribers []string
	for _, s := range h.subscriptions {
		subscribers = append(subscribers, s.Subscriber)
	}
	for _, a := range h.arrivals {
		subscribers = append(subscribers, a.Subscriber)
	}
	slices.Sort(subscribers)
	index := h.topicIndex()
	for _, name := range slices.Compact(subscribers) {
		found = append(found, h.subscriberChecker(name, index).check(drained)...)
	}
	return found
}

// A flow is the messages of one publisher and QoS, which keep their order.
type flow struct {
	publisher uint32
	qos       uint8
}

// A subscriberChecker checks the arrivals at one subscriber.
type subscriberChecker struct {
	*History
	topicIndex
	name     string
	own      []*Subscription
	received []*Arrival // in the order of At
	arrived  map[MessageID][]*Arrival
	newest   map[flow]*Arrival
	found    []Violation
}

func (h *History) subscriberChecker(name string, index topicIndex) *subscriberChecker {
	return &subscriberChecker{
		History: h, topicIndex: index, name: name, arrived: map[MessageID][]*Arrival{}, newest: map[flow]*Arrival{},
		own:      filter(h.subscriptions, func(s *Subscription) bool { return s.Subscriber == name }),
		received: filter(h.arrivals, func(a *Arrival) bool { return a.Subscriber == name }),
	}
}

func filter[T any](all []T, keep func(T) bool) (kept []T) {
	for _, record := range all {
		if keep(record) {
			kept = append(kept, record)
		}
	}
	return kept
}

func (c *subscriberChecker) check(drained bool) []Violation {
	for _, a := range c.received {
		c.arrived[a.ID] = append(c.arrived[a.ID], a)
		if w := c.willOf[a.ID]; w != nil {
			c.checkWill(w, a)
		} else {
			c.checkArrival(a)
		}
	}
	for _, s := range c.own {
		switch {
		case s.Return == 0:
		case !s.Lasting:
			c.checkGaps(s)
		case drained:
			c.checkLosses(s)
			c.checkLostWills(s)
		}
	}
	return c.found
}

// report adds a violation with the origin of a message, its arrivals so far, and further records.
func (c *subscriberChecker) report(kind Kind, id MessageID, further ...fmt.Stringer) {
	v := Violation{Kind: kind, Subject: fmt.Sprintf("message %v for %s", id, c.name)}
	if p := c.published[id]; p != nil {
		v.Evidence = append(v.Evidence, p.String())
	}
	for _, a := range c.arrived[id] {
		v.Evidence = append(v.Evidence, a.String())
	}
	for _, record := range further {
		v.Evidence = append(v.Evidence, record.String())
	}
	c.found = append(c.found, v)
}

func (c *subscriberChecker) checkArrival(a *Arrival) {
	p := c.published[a.ID]
	if p == nil {
		c.report(NeverPublished, a.ID)
		return
	}
	switch i := slices.IndexFunc(c.own, func(s *Subscription) bool { return s.admits(p, a) }); {
	case p.Displaced:
		c.report(AfterTakeover, a.ID)
	case i < 0:
		c.report(Unwanted, a.ID, c.around(p.Sent)...)
	case c.own[i].Shared:
	case len(c.arrived[a.ID]) > 1:
		c.checkRepetition(p, a)
	case p.Delay == 0:
		c.checkOrder(p, c.own[i], a)
	case a.At < p.Sent+p.Delay-maxClockError && a.At < c.skewedFrom:
		c.report(Early, a.ID)
	}
}

// around returns the last subscription before a time, and the first one after it.
func (c *subscriberChecker) around(t Time) (records []fmt.Stringer) {
	next := len(filter(c.own, func(s *Subscription) bool { return s.Call < t }))
	for _, s := range c.own[max(0, next-1):min(next+1, len(c.own))] {
		records = append(records, s)
	}
	return records
}

// checkRepetition allows a message of QoS 1 again if its publisher has repeated it, or with DUP on a later connection. [MQTT-4.4.0-1]
func (c *subscriberChecker) checkRepetition(p *Publish, a *Arrival) {
	all := c.arrived[a.ID]
	switch previous := all[len(all)-2]; {
	case p.QoS == 1 && p.Repeated:
	case p.QoS != 1 || previous.Connection == a.Connection:
		c.report(Duplicated, a.ID)
	case !a.Dup:
		c.report(Unflagged, a.ID)
	}
}

func (c *subscriberChecker) checkOrder(p *Publish, s *Subscription, a *Arrival) {
	f := flow{p.ID.Publisher, p.QoS}
	switch newest := c.newest[f]; {
	case newest == nil || newest.ID.Sequence <= a.ID.Sequence:
		c.newest[f] = a
	case !c.mayOvertake(c.published[newest.ID], p, s):
		c.report(OutOfOrder, a.ID, newest)
	}
}

// mayOvertake reports whether a subscription may have got only the repetition of a message, which was sent after a later message.
// The original misses the subscription if it is sent before SUBACK, or if a full disk refuses it.
func (c *subscriberChecker) mayOvertake(later, p *Publish, s *Subscription) bool {
	missed := p.Sent < cmp.Or(s.Return, Never) || overlaps(c.shortages, p.Sent-maxLag, later.Sent+maxLag)
	return missed && p.Repeated && later.Sent < cmp.Or(p.Answered, Never)
}

// absent returns the messages that were sent after the SUBACK of a subscription, and have not arrived.
func (c *subscriberChecker) absent(s *Subscription) []*Publish {
	return filter(c.byTopic[s.Topic], func(p *Publish) bool { return p.Sent > s.Return && len(c.arrived[p.ID]) == 0 })
}

// checkLosses checks that a drained session got each acknowledged message. A wrong clock may postpone a delayed one beyond the round.
func (c *subscriberChecker) checkLosses(s *Subscription) {
	for _, p := range c.absent(s) {
		if p.Outcome == Accepted && !p.Displaced && (p.Delay == 0 || p.Answered+p.Delay+maxPause < c.skewedFrom) {
			c.report(Lost, p.ID, s)
		}
	}
}

// checkGaps checks a subscription that ends with messages on their way. A message is missed if a later one has overtaken it,
// or if it had ample time.
func (c *subscriberChecker) checkGaps(s *Subscription) {
	end := cmp.Or(s.Cancelling, s.Connection.Ended)
	during := filter(c.received, func(a *Arrival) bool { return s.Call < a.At && a.At < end && c.published[a.ID] != nil })
	for _, p := range c.absent(s) {
		if p.Sent < end && (p.QoS == 0 && c.missedQoS0(p, during, end) || p.Outcome == Accepted && c.missed(p, s, during, end)) {
			c.report(Missed, p.ID, s)
		}
	}
}

// missed relies on the session's queue: a message that was sent after the acknowledgement of another is behind it.
func (c *subscriberChecker) missed(p *Publish, s *Subscription, during []*Arrival, end Time) bool {
	overtakes := func(a *Arrival) bool {
		later := c.published[a.ID]
		return later.QoS > 0 && (later.Sent > p.Answered || later.follows(p))
	}
	return slices.ContainsFunc(during, overtakes) || p.Answered+maxPause < end && c.survived(s.Connection, p.Sent, end)
}

// missedQoS0 demands a message only if no node was disturbed on its way.
func (c *subscriberChecker) missedQoS0(p *Publish, during []*Arrival, end Time) bool {
	due := p.Sent + maxLag
	if i := slices.IndexFunc(during, func(a *Arrival) bool { return c.published[a.ID].follows(p) }); i >= 0 {
		due = during[i].At
	}
	return due < end && c.calm(p.Sent, due) && c.survived(p.Connection, p.Sent, due)
}
