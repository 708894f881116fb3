package soak

import (
	"fmt"
	"math/rand/v2"

	"github.com/eclipse/paho.golang/packets"
)

// share publishes with QoS 2 to two shared subscriptions with persistent members, and repeats messages as a client does after a
// lost connection. Each subscription must get each message exactly once.
type share struct {
	history
	rng     *rand.Rand
	members [shareGroups * 3]shareMember

	first, next int             // the numbers of the messages of this round; next is not among them
	open        map[uint16]int  // messages without PUBREC, by packet identifier
	received    map[uint16]bool // packet identifiers with PUBREC and without PUBCOMP
	got         [shareGroups]map[int]bool
}

const shareGroups = 2

type shareMember struct {
	subscribed bool
	held       map[uint16]int // deliveries without PUBREL, by packet identifier
}

func newShare(s *soak, n int) *share {
	w := &share{
		history: history{name: fmt.Sprint("share-", n), soak: s}, rng: s.random(), first: 1, next: 1,
		open: make(map[uint16]int), received: make(map[uint16]bool),
	}
	for i := range w.members {
		w.members[i].held, w.got[i%shareGroups] = make(map[uint16]int), make(map[int]bool)
	}
	return w
}

func (s *share) live(l *life, stop <-chan struct{}) {
	s.life = l.number
	for {
		if err := s.round(l); err != nil {
			s.left(l, err)
			return
		}
		if isClosed(stop) {
			return
		}
		for id := range uint16(1 + s.rng.IntN(40)) {
			s.open[id+1] = s.next
			s.next++
		}
	}
}

func (s *share) connect(l *life, name string) (*mqtt, error) {
	m, _, err := l.mqtt(s.rng, &packets.Connect{ClientID: name, Properties: &packets.Properties{SessionExpiryInterval: some[uint32](1 << 20)}})
	return m, err
}

// round publishes the open messages, empties the members and compares.
func (s *share) round(l *life) error {
	for repetitions := s.rng.IntN(3); repetitions >= 0; repetitions-- {
		if err := s.publish(l, repetitions > 0); err != nil {
			return err
		}
	}
	group, lacking := 0, s.first
	for pass := 0; pass == 0 || lacking < s.next && pass < maxSharePasses; pass++ {
		for i := range s.members {
			if err := s.drain(l, i); err != nil {
				return err
			}
		}
		group, lacking = s.firstLacking()
	}
	if lacking < s.next {
		s.soak.faults.about(&s.history, lacking, "group %d lacks message %d", group, lacking)
		return errWrong
	}
	for _, got := range s.got {
		clear(got)
	}
	s.first = s.next
	return nil
}

// maxSharePasses is how often a round empties the members. The broker hands the messages of an absent member to a connected one, which
// may have been emptied just before.
const maxSharePasses = 10

// firstLacking returns a message of the round that a group has not got; next if there is none.
func (s *share) firstLacking() (group, n int) {
	for group, got := range s.got {
		for n := s.first; n < s.next; n++ {
			if !got[n] {
				return group, n
			}
		}
	}
	return 0, s.next
}

// publish sends the open messages on a new connection, and completes their exchanges unless it drops the connection.
func (s *share) publish(l *life, drop bool) error {
	m, err := s.connect(l, s.name)
	if err != nil {
		return err
	}
	defer m.end()
	var ids []uint16
	for id, n := range s.open {
		s.note(n, n, "publish %d with identifier %d", n, id)
		ids = append(ids, id)
		if err := m.send(&packets.Publish{Topic: s.name, QoS: 2, PacketID: id, Payload: body(n, 8), Properties: &packets.Properties{}}); err != nil {
			return err
		}
	}
	if drop {
		return nil
	}
	for _, id := range ids {
		a, err := m.await(packets.PUBREC, id)
		if err == nil {
			err = refusal(a.Content.(*packets.Pubrec).ReasonCode)
		}
		if err != nil {
			return err
		}
		delete(s.open, id)
		s.received[id] = true
	}
	return s.release(m)
}

func (s *share) release(m *mqtt) error {
	for id := range s.received {
		if err := m.send(&packets.Pubrel{PacketID: id, Properties: &packets.Properties{}}); err != nil {
			return err
		}
	}
	for len(s.received) > 0 {
		p, err := m.answer("PUBREL")
		if err != nil {
			return err
		}
		delete(s.received, p.PacketID())
	}
	return nil
}

// drain takes the messages of a member, up to a marker that it sends to itself.
func (s *share) drain(l *life, i int) error {
	member, name := &s.members[i], fmt.Sprint(s.name, "-", i)
	m, err := s.connect(l, name)
	if err != nil {
		return err
	}
	defer m.end()
	if !member.subscribed {
		shared := packets.SubOptions{Topic: fmt.Sprintf("$share/%d/%s", i%shareGroups, s.name), QoS: 2}
		if err := m.subscribe(shared, packets.SubOptions{Topic: name, QoS: 1}); err != nil {
			return err
		}
		member.subscribed = true
	}
	marker := fmt.Sprint(s.rng.Uint64())
	err = m.publish(&packets.Publish{Topic: name, QoS: 1, Payload: []byte(marker)})
	for marked := false; err == nil && (!marked || len(member.held) > 0); {
		var c *packets.ControlPacket
		if c, err = m.answer("the delivery of the session's messages"); err != nil {
			return err
		}
		switch p := c.Content.(type) {
		case *packets.Pubrel:
			delete(member.held, p.PacketID)
			err = m.send(&packets.Pubcomp{PacketID: p.PacketID, Properties: &packets.Properties{}})
		case *packets.Publish:
			marked = marked || string(p.Payload) == marker
			err = s.take(m, i, p)
		}
	}
	if err != nil {
		return err
	}
	return m.subscribe(packets.SubOptions{Topic: name, QoS: 1}) // it is stored behind the acknowledgements
}

// take checks a delivery to a member and acknowledges it.
func (s *share) take(m *mqtt, i int, p *packets.Publish) error {
	if p.QoS == 1 {
		return m.send(&packets.Puback{PacketID: p.PacketID, Properties: &packets.Properties{}})
	}
	n, held, got := numberOf(p.Payload), s.members[i].held, s.got[i%shareGroups]
	s.note(n, n, "member %d gets %d with identifier %d", i, n, p.PacketID)
	if held[p.PacketID] != n && (got[n] || n < s.first) {
		s.soak.faults.about(&s.history, n, "group %d gets message %d twice", i%shareGroups, n)
		return errWrong
	}
	held[p.PacketID], got[n] = n, true
	return m.send(&packets.Pubrec{PacketID: p.PacketID, Properties: &packets.Properties{}})
}

// count adds nothing: a round leaves the sessions empty.
func (s *share) count(*account) {}
