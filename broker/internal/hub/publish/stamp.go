package publish

import (
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A rule may ask for a message's user, address and time long after its connection has ended. So a message on a route to a rule's queue
// carries them; see message.Sender. Other routes pay nothing for that, except while a trace records.

// maxTimedStamp is the length beyond which a stamp has no time. Each millisecond makes a new one, which message.Overhead must cover.
const maxTimedStamp = 160

// A Peer is the connection of a publisher.
type Peer interface{ Address() string }

// A stamper makes the stamps of one publisher's messages.
type stamper struct {
	sender message.Sender
	from   string // the Publisher of the last message, before its stamp
	stamp  string

	awaitedMessages // other goroutines use only these
}

func goesToRule(d destination) bool { return strings.HasPrefix(d.Queue.Name(), object.RuleQueuePrefix) }

func (p *Publisher) sender() *stamper {
	s := p.stamper.Load()
	if s == nil {
		s = &stamper{sender: message.Sender{User: p.access.User(), Credential: p.access.Credential()}}
		if p.peer != nil {
			s.sender.Address = p.peer.Address()
		}
		p.stamper.Store(s)
	}
	return s
}

// KeepSenders leaves the following messages the senders that they have: they return to the queue in which they have been.
func (p *Publisher) KeepSenders() { p.unstamped = true }

// stamp gives a message of the batch its sender. The broker's own publishers pass on what a message has.
func (p *Publisher) stamp(m *message.Message) {
	if p.access == internal || p.unstamped {
		return
	}
	s, now := p.sender(), p.host.Node.Now()
	if s.stamp == "" || s.from != m.Publisher || s.sender.Time != now && s.sender.Time != 0 {
		s.from, s.sender.ClientID, s.sender.Time = m.Publisher, m.ClientID(), now
		if s.stamp = s.sender.Stamp(); len(s.stamp) > maxTimedStamp {
			s.sender.Time = 0
			s.stamp = s.sender.Stamp()
		}
	}
	m.Publisher = s.stamp
}
