package session

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A subscription of a session is in force, that is, in the router, while the session's user may have it. One that the user may no
// longer have is suspended: it stays with the session, without messages, and is in force again when the permission is restored.

// enforcement has the state of a session's subscriptions: in force or suspended. A goroutine that does not act for the session's connection
// reads the owner and the connection with mu held. Otherwise an earlier login's rights could replace the current login's rights.
type enforcement struct {
	mu        sync.Mutex          // held while the router is updated for the session's subscriptions
	suspended map[string]struct{} // guarded by mu; nil for none
	rules     auth.Rules          // guarded by mu; the rules from which suspended was derived
}

// Subscriptions returns the client's subscriptions, in the order of their filters.
func (s *Session) Subscriptions() []state.Subscription { return s.state.List() }

// HasFilter reports whether a function holds for the filter of any subscription. The function must not use the session.
func (s *Session) HasFilter(holds func(string) bool) bool { return s.state.HasFilter(holds) }

// Subscription returns the subscription with a filter, in force or suspended.
func (s *Session) Subscription(filter string) (_ state.Subscription, ok bool) {
	o, ok := s.state.Subscription(filter)
	return state.Subscription{Filter: filter, Options: o}, ok
}

// Subscribe adds or replaces subscriptions and returns for each whether one with its filter existed. When it returns,
// they are in force, and durable if the session is persistent. The caller has checked its Access; filters are valid.
func (s *Session) Subscribe(ctx context.Context, subs []state.Subscription) (existed []bool, err error) {
	st := s.state
	defer s.unlockFilters()
	if st.connection() != s {
		return nil, errTakenOver()
	}
	existed = make([]bool, len(subs))
	total := st.SubscriptionCount()
	for i, sub := range subs {
		if _, existed[i] = st.Subscription(sub.Filter); !existed[i] {
			total++
		}
	}
	if limit := st.host.o.Config().Limits.Subscriptions; total > limit {
		return nil, errcode.Errorf(errcode.TooMany, "more than %d subscriptions", limit)
	}
	if err := st.admitSubscriptions(subs, existed); err != nil {
		return nil, err
	}
	if err := s.subscribeShared(ctx, subs); err != nil {
		return nil, err
	}
	filters := make([]string, len(subs))
	for i, sub := range subs {
		filters[i] = sub.Filter
	}
	added := func() []string { return filters }
	s.screenIfNeeded(added)
	err = st.Alter(ctx, subs, nil)
	s.screenIfNeeded(added) // a review during Alter has not seen these filters
	if err != nil {
		return nil, err
	}
	if failed, err := st.enforce(s.access, filters); err != nil {
		err = errors.Join(err, st.Alter(ctx, nil, failed))
		_, dropped := st.enforce(s.access, failed) // a review may have met them, or they replaced others
		return existed, errors.Join(err, dropped)
	}
	return existed, st.AwaitVisible(ctx)
}

// Unsubscribe ends subscriptions and returns for each whether it existed. Their messages in the session's queue
// stay. [MQTT-3.10.4-3]
func (s *Session) Unsubscribe(ctx context.Context, filters []string) (existed []bool, err error) {
	st := s.state
	if st.connection() != s {
		return nil, errTakenOver()
	}
	existed = make([]bool, len(filters))
	for i, f := range filters {
		_, existed[i] = st.Subscription(f)
	}
	if s.isSharing() {
		if err := s.unsubscribeShared(ctx, filters); err != nil {
			return nil, err
		}
	}
	if err := st.Alter(ctx, nil, filters); err != nil {
		return nil, err
	}
	for i, f := range filters {
		if existed[i] && isShared(f) && !st.delegates(f) {
			st.rememberShare(f)
		}
	}
	if _, err := st.enforce(s.access, filters); err != nil {
		return existed, err
	}
	return existed, st.AwaitVisible(ctx)
}

func errTakenOver() error { return errcode.Errorf(errcode.Unavailable, "session was taken over") }

// enforce updates the router for subscriptions that were made, changed or ended. When one cannot be brought into
// force, it returns that one and all after it, none of which is in force.
func (c *Client) enforce(access *auth.Access, filters []string) (failed []string, err error) {
	c.countMemory()
	e := &c.enforcement
	e.mu.Lock()
	defer e.mu.Unlock()
	if c.ended() {
		return nil, nil
	}
	if c.needsFiltering(access, filters) {
		c.filtered.Store(true)
	}
	for i, f := range filters {
		if err := c.installOne(access, f); err != nil { // permissions may have changed since the caller's check
			return filters[i:], err
		}
	}
	return nil, nil
}

// review updates the router for the access of a new connection, and reports whether the rules have changed since the last time.
func (c *Client) review(access *auth.Access) (changed bool) {
	c.enforcement.mu.Lock()
	defer c.enforcement.mu.Unlock()
	changed, _ = c.reviewLocked(access) // Suspended returns the denied subscriptions
	return changed
}

// reviewIfAbsent updates the router for the owner of a session that has no connection to this node.
func (c *Client) reviewIfAbsent() {
	c.enforcement.mu.Lock()
	defer c.enforcement.mu.Unlock()
	if c.connection() == nil { // otherwise Open and Review do it, with the connection's access
		c.reviewLocked(c.ownerAccess()) //nolint:errcheck // there is no connection to tell
	}
}

// reviewLocked updates the router for the permissions of the session's user. It reports whether the rules have changed since
// the last time, and returns why a subscription was newly suspended; nil if none was. Access is nil when the user no
// longer exists: then all subscriptions are in force, and the session waits for a user who may have all of them.
func (c *Client) reviewLocked(access *auth.Access) (changed bool, denied error) {
	e, rules := &c.enforcement, access.Rules()
	if c.ended() || e.rules == rules {
		return false, nil
	}
	e.rules = rules
	filtered := c.needsFiltering(access, c.Filters())
	if was := c.filtered.Swap(filtered); was || filtered {
		c.host.o.Router.Refresh() // routes made since the change of the rules have the former filtering
	}
	for _, sub := range c.List() {
		_, suspended := e.suspended[sub.Filter]
		var err error
		if access != nil {
			err = c.host.MaySubscribe(access.WithQoS(sub.QoS), sub.Filter)
		}
		switch {
		case err != nil && !suspended:
			c.suspend(sub.Filter)
			denied = err
		case err == nil && suspended:
			if err := c.admit(sub.Filter, sub.Options); err != nil {
				c.host.o.Logger.Info("subscription stays suspended", "vhost", c.host.o.Host.Name(), "client", c.ClientID(), "error", err)
			}
		}
	}
	return true, denied
}

// ownerAccess returns the access by which the session collects messages; nil if its user does not exist.
func (c *Client) ownerAccess() *auth.Access {
	return c.host.o.Authority.AccessOf(c.Identity().WithoutExpiry(), c.host.o.Host.Name(), c.ClientID())
}

// install updates the router for subscriptions that the log has added, changed or removed.
func (c *Client) install(filters []string) {
	c.countMemory()
	e := &c.enforcement
	e.mu.Lock()
	defer e.mu.Unlock()
	if c.ended() {
		return
	}
	access := c.ownerAccess()
	if current := c.connection(); current != nil {
		access = current.access
	}
	if c.needsFiltering(access, filters) {
		c.filtered.Store(true)
	}
	for _, f := range filters {
		if err := c.installOne(access, f); err != nil {
			c.host.o.Logger.Error("cannot restore a subscription of a session", "vhost", c.host.o.Host.Name(), "client", c.ClientID(), "error", err)
		}
	}
}

// installOne updates the router for one filter; enforcement.mu is held.
func (c *Client) installOne(access *auth.Access, filter string) error {
	o, ok := c.Subscription(filter)
	if !ok {
		c.drop(filter)
		return nil
	}
	if err := c.reserve(filter); err != nil {
		return err
	}
	if access != nil && c.host.MaySubscribe(access.WithQoS(o.QoS), filter) != nil {
		c.suspend(filter)
		return nil
	}
	return c.admit(filter, o)
}

// admit brings a subscription into force; enforcement.mu is held.
func (c *Client) admit(filter string, o router.Options) error {
	if err := c.bind(filter, o); err != nil {
		return err
	}
	c.resume(filter)
	return nil
}

// suspend removes a subscription from the router that stays with the session; enforcement.mu is held.
func (c *Client) suspend(filter string) {
	e := &c.enforcement
	if _, ok := e.suspended[filter]; ok {
		return
	}
	if e.suspended == nil {
		e.suspended = make(map[string]struct{})
	}
	e.suspended[filter] = struct{}{}
	c.countSuspended(filter, 1)
	c.unbind(filter)
	if isShared(filter) {
		c.strands.Store(true)
	}
}

func (c *Client) countSuspended(filter string, n int64) {
	if !c.delegates(filter) {
		c.host.suspended.Add(n)
	}
}

// resume ends a suspension; enforcement.mu is held.
func (c *Client) resume(filter string) {
	e := &c.enforcement
	if _, ok := e.suspended[filter]; !ok {
		return
	}
	c.countSuspended(filter, -1)
	if delete(e.suspended, filter); len(e.suspended) == 0 {
		e.suspended = nil
	}
}

// drop removes a subscription from the router that the session no longer has; enforcement.mu is held.
func (c *Client) drop(filter string) {
	if kind, rest, _ := topic.Parse(filter); kind == topic.Exclusive {
		c.host.unreserve(rest, c)
	}
	if _, ok := c.enforcement.suspended[filter]; ok {
		c.resume(filter)
		return
	}
	c.unbind(filter)
}

// Suspended returns the filters of the subscriptions that the user currently may not have.
func (s *Session) Suspended() []string {
	e := &s.state.enforcement
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Sorted(maps.Keys(e.suspended))
}

// reserve reserves the filter of an exclusive subscription for as long as the session has the subscription, in force or suspended.
func (c *Client) reserve(filter string) error {
	if kind, rest, _ := topic.Parse(filter); kind == topic.Exclusive {
		return c.host.reserve(rest, c, c.Replicated() || c.ref().IsProxy())
	}
	return nil
}

// bind adds one subscription to the router. A subscription to a queue is started by the connection: the session only remembers it.
func (c *Client) bind(filter string, o router.Options) error {
	exchange := c.host.o.Config().MQTT.Exchange
	switch kind, rest, _ := topic.Parse(filter); kind {
	case topic.Shared:
		if c.delegates(filter) {
			return nil
		}
		return c.host.share(exchange, filter, c, o)
	case topic.OfQueue:
		return nil
	case topic.Exclusive:
		return c.host.route(exchange, rest, c.Queue(), o)
	default:
		return c.host.route(exchange, filter, c.Queue(), o)
	}
}

// unbind is the reverse of bind.
func (c *Client) unbind(filter string) {
	exchange := c.host.o.Config().MQTT.Exchange
	kind, rest, _ := topic.Parse(filter)
	switch kind {
	case topic.Shared:
		c.host.unshare(filter, c)
		return
	case topic.OfQueue:
		return
	case topic.Exclusive:
		filter = rest
	}
	if o, ok := c.counterpart(kind, filter); ok && c.host.route(exchange, filter, c.Queue(), o) == nil {
		return
	}
	c.host.unroute(exchange, filter, c.Queue())
	c.host.o.Unbound()
}

// counterpart returns the options of the other one of FILTER and $exclusive/FILTER, if the session has it and it is
// in force: the router has only one of the two.
func (c *Client) counterpart(kind topic.Kind, filter string) (o router.Options, ok bool) {
	if kind == topic.Plain {
		filter = topic.ExclusivePrefix + filter
	}
	if _, ok := c.enforcement.suspended[filter]; ok {
		return o, false
	}
	return c.Subscription(filter)
}

// Reserve reserves the filter of an exclusive subscription for the session; it fails if another session has it. Subscribe or Unreserve follows.
func (s *Session) Reserve(filter string) error {
	err := s.lockFilter(filter)
	if err == nil {
		err = s.state.host.reserve(filter, s.state, false)
	}
	if err != nil {
		s.unlockFilter(filter)
	}
	return err
}

// Unreserve is the reverse of Reserve, unless the session has the exclusive subscription.
func (s *Session) Unreserve(filter string) {
	if !s.Subscribes(topic.ExclusivePrefix+filter) || s.state.ended() {
		s.state.host.unreserve(filter, s.state)
	}
	s.unlockFilter(filter)
}

// Subscribes reports whether the session has a subscription, in force or suspended.
func (s *Session) Subscribes(filter string) bool {
	_, ok := s.state.Subscription(filter)
	return ok
}

// reserve fails if another session has a filter, unless the log of a cluster or another node has given it to this one.
func (r *Registry) reserve(filter string, s *Client, given bool) error {
	r.sharing.Lock()
	defer r.sharing.Unlock()
	switch owners := r.exclusive[filter]; {
	case slices.Contains(owners, s):
	case len(owners) > 0 && !given:
		return errExclusive(filter)
	default:
		r.exclusive[filter] = append(owners, s)
	}
	return nil
}

func errExclusive(filter string) error {
	return errcode.Errorf(errcode.TooMany, "another client has an exclusive subscription to %q", filter)
}

func (r *Registry) unreserve(filter string, s *Client) {
	r.sharing.Lock()
	defer r.sharing.Unlock()
	if r.exclusive[filter] = slices.DeleteFunc(r.exclusive[filter], func(c *Client) bool { return c == s }); len(r.exclusive[filter]) == 0 {
		delete(r.exclusive, filter)
	}
}

func isShared(filter string) bool {
	kind, _, _ := topic.Parse(filter)
	return kind == topic.Shared
}

// rememberShare records a shared subscription that has ended: the queue may still have its messages. It adds to FormerShares, which
// knows only those in the log.
func (c *Client) rememberShare(filter string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.formerShares == nil {
		c.formerShares = make(map[string]struct{})
	}
	if len(c.formerShares) < c.host.o.Config().Limits.Subscriptions {
		c.formerShares[filter] = struct{}{}
	}
}

// shares returns the filters of the session's shared subscriptions, followed by its former ones.
func (c *Client) shares() []string {
	current := slices.DeleteFunc(c.Filters(), func(f string) bool { return !isShared(f) })
	current = append(current, c.FormerShares()...)
	c.mu.Lock()
	defer c.mu.Unlock()
	return append(current, slices.Sorted(maps.Keys(c.formerShares))...)
}

// leave ends memberships and reservations, and returns the shared subscriptions. No subscription comes into force afterwards.
func (c *Client) leave() (shares []string) {
	e := &c.enforcement
	e.mu.Lock()
	defer e.mu.Unlock()
	for f := range e.suspended {
		c.countSuspended(f, -1)
	}
	e.suspended = nil
	for _, f := range c.Filters() {
		switch kind, rest, _ := topic.Parse(f); kind {
		case topic.Shared:
			c.host.unshare(f, c)
		case topic.Exclusive:
			c.host.unreserve(rest, c)
		}
	}
	return c.shares()
}
