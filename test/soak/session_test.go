package soak

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/eclipse/paho.golang/packets"
)

// session is a persistent session of MQTT, whose client comes and goes and changes its subscriptions, and a publisher to its topics.
// One goroutine is both clients, so it knows the session's contents. All that it holds is on its way to its client while
// that is connected: no in-flight limit is reached.
type session struct {
	history
	rng  *rand.Rand
	next int

	there  bool // the broker has the session, unless it has expired
	unsure bool // the broker's state after a CONNECT without an answer is not known
	expiry uint32
	away   *span // when the session expires; nil while its client is connected

	filters map[string]byte // QoS by filter
	change  map[string]bool // subscriptions that were being changed when the process ended

	now     []letter // the session's messages, in order
	certain []letter
	since   []func([]letter) []letter
	behind  []letter // messages that came since the last start, behind the uncertain ones

	ids   map[uint16]int // of deliveries that this connection got, and that it has not settled
	held  map[uint16]int // messages of QoS 2 that the client has and of which the exchange is not over
	taken map[int]bool   // messages of QoS 2 that the client has

	known    bool             // the broker has the session of the publisher
	pending  *packets.Publish // of QoS 2, whose exchange is not over
	letter   letter           // the same
	released bool             // PUBREC came for it

	writer, reader *mqtt
}

// letter is a message in a session.
type letter struct {
	number int
	qos    byte
	life   *span // nil for one that does not expire
	maybe  bool  // whether it came is not known
}

func newSession(s *soak, n int) *session {
	return &session{
		history: history{name: fmt.Sprint("session-", n), soak: s}, rng: s.random(), next: 1,
		filters: make(map[string]byte), change: make(map[string]bool), held: make(map[uint16]int), taken: make(map[int]bool),
	}
}

func (s *session) live(l *life, stop <-chan struct{}) {
	s.life = l.number
	err := s.work(l, stop)
	if s.reader != nil {
		s.leaves()
		s.reader.end()
	}
	if s.writer != nil {
		s.writer.end()
	}
	s.reader, s.writer = nil, nil
	s.left(l, err)
}

func (s *session) work(l *life, stop <-chan struct{}) (err error) {
	if s.away != nil {
		s.away.to = time.Now().Add(time.Duration(s.expiry)*time.Second + late) // its time begins anew with the process
	}
	if err := s.resume(l); err != nil {
		return err
	}
	for {
		if err := s.connect(l); err != nil {
			return err
		}
		for range s.rng.IntN(30) {
			if isClosed(stop) {
				return s.rest()
			}
			if err := s.step(); err != nil {
				return err
			}
		}
		if s.rng.IntN(3) > 0 {
			if err := s.stay(); err != nil {
				return err
			}
		}
	}
}

// resume connects the publisher and completes its unfinished publishes.
func (s *session) resume(l *life) (err error) {
	var present bool
	s.writer, present, err = l.mqtt(s.rng, &packets.Connect{ClientID: s.name + "-writer", Properties: &packets.Properties{SessionExpiryInterval: some[uint32](1 << 20)}})
	if err != nil {
		return err
	}
	if s.known && !present {
		return s.fault(-1, "the session of the publisher is gone")
	}
	s.known = true
	if s.pending == nil {
		return nil
	}
	if err := s.finish(); err != nil {
		return err
	}
	if s.letter.qos > 0 { // the last change is that it came; it did so for certain, whatever is true of those before
		s.since = s.since[:len(s.since)-1]
		s.behind = append(s.behind, s.letter)
	}
	return nil
}

// step does one thing while the client is connected.
func (s *session) step() error {
	switch n := s.rng.IntN(20); {
	case n < 10:
		if err := s.publish(); err != nil {
			return err
		}
		return s.collect(nil)
	case n < 12:
		return s.subscribe()
	case n < 18:
		return s.acknowledge()
	}
	time.Sleep(time.Duration(s.rng.IntN(20)) * time.Millisecond)
	return nil
}

// stay lets the client be away while messages come.
func (s *session) stay() error {
	s.all("disconnect")
	s.leaves()
	s.reader.end()
	s.reader = nil
	for range s.rng.IntN(20) {
		if err := s.publish(); err != nil {
			return err
		}
	}
	if s.expiry < 10 && s.rng.IntN(2) == 0 {
		time.Sleep(time.Duration(s.expiry)*time.Second + time.Duration(s.rng.IntN(2))*(late+clocks))
	}
	return nil
}

// late is how long the broker may take to end a session that has expired.
const late = 3 * time.Second

// leaves notes that the client disconnects.
func (s *session) leaves() {
	expiry := time.Duration(s.expiry) * time.Second
	s.away = &span{from: time.Now().Add(expiry), to: time.Now().Add(expiry + late)}
}

func (s *session) fault(number int, format string, args ...any) error {
	s.soak.faults.about(&s.history, number, format, args...)
	return errWrong
}

// do changes the session's contents, by an operation that is certain only when a later one is.
func (s *session) do(change func([]letter) []letter) {
	s.now = change(slices.Clone(s.now))
	s.since = append(s.since, change)
}

func (s *session) settled() { s.certain, s.since = s.now, nil }

// connect connects the client and compares its session's contents.
func (s *session) connect(l *life) (err error) {
	clean := s.unsure || s.rng.IntN(40) == 0
	expiry := uint32(1 << 20)
	if s.soak.has("expiry") && s.rng.IntN(8) == 0 {
		expiry = uint32(1 + s.rng.IntN(3))
	}
	s.all("connect, clean: %v, expiry %d s", clean, expiry)
	old := s.reader
	s.unsure = clean || !s.there || expiry != s.expiry
	asked := time.Now()
	reader, present, err := l.mqtt(s.rng, &packets.Connect{ClientID: s.name, CleanStart: clean, Properties: &packets.Properties{SessionExpiryInterval: some(expiry), ReceiveMaximum: some[uint16](1 << 15)}})
	if err != nil {
		if s.away != nil && time.Now().After(s.away.from) {
			s.unsure = true // the session may have expired, and this CONNECT may have begun another
		}
		return err
	}
	if old != nil {
		old.end()
	}
	away := s.away
	s.reader, s.expiry, s.away, s.unsure, s.ids = reader, expiry, nil, false, make(map[uint16]int)
	switch {
	case present && (clean || !s.there):
		return s.fault(-1, "a session is continued that is not there")
	case present && away != nil && asked.After(away.to):
		return s.fault(-1, "a session is continued that expired %v ago", asked.Sub(away.to)+late)
	case !present && !clean && s.there && (away == nil || time.Now().Before(away.from)):
		return s.fault(-1, "the session is gone")
	}
	s.there = true
	if present {
		return s.recognise()
	}
	s.now, s.behind = nil, nil
	s.settled()
	clear(s.filters)
	clear(s.change)
	clear(s.held)
	return s.begins()
}

// begins subscribes a new session.
func (s *session) begins() error {
	s.begin("subscribe a new session")
	end := s.name + "/end"
	s.filters[end], s.change[end] = 1, true
	if err := s.reader.subscribe(packets.SubOptions{Topic: end, QoS: 1}); err != nil {
		return err
	}
	delete(s.change, end)
	return s.subscribe()
}

// recognise compares the messages of a resumed session: all of them come before a message that is published now.
func (s *session) recognise() error {
	for f := range s.change { // whether the change was made is not known: it is made again
		if qos, ok := s.filters[f]; ok {
			if err := s.reader.subscribe(packets.SubOptions{Topic: f, QoS: qos, RetainHandling: packets.RetainDoNotSend}); err != nil {
				return err
			}
		} else if err := s.reader.unsubscribe(f); err != nil {
			return err
		}
	}
	clear(s.change)
	end := letter{number: s.next, qos: 1, maybe: true}
	s.next++
	s.note(end.number, end.number, "publish %d behind all", end.number)
	s.behind = append(s.behind, end)
	if err := s.writer.publish(&packets.Publish{Topic: s.name + "/end", QoS: 1, Payload: body(end.number, 8)}); err != nil {
		return err
	}
	s.behind[len(s.behind)-1].maybe = false
	var found []letter
	if err := s.collect(func(l letter) bool {
		found = append(found, l)
		return l.number == end.number
	}); err != nil {
		return err
	}
	now := time.Now()
	var text strings.Builder
	at := s.certain
	for i := 0; ; i++ {
		want := append(slices.Clone(at), s.behind...)
		if fits(want, found, now) {
			s.now = slices.DeleteFunc(want, func(l letter) bool { return !there(found, l.number) })
			s.behind = nil
			s.settled()
			return nil
		}
		fmt.Fprintf(&text, "\n    %s", letters(want))
		if i == len(s.since) {
			break
		}
		at = s.since[i](slices.Clone(at))
	}
	return s.fault(strange(append(slices.Clone(at), s.behind...), found), "the session holds\n    %s\nand must hold one of%s", letters(found), text.String())
}

// fits compares letters in their order; those that may be missing may be.
func fits(want, found []letter, now time.Time) bool {
	for _, w := range want {
		if len(found) > 0 && found[0].number == w.number {
			found = found[1:]
		} else if !w.maybe && (w.life == nil || now.Before(w.life.from.Add(-clocks))) {
			return false
		}
	}
	return len(found) == 0
}

func there(all []letter, n int) bool {
	return slices.ContainsFunc(all, func(l letter) bool { return l.number == n })
}

// strange returns a message by which the found messages differ.
func strange(want, found []letter) int {
	for _, w := range want {
		if !w.maybe && !there(found, w.number) {
			return w.number
		}
	}
	for _, f := range found {
		if !there(want, f.number) {
			return f.number
		}
	}
	return -1
}

func letters(all []letter) string {
	var items []item
	for _, l := range all {
		items = append(items, item{number: l.number})
	}
	return list(items)
}

// publish publishes a message to one of the session's topics.
func (s *session) publish() error {
	topic := fmt.Sprintf("%s/%d", s.name, s.rng.IntN(5))
	l := letter{number: s.next, qos: byte(s.rng.IntN(3))}
	s.next++
	size := 8 + s.rng.IntN(500)
	if s.rng.IntN(30) == 0 {
		size = 10_000 + s.rng.IntN(60_000)
	}
	p := &packets.Publish{Topic: topic, QoS: l.qos, Payload: body(l.number, size), Properties: &packets.Properties{}}
	if s.soak.has("expiry") && s.rng.IntN(10) == 0 {
		seconds := 1 + s.rng.IntN(3)
		p.Properties.MessageExpiry = some(uint32(seconds))
		l.life = &span{from: time.Now().Add(time.Duration(seconds) * time.Second)}
	}
	s.note(l.number, l.number, "publish %d to %s, QoS %d, %d bytes, expires: %v", l.number, topic, l.qos, size, l.life != nil)
	l.qos = min(l.qos, s.wants(topic))
	s.pending, s.letter, s.released = nil, l, false
	if l.qos > 0 {
		l.maybe = true
		s.do(func(all []letter) []letter { return append(all, l) })
	}
	if p.QoS == 2 {
		s.pending = p
		if err := s.finish(); err != nil {
			return err
		}
	} else if err := s.writer.publish(p); err != nil {
		return err
	}
	if l.qos > 0 {
		s.note(l.number, l.number, "%d is acknowledged", l.number)
		s.now[len(s.now)-1].maybe = false
		s.settled()
	}
	return nil
}

// finish brings the exchange of a message of QoS 2 to its end, which may have begun in an earlier life.
func (s *session) finish() error {
	p := s.pending
	if !s.released {
		if p.Duplicate = p.PacketID != 0; p.Duplicate {
			s.note(s.letter.number, s.letter.number, "publish %d again", s.letter.number)
		} else {
			p.PacketID = s.writer.next()
		}
		if err := s.writer.send(p); err != nil {
			return err
		}
		a, err := s.writer.await(packets.PUBREC, p.PacketID)
		if err != nil {
			return err
		}
		if err := refusal(a.Content.(*packets.Pubrec).ReasonCode); err != nil {
			return err
		}
		s.released = true
	}
	if err := s.writer.send(&packets.Pubrel{PacketID: p.PacketID, Properties: &packets.Properties{}}); err != nil {
		return err
	}
	if _, err := s.writer.await(packets.PUBCOMP, p.PacketID); err != nil {
		return err
	}
	s.pending = nil
	return nil
}

// wants is the QoS with which the session wants a topic; overlapping subscriptions give the highest.
func (s *session) wants(topic string) (qos byte) {
	for f, q := range s.filters {
		if f == topic || f == s.name+"/+" || f == s.name+"/#" {
			qos = max(qos, q)
		}
	}
	return qos
}

// subscribe makes, changes or ends a subscription.
func (s *session) subscribe() error {
	f := s.name + "/" + []string{"0", "1", "2", "3", "4", "+", "#"}[s.rng.IntN(7)]
	s.change[f] = true
	if _, ok := s.filters[f]; ok && s.rng.IntN(2) == 0 {
		s.all("unsubscribe from %s", f)
		delete(s.filters, f)
		if err := s.reader.unsubscribe(f); err != nil {
			return err
		}
	} else {
		qos := byte(s.rng.IntN(3))
		s.all("subscribe to %s with QoS %d", f, qos)
		s.filters[f] = qos
		if err := s.reader.subscribe(packets.SubOptions{Topic: f, QoS: qos, RetainHandling: packets.RetainDoNotSend}); err != nil {
			return err
		}
	}
	delete(s.change, f)
	return nil
}

// collect receives messages until last returns true, or until all that the session holds has come.
func (s *session) collect(last func(letter) bool) error {
	for until := time.Now().Add(startTimeout); last != nil || s.expects(); {
		if time.Now().After(until) {
			return s.fault(-1, "the client waits for messages; it has %d of %s", len(s.ids), letters(s.now))
		}
		c, err := s.reader.nextPacket(time.Second)
		if errors.Is(err, errLate) {
			continue
		}
		if err != nil {
			return err
		}
		switch p := c.Content.(type) {
		case *packets.Pubrel: // of an earlier connection
			if err := s.complete(p.PacketID); err != nil {
				return err
			}
		case *packets.Publish:
			l, err := s.take(p)
			if err != nil || last != nil && l.qos > 0 && last(l) {
				return err
			}
		default:
			return s.fault(-1, "%v comes", c)
		}
	}
	return nil
}

// expects reports whether a message is missing that must come.
func (s *session) expects() bool {
	return slices.ContainsFunc(s.now, func(l letter) bool {
		_, came := s.idOf(l.number)
		return !came && (l.life == nil || time.Now().Before(l.life.from.Add(-clocks)))
	})
}

// take judges a delivery.
func (s *session) take(p *packets.Publish) (l letter, err error) {
	if len(p.Payload) < 8 {
		return l, s.fault(-1, "a message with %d bytes comes", len(p.Payload))
	}
	n := numberOf(p.Payload)
	l = letter{number: n, qos: p.QoS}
	if string(p.Payload) != string(body(n, len(p.Payload))) || !strings.HasPrefix(p.Topic, s.name+"/") {
		return l, s.fault(n, "%d comes with another body, or topic: %s", n, p.Topic)
	}
	if p.QoS == 0 {
		return l, nil
	}
	s.note(n, n, "%d comes with QoS %d, identifier %d, again: %v", n, p.QoS, p.PacketID, p.Duplicate)
	if other, ok := s.ids[p.PacketID]; ok {
		return l, s.fault(n, "%d comes with the identifier of %d", n, other)
	}
	s.ids[p.PacketID] = n
	if p.QoS == 2 {
		other, ok := s.held[p.PacketID]
		if ok && other != n {
			return l, s.fault(n, "%d comes with the identifier of %d, of which the exchange is not over", n, other)
		}
		if !ok && s.taken[n] {
			return l, s.fault(n, "%d comes again, of QoS 2", n)
		}
	}
	return l, nil
}

// acknowledge settles the first messages that came. The broker has taken note of that before anything else is done: the
// publisher uses another connection.
func (s *session) acknowledge() error {
	for range s.rng.IntN(10) {
		if len(s.now) == 0 {
			break
		}
		l := s.now[0]
		id, ok := s.idOf(l.number)
		if !ok {
			break // it expired before it came
		}
		gone := func(all []letter) []letter {
			return slices.DeleteFunc(all, func(o letter) bool { return o.number == l.number })
		}
		s.note(l.number, l.number, "acknowledge %d", l.number)
		if l.qos == 1 {
			s.do(gone)
			delete(s.ids, id)
			if err := s.reader.send(&packets.Puback{PacketID: id, Properties: &packets.Properties{}}); err != nil {
				return err
			}
			continue
		}
		s.held[id], s.taken[l.number] = l.number, true
		s.do(gone)
		if err := s.reader.send(&packets.Pubrec{PacketID: id, Properties: &packets.Properties{}}); err != nil {
			return err
		}
		if _, err := s.reader.await(packets.PUBREL, id); err != nil {
			return err
		}
		s.settled()
		delete(s.ids, id)
		if err := s.complete(id); err != nil {
			return err
		}
	}
	return s.reader.ping()
}

// complete ends the exchange of a message of QoS 2 that the client has.
func (s *session) complete(id uint16) error {
	delete(s.held, id)
	return s.reader.send(&packets.Pubcomp{PacketID: id, Properties: &packets.Properties{}})
}

func (s *session) idOf(number int) (uint16, bool) {
	for id, n := range maps.All(s.ids) {
		if n == number {
			return id, true
		}
	}
	return 0, false
}

// rest makes all certain.
func (s *session) rest() error {
	l := letter{number: s.next, qos: 1}
	s.next++
	s.note(l.number, l.number, "publish %d behind all", l.number)
	s.do(func(all []letter) []letter { return append(all, l) })
	if err := s.writer.publish(&packets.Publish{Topic: s.name + "/end", QoS: 1, Payload: body(l.number, 8)}); err != nil {
		return err
	}
	s.settled()
	return s.collect(nil)
}

func (s *session) count(a *account) {
	sure := 0 // expired messages may stay for longer, behind others
	for _, l := range s.now {
		if l.life == nil && time.Now().Before(s.away.from) {
			sure++
		}
	}
	a.sessions.add(sure, len(s.now))
}
