package publish

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish/batch"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish/throttle"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/session"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Route has the destinations of messages with one exchange and key. It belongs to its Publisher.
type Route struct {
	// Exchange and Key are interned copies of the requested ones, for use in the message. The dialect and topic policies may have renamed the key.
	Exchange, Key string
	// Limits are the limits of the dialect and of topic policies for the key.
	Limits auth.PublishLimits
	// Delays means that the exchange delays messages whose headers ask for it.
	Delays bool
	// Service takes the route's messages in the place of queues; see IsService.
	Service dialect.Service

	source     *source
	asked      string // the requested key
	clears     uint64 // clears of the cache when the route was made
	version    version
	err        error
	extraKeys  []string         // further keys
	meter      *throttle.Meter  // rate of the topic policy; nil if it has none
	inbound    *dialect.Inbound // nil unless the dialect is dialect.Publishing
	perMessage bool             // matched again for each message, by attributes, by rules or at random
	cached     bool
	stamps     bool       // a destination is the queue of a rule
	withholds  bool       // some matches are no destinations
	unproven   auth.Modes // in which the topic is not known to be allowed; see Permit
	refused    auth.Modes // the last mode that was refused
	refusal    error      // of that mode
	to         []destination
}

// Reaches reports whether every message of the route goes to a queue.
func (r *Route) Reaches(queue string) bool {
	return !r.perMessage && slices.ContainsFunc(r.to, func(d destination) bool { return d.Queue.Name() == queue })
}

// A version identifies the bindings and permissions from which a route was made. No state has the zero version.
type version struct{ router, authority uint64 }

// version must be read before the data that it guards: a change in between causes one unnecessary resolve.
func (p *Publisher) version() version {
	return version{p.host.Router.Generation(), p.host.Authority.Generation() + p.access.Revision()}
}

// A source is the part of a route that is the same for all keys of an exchange.
type source struct {
	name    string
	routes  map[string]*Route // the cached ones, by the requested key
	version version
	err     error // why the publisher may not use the exchange

	delays, byTopic bool            // the exchange's type
	perMessage      bool            // see Route
	unrestricted    bool            // no topic rule or policy applies to the publisher
	byMode          bool            // Permit checks the topics
	dialect         dialect.Dialect // of the virtual host; nil for none
}

// invalidate has the next use of the route resolve it.
func (r *Route) invalidate() { r.version = version{} }

// destination is one match of a route.
type destination struct {
	batch.Target
	options router.Options
	burial  uint8 // the flags of deliveries to a sub-queue; see record.Burial
}

// Route returns the route of messages to an exchange with a key. It fails if the exchange does not exist, or the
// user may not write. Exchange and key may alias a read buffer. The key is in the form of the publisher's encoding.
func (p *Publisher) Route(exchange, key []byte) (*Route, error) {
	return p.RouteAfter(nil, exchange, key)
}

// RouteAfter is Route for a caller that is done with an earlier route, whose memory may be used for the new one.
func (p *Publisher) RouteAfter(done *Route, exchange, key []byte) (*Route, error) {
	return p.fresh(p.routes.find(&p.batch, done, exchange, key))
}

// RouteAgain is Route for the exchange and the key of an earlier one, without the lookup.
func (p *Publisher) RouteAgain(r *Route) (*Route, error) {
	if r.clears != p.routes.clears { // its Targets are not valid any more
		return p.Route([]byte(r.Exchange), []byte(r.asked))
	}
	return p.fresh(r)
}

// fresh returns an up-to-date version of a route.
func (p *Publisher) fresh(r *Route) (*Route, error) {
	if err := p.awaitLease(); err != nil {
		return r, err
	}
	if now := p.version(); r.version != now {
		p.resolve(r, now)
	}
	if r.err != nil {
		return r, p.refused(r, r.err)
	}
	return r, nil
}

// RouteKeys is Route for a message that has further keys: it goes once to each queue that any of them matches. The
// route is valid until the next call of RouteKeys or Route.
func (p *Publisher) RouteKeys(exchange, key []byte, also []string) (*Route, error) {
	if len(also) == 0 {
		return p.Route(exchange, key)
	}
	from := p.routes.source(exchange)
	r := &Route{Exchange: from.name, source: from, asked: string(key), extraKeys: also}
	if err := p.awaitLease(); err != nil {
		return r, err
	}
	p.resolve(r, p.version())
	for _, k := range also {
		if r.err == nil {
			r.err = p.allowed(&Route{Exchange: r.Exchange, source: from, Key: k})
		}
	}
	if r.err != nil {
		return r, p.refused(r, r.err)
	}
	return r, nil
}

func (p *Publisher) form() topic.Form {
	if p.encoding == message.MQTT {
		return topic.MQTT
	}
	return topic.AMQP
}

func (p *Publisher) resolve(r *Route, now version) {
	if r.source.version != now {
		p.examine(r.source, now)
	}
	r.version, r.to = now, r.to[:0]
	r.unproven, r.refused, r.refusal, r.Service, r.inbound, r.perMessage = 0, 0, nil, nil, nil, false
	if r.Key, r.err = p.rename(r); r.err != nil {
		return
	}
	if r.err = p.allowed(r); r.err != nil {
		p.disclose(r)
		return
	}
	if r.perMessage = r.source.perMessage; !r.perMessage {
		_, r.err = p.find(r, nil, nil)
	}
}

// examine brings a source up to date.
func (p *Publisher) examine(s *source, now version) {
	p.rateLimiter.Update(p.host.Authority.Generation())
	spec, err := p.exchange(s.name)
	s.version, s.err = now, err
	s.delays, s.byTopic = spec.Type == object.ExchangeDelayed, spec.RoutesAs() == object.ExchangeTopic
	s.perMessage = !p.host.Router.Cacheable(s.name)
	s.unrestricted = p.access == internal || p.access.PublishesFreely()
	s.byMode = p.hasModes && p.access.DependsOnMode()
	if p.access != internal {
		s.dialect = p.host.dialect()
	}
}

// rename returns the topic of a route as the dialect and then topic policies rename it. Keys of AMQP are not renamed.
func (p *Publisher) rename(r *Route) (string, error) {
	key, err := p.translate(r)
	if err != nil || p.encoding != message.MQTT || r.source.unrestricted {
		return key, err
	}
	renamed, err := p.access.RenameTopic(key)
	if maximum := p.host.Node.Configuration().Limits.TopicLevels; err == nil && renamed != key && 1+strings.Count(renamed, "/") > maximum {
		err = fmt.Errorf("%q is renamed by a topic policy and then has more than %d levels", key, maximum)
	}
	if err != nil {
		return key, &errcode.Error{Code: errcode.BadTopic, Text: err.Error()}
	}
	return renamed, nil
}

// MayWrite returns why the publisher may not use an exchange, for a client whose messages name their keys one by
// one. Permission comes first: without it, a client cannot learn which exchanges exist.
func (p *Publisher) MayWrite(exchange string) error {
	_, err := p.exchange(exchange)
	return err
}

func (p *Publisher) exchange(name string) (spec object.ExchangeSpec, err error) {
	if p.access != internal {
		if err := p.access.Write(auth.OnExchange, name); err != nil {
			return spec, err
		}
	}
	spec, ok := p.host.Router.Exchange(name)
	switch {
	case !ok:
		return spec, errcode.Errorf(errcode.NotFound, "no exchange '%s' in vhost '%s'", name, p.host.Name())
	case spec.Internal && p.access != internal: // only the broker publishes to internal exchanges: dead letters
		return spec, errcode.Errorf(errcode.Refused, "cannot publish to internal exchange '%s' in vhost '%s'", name, p.host.Name())
	}
	return spec, nil
}

// allowed returns why the publisher may not use a route.
func (p *Publisher) allowed(r *Route) error {
	if p.encoding == message.MQTT && IsBridgeState(r.Key, p.access) {
		r.Limits.MaxPayloadBytes = bridgeStateBytes
		return nil
	}
	if err := r.source.err; err != nil {
		if p.host.Conventions.WritesByQueue && r.Exchange == "" && p.encoding != message.MQTT { // it always exists, so the error is a refusal
			err = p.host.MaySendTo(p.access, r.Key)
		}
		if err != nil {
			return err
		}
	}
	r.Delays, r.Limits, r.meter = r.source.delays, auth.PublishLimits{}, nil
	if p.access == internal || r.source.unrestricted && !mayBeReserved(r.Key) && r.source.dialect == nil {
		return nil
	}
	name := p.topicOf(r)
	if err := CheckReserved(p.host.Node.Configuration(), p.host.Mapping(), name); err != nil {
		return err
	}
	r.Limits = p.access.PublishLimits(name)
	r.limitAsDialect()
	r.meter = p.rateLimiter.PolicyMeter(&r.Limits)
	switch {
	case !r.source.byTopic:
	case r.source.byMode:
		r.unproven = auth.AllModes
	default:
		if err := p.access.PublishTo(r.Exchange, name); err != nil {
			return err
		}
	}
	var err error
	r.Service, err = CheckDialect(r.source.dialect, p.host.Mapping(), name)
	return err
}

// Permit returns why the publisher may not use a route for a message with a QoS and a retain flag. The route keeps the answer.
func (p *Publisher) Permit(r *Route, qos uint8, retain bool) error {
	if r.unproven == 0 {
		return nil
	}
	return p.permitSlow(r, qos, retain)
}

func (p *Publisher) permitSlow(r *Route, qos uint8, retain bool) error {
	mode := auth.ModeOf(qos, retain && !r.Limits.RetainForbidden) // as a stored will has it
	switch {
	case r.unproven&mode == 0:
		return nil
	case r.refused == mode:
		return p.refused(r, r.refusal)
	}
	if err := p.access.InMode(mode).PublishTo(r.Exchange, p.topicOf(r)); err != nil {
		r.refused, r.refusal = mode, err
		return p.refused(r, err)
	}
	r.unproven &^= mode
	return nil
}

// find sets the destinations of a route, and returns the changed copies of a message. That is nil for a route that is cached.
func (p *Publisher) find(r *Route, m *message.Message, a router.Attributes) ([]*changedCopy, error) {
	effects, err := p.ask(r.Exchange, r, m, a)
	if err != nil {
		if errors.Is(err, router.ErrTooCostly) {
			err = r.refuse(err)
		}
		return nil, err
	}
	before := cap(r.to)
	if r.to = p.appendDestinations(r.to[:0], r, p.match); r.cached {
		p.routes.bytes += (cap(r.to) - before) * destinationBytes
	}
	r.stamps, r.withholds = slices.ContainsFunc(r.to, goesToRule), len(r.to) < len(p.match)
	if len(effects.Copies)+len(effects.Failed) == 0 || m == nil {
		return nil, nil
	}
	return p.makeCopies(r, m, effects)
}

// ask sets p.match to the matches of a message with the keys of a route in an exchange.
func (p *Publisher) ask(exchange string, r *Route, m *message.Message, a router.Attributes) (effects router.Effects[*client.Queue], err error) {
	p.asked = router.Message{
		Key: r.Key, ExtraKeys: r.extraKeys, Form: p.form(), Attributes: a, Mapping: p.host.Mapping(), Content: m, Read: p.host.ReadFields,
	}
	if r.perMessage {
		p.asked.Random = cmp.Or(p.seed, rand.Uint64())
	}
	p.match, effects, err = p.host.Router.RouteWithEffects(exchange, &p.asked, p.match[:0])
	if p.asked.Attributes, p.asked.Content = nil, nil; len(effects.Failed) > 0 {
		p.host.Node.Stats().RulesFailed.Add(uint64(len(effects.Failed)))
	}
	return effects, err
}

func (p *Publisher) appendDestinations(to []destination, r *Route, matches []router.Match[*client.Queue]) []destination {
	for _, m := range matches {
		if s := session.Of(m.Target); s != nil && s.Filtered() && !s.Takes(p.topicOf(r)) {
			continue
		}
		if p.ownShare && !p.host.serves(m.Target) {
			continue
		}
		to = append(to, p.destination(m.Target, m.Options))
	}
	return to
}

func (p *Publisher) destination(q *client.Queue, o router.Options) destination {
	if q.Shared() != nil { // a member is chosen for each message
		return destination{Target: batch.Target{Queue: q}, options: o}
	}
	return destination{Target: p.batch.Target(q), options: o}
}

// beginMove is batch.Batch.BeginMove. Each attempt routes the message again, so the key also decides the choices of random exchanges.
func (p *Publisher) beginMove(key record.DedupKey) {
	p.batch.BeginMove(key)
	p.seed = slot.Hash(key.Tag)
}
