package history

import "time"

const lasting, passing = true, false

// subscribe subscribes through node b.
func (s script) subscribe(lasting bool) *Subscription {
	s.tick()
	sub := s.Subscribe(Subscription{Connection: s.b, Subscriber: "s", Topic: "t", Lasting: lasting})
	sub.Return = s.tick()
	return sub
}

func (s script) unsubscribe(sub *Subscription) { sub.Cancelling, sub.Cancelled = s.tick(), s.tick() }

// post publishes to the topic through node a. A message of QoS 1 or 2 is acknowledged.
func (s script) post(sequence uint32, qos uint8) *Publish {
	s.tick()
	p := s.Publish(Publish{ID: MessageID{1, sequence}, Connection: s.a, Topic: "t", QoS: qos})
	if qos > 0 {
		p.Outcome, p.Answered = Accepted, s.tick()
	}
	return p
}

func (s script) arrive(c *Connection, dup bool, sequences ...uint32) {
	for _, sequence := range sequences {
		s.tick()
		s.Arrive(Arrival{ID: MessageID{1, sequence}, Connection: c, Subscriber: "s", Dup: dup})
	}
}

// gap lets the second of two messages arrive alone, and does something between them.
func gap(qos uint8, between func(script)) func(script) {
	return func(s script) {
		sub := s.subscribe(passing)
		s.post(1, qos)
		between(s)
		s.post(2, qos)
		s.arrive(s.b, first, 2)
		s.unsubscribe(sub)
	}
}

// silence lets no message arrive for a while.
func silence(qos uint8, d time.Duration) func(script) {
	return func(s script) {
		sub := s.subscribe(passing)
		s.post(1, qos)
		time.Sleep(d)
		s.unsubscribe(sub)
	}
}

// twice lets a message arrive again on another connection.
func twice(qos uint8, dup bool) func(script) {
	return func(s script) {
		s.subscribe(lasting)
		s.post(1, qos)
		s.arrive(s.b, first, 1)
		s.arrive(s.connect("a"), dup, 1)
	}
}

// overtaken lets the second of two messages in flight arrive first.
func overtaken(repeated, fullDisk bool) func(script) {
	return func(s script) {
		s.subscribe(lasting)
		if fullDisk {
			s.Shortage()
		}
		p := s.post(1, 1)
		s.post(2, 1)
		p.Repeated, p.Answered = repeated, s.tick()
		s.arrive(s.b, first, 2, 1)
	}
}

// subscribedInFlight subscribes while a message awaits its acknowledgement. The next message arrives before it.
func subscribedInFlight(repeated, nextInFlight bool) func(script) {
	return func(s script) {
		p := s.post(1, 2)
		s.subscribe(lasting)
		p.Repeated, p.Answered = repeated, s.tick()
		s.post(2, 2)
		if nextInFlight {
			p.Answered = s.tick()
		}
		s.arrive(s.b, first, 2, 1)
	}
}

var topicHistories = []example{
	{"a message from before SUBACK is not due", "", func(s script) {
		s.post(1, 1)
		s.subscribe(lasting)
	}},
	{"a session lacks an acknowledged message", Lost, func(s script) {
		s.subscribe(lasting)
		s.post(1, 2)
	}},
	{"a session gets a message that no client sent", NeverPublished, func(s script) { s.arrive(s.b, first, 1) }},
	{"QoS 1 is overtaken", Missed, gap(1, func(s script) { s.disturb(AllNodes) })},
	{"QoS 0 is overtaken", Missed, gap(0, func(script) {})},
	{"QoS 0 is dropped during a fault", "", gap(0, func(s script) { s.disturb("c") })},
	{"QoS 1 is on its way at UNSUBSCRIBE", "", silence(1, time.Second)},
	{"QoS 0 is on its way at UNSUBSCRIBE", "", silence(0, time.Second)},
	{"QoS 1 does not come in ample time", Missed, silence(1, maxPause)},
	{"QoS 0 does not come in ample time", Missed, silence(0, maxLag)},
	{"a message from before UNSUBACK arrives late", "", func(s script) {
		sub := s.subscribe(passing)
		s.post(1, 1)
		s.unsubscribe(sub)
		s.arrive(s.b, first, 1)
	}},
	{"a message from between two subscriptions arrives", Unwanted, func(s script) {
		s.unsubscribe(s.subscribe(passing))
		s.post(1, 1)
		s.subscribe(passing)
		s.arrive(s.b, first, 1)
	}},
	{"QoS 0 arrives twice", Duplicated, twice(0, first)},
	{"QoS 1 arrives again with DUP", "", twice(1, again)},
	{"QoS 1 arrives again without DUP", Unflagged, twice(1, first)},
	{"QoS 2 arrives twice", Duplicated, twice(2, again)},
	{"QoS 1 arrives twice on a connection", Duplicated, func(s script) {
		s.subscribe(lasting)
		s.post(1, 1)
		s.arrive(s.b, again, 1, 1)
	}},
	{"QoS 1 is sent and arrives twice", "", func(s script) {
		s.subscribe(lasting)
		s.post(1, 1).Repeated = true
		s.arrive(s.b, first, 1, 1)
	}},
	{"a session gets messages out of order", OutOfOrder, func(s script) {
		s.subscribe(lasting)
		s.post(1, 2)
		s.post(2, 2)
		s.arrive(s.b, first, 2, 1)
	}},
	{"a repetition is overtaken", OutOfOrder, overtaken(true, false)},
	{"a message is overtaken on a full disk", OutOfOrder, overtaken(false, true)},
	{"a repetition is overtaken on a full disk", "", overtaken(true, true)},
	{"a new subscription gets only the repetition of a message", "", subscribedInFlight(true, true)},
	{"a new subscription gets a message late", OutOfOrder, subscribedInFlight(false, true)},
	{"a new subscription gets a repetition after its acknowledgement", OutOfOrder, subscribedInFlight(true, false)},
	{"a group gets messages twice and out of order", "", func(s script) {
		s.subscribe(lasting).Shared = true
		s.post(1, 1)
		s.post(2, 1)
		s.arrive(s.b, first, 2, 1, 2)
	}},
	{"a delayed message is early", Early, func(s script) {
		s.subscribe(lasting)
		s.post(1, 2).Delay = time.Minute
		s.arrive(s.b, first, 1)
	}},
	{"a delayed message never arrives", Lost, func(s script) {
		s.subscribe(lasting)
		s.post(1, 2).Delay = time.Second
	}},
	{"a wrong clock moves delayed messages", "", func(s script) {
		s.subscribe(lasting)
		s.Skew()
		s.post(1, 2).Delay = time.Minute
		s.post(2, 2).Delay = time.Minute
		s.arrive(s.b, first, 1)
	}},
	{"a retained message is replaced and deleted", "", func(s script) {
		s.call(Retain, 1, Accepted)
		s.call(Retain, 2, Accepted)
		s.call(Read, 2, Accepted)
		s.call(Delete, 0, Accepted)
		s.call(Read, 0, NotFound)
	}},
	{"a replaced retained message returns", NotLinearizable, func(s script) {
		s.call(Retain, 1, Accepted)
		s.call(Retain, 2, Unknown)
		s.call(Read, 2, Accepted)
		s.call(Read, 1, Accepted)
	}},
}
