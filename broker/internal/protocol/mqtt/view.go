package mqtt

import (
	"cmp"
	"context"
	"math/bits"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// views is a set of dialect.View, with a bit for each; see dialect.Subscribing.
type views uint8

const plainView views = 1 << dialect.Plain

// viewsOf returns the views of a subscription, which has at least one.
func viewsOf(s hub.Subscription) views { return max(views(s.Views), plainView) }

// viewsFor returns the views that a filter asks for.
func viewsFor(s dialect.Subscription) views {
	all := views(1) << s.View
	for _, v := range s.Further {
		all |= 1 << v
	}
	return all
}

// stored returns the set as router.Options.Views has it.
func (v views) stored() uint8 {
	if v == plainView {
		return 0
	}
	return uint8(v)
}

func hasViews(s hub.Subscription) bool { return s.Views != 0 }

// canonical returns what a client's filter stands for, by the dialect and then by topic policies.
func (sub subscriber) canonical(filter string) (s dialect.Subscription, err error) {
	if s, err = sub.translated(filter); err == nil {
		s.Filter, err = sub.renamed(s.Filter)
	}
	return s, err
}

func (sub subscriber) translated(filter string) (dialect.Subscription, error) {
	if d, ok := sub.conn.Host.Dialect().(dialect.Subscribing); ok {
		return d.Subscription(sub.conn.Access, filter)
	}
	return dialect.Subscription{Filter: filter}, nil
}

// A client compares the topic of a message with its filter. So a filter without wildcards gets its view under the very text that the client
// wrote, also if the dialect renders another. Only the connection knows that text.

// maxSpellings bounds such texts of a connection, and maxSpellingBytes each of them. Further ones are rendered as usual, and so are texts
// for which the connection has no memory.
const maxSpellings, maxSpellingBytes = 128, 256

// viewed is a canonical topic in one view.
type viewed struct {
	topic string
	view  dialect.View
}

// A spelling is a client's text for a view. The text is empty if it is the dialect's.
type spelling struct {
	view dialect.View
	text string
}

func (sub subscriber) spellingOf(written string, meant dialect.Subscription) spelling {
	s := spelling{view: meant.View}
	d, ok := sub.conn.Host.Dialect().(dialect.Subscribing)
	if ok && s.view != dialect.Plain && len(written) <= maxSpellingBytes && !strings.ContainsAny(written, "+#$") {
		if rendered, _ := d.Render(s.view, meant.Filter, nil); rendered != written {
			s.text = written
		}
	}
	return s
}

// spell keeps the spellings of subscriptions that the selection follows.
func (o *outgoing) spell(granted []grantedSubscription) {
	o.mu.Lock()
	defer o.mu.Unlock()
	s := o.selection
	for i := 0; s != nil && i < len(granted); i++ {
		key, text := viewed{granted[i].Filter, granted[i].spelling.view}, granted[i].spelling.text
		s.forgetSpelling(key)
		if text != "" && len(s.spellings) < maxSpellings && s.account.TryTake(spellingSize(key, text)) {
			if s.spellings == nil {
				s.spellings = make(map[viewed]string)
			}
			s.spellings[key] = text
		}
	}
}

// spellingSize estimates the memory of a spelling in its map.
func spellingSize(key viewed, text string) int64 {
	const entryBytes = 96
	return int64(entryBytes + len(key.topic) + len(text))
}

func (s *selection) forgetSpelling(key viewed) {
	if text, ok := s.spellings[key]; ok {
		delete(s.spellings, key)
		s.account.Add(-spellingSize(key, text))
	}
}

// joinViews gives new subscriptions the views that their filters have already, in the session or earlier in the list.
func (sub subscriber) joinViews(subs []hub.Subscription) {
	if _, ok := sub.conn.Host.Dialect().(dialect.Subscribing); !ok {
		return
	}
	joined := make(map[string]views, len(subs))
	for i, s := range subs {
		if before, ok := sub.conn.session.Subscription(s.Filter); ok {
			joined[s.Filter] |= viewsOf(before)
		}
		joined[s.Filter] |= viewsOf(s)
		subs[i].Views = joined[s.Filter].stored()
	}
}

// leaveView takes views from a subscription that has others. It reports whether the subscription goes on, and then whether it had any of them.
func (sub subscriber) leaveView(filter string, left views) (goesOn, had bool, err error) {
	s, ok := sub.conn.session.Subscription(filter)
	others := viewsOf(s) &^ left
	if !ok || others == 0 || others == viewsOf(s) {
		return ok && others != 0, false, nil
	}
	s.Views = others.stored()
	if _, err = sub.conn.session.Subscribe(context.Background(), []hub.Subscription{s}); err == nil {
		sub.conn.follow([]hub.Subscription{s})
	}
	return true, true, err
}

// follow updates the selection with subscriptions that are new or changed. The first one with a view brings all others into it, since a
// message may match those too.
func (c *connection) follow(subs []hub.Subscription) {
	d, ok := c.Host.Dialect().(dialect.Subscribing)
	switch o := &c.outgoing; {
	case ok && o.renders():
		o.follow(subs, d)
	case ok && slices.ContainsFunc(subs, hasViews):
		o.follow(slices.Concat(c.session.Subscriptions(), subs), d)
	case c.version == packet.V5:
		o.follow(subs, nil)
	}
}

// mayFollow returns false if the connection never has a selection.
func (c *connection) mayFollow() bool {
	_, ok := c.Host.Dialect().(dialect.Subscribing)
	return ok || c.version == packet.V5
}

func (o *outgoing) renders() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.selection != nil && o.selection.dialect != nil
}

// appendViews is appendMessage for a selection with a dialect.
func (o *outgoing) appendViews(dst []byte, f packet.PublishFlags, id uint16, m *message.Message, shared bool) []byte {
	key := o.keyOf(m, shared)
	for rest := max(o.selection.find(key).views, plainView); rest != 0; rest &= rest - 1 {
		topic, payload := key.topic, mapping.Payload(m)
		if v := dialect.View(bits.TrailingZeros8(uint8(rest))); v != dialect.Plain {
			if topic, payload = o.selection.dialect.Render(v, topic, payload); topic == "" {
				continue
			}
			topic = cmp.Or(o.selection.spellings[viewed{key.topic, v}], topic)
		}
		at := len(dst)
		if dst = o.appendHead(dst, f, id, m, shared, topic, len(payload)); len(dst) > at {
			dst = append(dst, payload...)
			f.QoS, f.Dup, id = 0, false, 0
		}
	}
	return dst
}
