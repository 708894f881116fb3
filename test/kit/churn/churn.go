// Package churn has clients that hold a small set of subscriptions, bindings or other things, and replace one random member at a
// time by one with a new name. The broker's tables then stay at one size through many removals, which they do under no other load.
// The soak test and the cluster test run the clients. They decide which errors are faults, and how long a request may wait.
package churn

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"time"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/test/kit/churn/request"
)

// A Kind is what the members of a set are.
type Kind string

// The kinds.
const (
	Subscriptions   Kind = "subscriptions"
	Bindings        Kind = "bindings"
	Consumers       Kind = "consumers"
	ExclusiveQueues Kind = "exclusive queues"
	Sessions        Kind = "sessions"
	Users           Kind = "users"
	Policies        Kind = "policies"
	RetainedTopics  Kind = "retained topics"
)

// A Broker is the way to one broker process.
type Broker struct {
	DialMQTT, DialAMQP func() (net.Conn, error)
	User, Password     string
	Admin              *admin.Client   // tracks its requests by itself
	Track              request.Tracker // is called by the goroutine of Run
	// Standalone is set for a broker without replicas. Subscriptions of clean sessions cost it no write, so their bursts are longer.
	Standalone bool
}

// A set is the members of a client, as a broker has them.
type set interface {
	add(member string) error
	// remove also succeeds for a member that a lasting set does not have.
	remove(member string) error
	// check fails unless held members work and a removed one, if it is not empty, does not.
	check(held []string, removed string) error
	close() error
}

// A pipeline is a set whose add and remove do not wait for the broker. On a busy machine, a client that waits for each answer makes
// too few replacements to wear out a table.
type pipeline interface {
	// flush waits for the answers.
	flush() error
}

// A plan describes the clients of one sort of set.
type plan struct {
	kind    Kind
	name    string
	open    func(*visit) (set, error)
	lasting bool // the set outlives connections and processes
	// pace is the longest pause between steps, for each member: a larger set has longer pauses.
	pace  time.Duration
	bands []band // one for each client
}

// A band is a range of sizes. A table fails at a few sizes only, so each band has a client, which goes through all its sizes.
type band struct{ min, max int }

var (
	narrow = []band{{3, 6}, {7, 12}, {13, 24}, {25, 40}}
	wide   = []band{{3, 6}, {7, 40}}
	whole  = []band{{3, 40}}
)

const (
	lasting, transient = true, false
	fast, slow         = 20 * time.Millisecond, 60 * time.Millisecond
	// maxBurst is how many changes a pipeline gets at once.
	maxBurst = 24
	// maxCheapBurst is maxBurst for changes that the broker makes in memory alone.
	maxCheapBurst = 400
	// minPaced is the size below which pauses get no shorter.
	minPaced = 10
	// turnovers is how many replacements for each member a client makes before it takes the next size.
	turnovers = 4
	// checkEvery is after how many steps a client checks its set, on average.
	checkEvery = 10
)

var plans = []plan{
	{Subscriptions, "clean", openSubscriptions(wildcards), transient, fast, narrow},
	{Subscriptions, "persistent", openSubscriptions(wildcards), lasting, slow, narrow},
	{Subscriptions, "clean-exact", openSubscriptions(exact), transient, slow, whole},
	{Subscriptions, "persistent-exact", openSubscriptions(exact), lasting, slow, whole},
	{Bindings, "topic", openBindings("amq.topic"), lasting, fast, narrow},
	{Bindings, "direct", openBindings("amq.direct"), lasting, slow, whole},
	{Bindings, "headers", openBindings("amq.headers"), lasting, slow, whole},
	{Consumers, "consumers", openConsumers, transient, slow, wide},
	{ExclusiveQueues, "exclusive", openExclusiveQueues, transient, slow, wide},
	{Sessions, "sessions", openSessions, lasting, slow, wide},
	{Users, "users", openUsers, lasting, 2 * slow, wide}, // a refused login costs a slow hash
	{Policies, "policies", openPolicies, lasting, slow, wide},
	{RetainedTopics, "retained", openRetained, lasting, slow, wide},
}

// A Client is a set and its model. One goroutine has it at a time.
type Client struct {
	Name string // also begins the names of all that the client makes
	plan
	band   band
	random *rand.Rand

	burst    int // the most changes that a pipeline gets at once
	size     int
	left     int // replacements at this size
	replaced int
	serial   int // of the latest name or probe

	held     []string
	removed  string   // the first member that was removed since the last check
	doubtful []string // members whose addition or removal is not confirmed
	enrolled bool     // the broker has the client's persistent session
}

// Clients returns clients of all kinds. Each gets a generator of its own.
func Clients(random func() *rand.Rand) (all []*Client) {
	for _, p := range plans {
		for i, b := range p.bands {
			c := &Client{Name: fmt.Sprintf("churn-%s-%d", p.name, i), plan: p, band: b, random: random()}
			c.resize(b.min + c.random.IntN(b.max-b.min+1))
			all = append(all, c)
		}
	}
	return all
}

func (c *Client) resize(size int) {
	if size > c.band.max {
		size = c.band.min
	}
	c.size, c.left = size, turnovers*size
}

// newName returns a name that the client has not used.
func (c *Client) newName() string {
	c.serial++
	return c.Name + "-" + strconv.Itoa(c.serial)
}

// HoldsExclusiveQueues reports whether the client's set ends with the exclusive queues of its connection.
func (c *Client) HoldsExclusiveQueues() bool { return c.kind == ExclusiveQueues || c.kind == Consumers }

// Retained returns how many retained messages the client has, after Run has succeeded.
func (c *Client) Retained() int {
	if c.kind != RetainedTopics {
		return 0
	}
	return len(c.held)
}

// MaxQueued returns how many messages may wait in the queue with the client's name, after Run has succeeded.
func (c *Client) MaxQueued() int {
	if c.kind != Bindings {
		return 0
	}
	return maxProbes
}

// A visit is one call of Run.
type visit struct {
	*Client
	Broker
	ctx     context.Context // of the admin API's requests
	sockets []net.Conn      // that are open
}

// Run connects, checks the set, and replaces members until stop is closed. It returns the first error, and may then be called again,
// also for another node. No call has a deadline: it ends with its socket, or with ctx if it is a request to the admin API.
func (c *Client) Run(ctx context.Context, b Broker, stop <-chan struct{}) error {
	v := &visit{Client: c, Broker: b, ctx: ctx}
	defer v.hangUpAll()
	c.burst = maxBurst
	if b.Standalone && !c.lasting {
		c.burst = maxCheapBurst
	}
	if !c.lasting {
		c.held, c.removed, c.doubtful = nil, "", nil
	}
	s, err := c.open(v)
	if err != nil {
		return err
	}
	if err := c.repair(s); err != nil {
		return err
	}
	// A step comes before the first check, so that short visits make progress too.
	if err := c.step(s); err != nil {
		return err
	}
	for err = c.check(s); err == nil; err = c.step(s) {
		select {
		case <-stop:
			return s.close()
		case <-time.After(c.pause()):
		}
	}
	return err
}

func (c *Client) pause() time.Duration {
	if len(c.held) != c.size {
		return 0
	}
	return time.Duration(c.random.Int64N(int64(c.pace) * int64(max(c.size, minPaced))))
}

// step makes one change, or a burst of them in a pipeline, and sometimes checks the set.
func (c *Client) step(s set) (err error) {
	changes, replaced := 1, 0
	if _, ok := s.(pipeline); ok {
		changes += c.random.IntN(c.burst)
	}
	for ; changes > 0 && err == nil; changes-- {
		switch {
		case len(c.held) < c.size:
			err = c.add(s)
		case len(c.held) > c.size:
			err = c.remove(s)
		default:
			err = c.replace(s)
			replaced++
		}
	}
	if err == nil {
		err = c.confirm(s)
	}
	if err != nil {
		return fmt.Errorf("change a set of %d %s: %w", c.size, c.kind, err)
	}
	if c.replaced += replaced; replaced == 0 || c.random.IntN(checkEvery) > 0 {
		return nil
	}
	return c.check(s)
}

func (c *Client) replace(s set) error {
	if err := c.remove(s); err != nil {
		return err
	}
	if c.left--; c.left == 0 {
		c.resize(c.size + 1)
	}
	return c.add(s)
}

func (c *Client) add(s set) error {
	member := c.newName()
	c.held, c.doubtful = append(c.held, member), append(c.doubtful, member)
	return s.add(member)
}

func (c *Client) remove(s set) error {
	i := c.random.IntN(len(c.held))
	member := c.held[i]
	c.held, c.doubtful, c.removed = slices.Delete(c.held, i, i+1), append(c.doubtful, member), cmp.Or(c.removed, member)
	return s.remove(member)
}

// confirm waits until the changes so far are certain.
func (c *Client) confirm(s set) error {
	if p, ok := s.(pipeline); ok {
		if err := p.flush(); err != nil {
			return err
		}
	}
	c.doubtful = nil
	return nil
}

// repair removes the members whose changes have failed. Such a change may still take effect, so they are never checked.
func (c *Client) repair(s set) error {
	for _, member := range c.doubtful {
		c.held = slices.DeleteFunc(c.held, func(other string) bool { return other == member })
		if c.removed == member {
			c.removed = ""
		}
		if err := s.remove(member); err != nil {
			return err
		}
	}
	return c.confirm(s)
}

func (c *Client) check(s set) error {
	if len(c.held) == 0 {
		return nil
	}
	removed := c.removed
	c.removed = ""
	if err := s.check(c.held, removed); err != nil {
		return fmt.Errorf("check %d %s: %w", len(c.held), c.kind, err)
	}
	return nil
}

// sample is the check of a set whose members can be tried one by one. It tries one that is held, and the removed one.
func (c *Client) sample(held []string, removed string, works func(member string) (bool, error)) error {
	member := held[c.random.IntN(len(held))]
	if ok, err := works(member); err != nil {
		return err
	} else if !ok {
		return fmt.Errorf("%s was added, and does not work", member)
	}
	if removed == "" {
		return nil
	}
	ok, err := works(removed)
	if err == nil && ok {
		err = fmt.Errorf("%s was removed, and still works", removed)
	}
	return err
}

// form returns one of n forms for a member, always the same.
func form(member string, n int) int { return int(member[len(member)-1]) % n }

func (v *visit) dial(dial func() (net.Conn, error)) (net.Conn, error) {
	socket, err := dial()
	if err == nil {
		v.sockets = append(v.sockets, socket)
	}
	return socket, err
}

func (v *visit) hangUp(socket net.Conn) {
	v.sockets = slices.DeleteFunc(v.sockets, func(other net.Conn) bool { return other == socket })
	socket.Close() //nolint:errcheck // the broker may have closed it
}

func (v *visit) hangUpAll() {
	for len(v.sockets) > 0 {
		v.hangUp(v.sockets[0])
	}
}

// Counts are numbers of replacements.
type Counts map[Kind]int

// Add adds the replacements of clients that do not run.
func (n Counts) Add(clients ...*Client) {
	for _, c := range clients {
		n[c.kind] += c.replaced
	}
}

// Check fails if the clients of a kind have replaced nothing.
func (n Counts) Check() error {
	var idle []Kind
	for kind, count := range n {
		if count == 0 {
			idle = append(idle, kind)
		}
	}
	if slices.Sort(idle); len(idle) > 0 {
		return fmt.Errorf("the churn has replaced no member of these kinds: %q", idle)
	}
	return nil
}
