package session

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A session can have subscriptions that match more than its user may read; see auth.Access.NeedsFilter. Its messages are
// filtered when routes are made, so that forbidden ones reach neither its queue nor its connection, and a message costs nothing.
// Routes are made anew when permissions change. A session whose user may read all that it subscribes to is not filtered.
// Members of a shared subscription are chosen for each message, so filtered ones are asked for each.

// exceeds reports whether one of the filters matches more than a client may read, although it may have the subscription.
func (c *Client) exceeds(access *auth.Access, filters []string) bool {
	return access != nil && slices.ContainsFunc(filters, func(f string) bool {
		kind, _, err := topic.Parse(f)
		return err == nil && kind != topic.OfQueue && c.asSubscribed(access, f).NeedsFilter(f)
	})
}

// needsFiltering is exceeds that also covers the members which are chosen by their certificates: without one, any filter may seem allowed.
func (c *Client) needsFiltering(access *auth.Access, filters []string) bool {
	return c.exceeds(access, filters) || access != nil && access.DependsOnCertificate() && slices.ContainsFunc(filters, isShared)
}

// Filtered reports whether Takes must be called for each topic.
func (c *Client) Filtered() bool { return c.filtered.Load() }

// Takes reports whether the user of a filtered session may have messages of a topic. A session whose user was
// deleted takes all once its client is gone: it waits for a user who may have them.
func (c *Client) Takes(name string) bool {
	if current := c.connection(); current != nil {
		return c.mayHave(current.access, name)
	}
	access := c.absentOwner().access
	if access == nil {
		return c.Queue().RemoteHolder() == 0
	}
	return c.mayHave(access, name)
}

// An absentOwner is a result of ownerAccess, with what it depends on. It is immutable.
type absentOwner struct {
	identity   auth.Identity
	generation uint64 // of the authority
	access     *auth.Access
	certified  *auth.Access // with the certificate of the last connection, if the identity has it
}

// ownerOf returns the owner of a connection's session. In a cluster it has the certificate, by which other nodes choose among members.
func (r *Registry) ownerOf(access *auth.Access) auth.Identity {
	if store := r.o.Host.Store(); store.Ephemerals() != nil && store.FeatureLevel() >= feature.Fates {
		return access.CertifiedOwner()
	}
	return access.Owner()
}

// takesShared is Takes for a message that another member could get instead.
func (c *Client) takesShared(name string) bool {
	if c.connection() == nil {
		if owner := c.absentOwner(); owner.certified != owner.access {
			return c.mayHave(owner.certified, name)
		}
	}
	return c.Takes(name)
}

// absentOwner is ownerAccess with a cache: publishers ask for each new topic, and for each message of a shared subscription.
func (c *Client) absentOwner() *absentOwner {
	authority := c.host.o.Authority
	identity, generation := c.Identity(), authority.Generation()
	known := c.absent.Load()
	if known == nil || known.identity != identity || known.generation != generation {
		access := authority.AccessOf(identity.WithoutExpiry(), c.host.o.Host.Name(), c.ClientID())
		known = &absentOwner{identity, generation, access, access.WithCertificateOf(identity)}
		c.absent.Store(known)
	}
	return known
}

// takers returns the members of a shared subscription that may have a message.
func takers(members []member, m *message.Message) []member {
	refuses := func(to member) bool { return to.session.Filtered() && !to.session.takesShared(m.Topic()) }
	if !slices.ContainsFunc(members, refuses) {
		return members
	}
	return slices.DeleteFunc(slices.Clone(members), refuses)
}

// screenIfNeeded has the connection's deliveries checked if other nodes may route forbidden messages for some filters.
// Those nodes do not know the client's certificate, and route whatever some certificate would allow.
func (s *Session) screenIfNeeded(filters func() []string) {
	if s.InCluster() && s.access.DependsOnCertificate() && !s.state.readable(s.access, filters()) {
		s.consumer.Screen()
	}
}

// permitted returns a copy of the deliveries without those that the client may not have.
func (s *Session) permitted(ds []queue.Delivery) []queue.Delivery {
	allowed := slices.DeleteFunc(slices.Clone(ds), func(d queue.Delivery) bool {
		if s.state.mayHave(s.access, d.Message.Topic()) {
			return false
		}
		s.traceWithheld(d.Message)
		return true
	})
	s.state.host.o.Stats.Withheld.Add(uint64(len(ds) - len(allowed)))
	return allowed
}

// WhyWithheld is the reason in a trace for a message that a session does not get.
const WhyWithheld = "the subscriber's user has no permission to receive this topic"

func (s *Session) traceWithheld(m *message.Message) {
	if traces := s.state.host.o.Traces; traces.On() {
		to := message.Sender{ClientID: s.state.ClientID(), User: s.access.User()}
		traces.Select(m.Topic(), to, m.Sender()).Add(object.TraceWithheld, to, m.Topic(), nil, WhyWithheld)
	}
}
