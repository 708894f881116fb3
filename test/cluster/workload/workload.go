// Package workload runs clients of all protocols on all members of a cluster, and records what they see in a history. It judges
// nothing but the bytes of bodies, the sets of package churn, the ledgers of the packages jobs, fleet, rules and series, and waits that do
// not end. Every call that waits for a node goes through the track function of its session.
//
// A client is a role that is played on one connection after the other. A new kind of client is a role, an entry in clients, and
// records and a check in package history.
package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/test/cluster/brokers"
	"github.com/turnstone-mq/turnstone/test/cluster/history"
	"github.com/turnstone-mq/turnstone/test/kit/churn"
	"github.com/turnstone-mq/turnstone/test/kit/churn/request"
	"github.com/turnstone-mq/turnstone/test/kit/fleet"
	"github.com/turnstone-mq/turnstone/test/kit/jobs"
	"github.com/turnstone-mq/turnstone/test/kit/rules"
	"github.com/turnstone-mq/turnstone/test/kit/series"
)

const (
	redialInterval = 300 * time.Millisecond
	// Clients close their connections after a random time within these bounds.
	minLifetime, maxLifetime = 2 * time.Second, 40 * time.Second
)

// A client has one connection at a time.
type client struct {
	name string
	port int // zero for a role that connects by itself
	play role
}

// A role uses a connection until ctx ends, and then finishes its requests and closes the connection. It returns the first error.
type role func(ctx context.Context, s *session) error

// A session is one connection of a client.
type session struct {
	*history.Connection
	history *history.History
	node    *brokers.Node
	socket  net.Conn
	random  *rand.Rand
	alive   context.Context // ends when the connection is aborted
	track   request.Tracker
	// published counts the messages of the connection.
	published uint32
	failed    sync.Once
}

// dial returns a socket that is closed when the session is over.
func (s *session) dial(port int) (net.Conn, error) {
	defer s.track(fmt.Sprint("a connection to port ", port))()
	socket, err := s.node.Host.Dial(s.alive, port)
	if err == nil {
		context.AfterFunc(s.alive, func() { socket.Close() }) //nolint:errcheck // the role may have closed it
	}
	return socket, err
}

// end records the end of the connection. A role calls it before it closes the connection, and records no delivery afterwards.
func (s *session) end() {
	if s.Ended == 0 {
		s.Ended = s.history.Now()
	}
}

// nextMessage returns the id of a new message.
func (s *session) nextMessage() history.MessageID {
	s.published++
	return history.MessageID{Publisher: uint32(s.ID), Sequence: s.published}
}

// upTo returns a random duration.
func (s *session) upTo(limit time.Duration) time.Duration {
	return time.Duration(s.random.Int64N(int64(limit)))
}

// pause waits for a random time up to a limit, and reports whether the role should go on.
func (s *session) pause(ctx context.Context, limit time.Duration) bool {
	return poll.Sleep(ctx, s.upTo(limit)) == nil
}

// A Workload is the clients of one round.
type Workload struct {
	cluster *brokers.Cluster
	history *history.History
	running sync.WaitGroup

	// These belong to the goroutine that calls the exported methods.
	random  *rand.Rand
	stops   []context.CancelFunc
	devices []*device
	churn   []*churn.Client
	ledger  *jobs.Ledger   // nil before StartJobs
	fleet   *fleet.Ledger  // nil before StartFleet
	rules   *rules.Ledger  // nil before StartRules
	series  *series.Ledger // nil before StartSeries

	objects, names, retained keys
	retainedVersion          atomic.Int64
	subscribed               signal // raised at each SUBACK and UNSUBACK for news

	mu       sync.Mutex
	sessions map[*session]context.CancelFunc // guarded by mu; the function closes the socket
}

// New returns a workload whose clients do not run yet.
func New(c *brokers.Cluster, h *history.History, seed uint64) *Workload {
	return &Workload{
		cluster: c, history: h, random: rand.New(rand.NewPCG(seed, 1)), sessions: map[*session]context.CancelFunc{},
		objects: keys{prefix: "object"}, names: keys{prefix: "exclusive"}, retained: keys{prefix: "retained"},
	}
}

// Start creates the clients' user, declares the queues, and starts the clients of AMQP and HTTP.
func (w *Workload) Start(ctx context.Context) error {
	if err := churn.AddUser(ctx, w.cluster.Members()[0].Admin, brokers.User, brokers.Password, "administrator"); err != nil {
		return fmt.Errorf("create the user %s: %w", brokers.User, err)
	}
	if err := w.declare(ctx); err != nil {
		return err
	}
	ctx = w.untilStop(ctx)
	w.startOnEachMember(ctx, w.clients)
	w.startOnEachMember(ctx, w.castClients)
	return nil
}

func (w *Workload) untilStop(ctx context.Context) context.Context {
	ctx, stop := context.WithCancel(ctx)
	w.stops = append(w.stops, stop)
	return ctx
}

func (w *Workload) newRandom() *rand.Rand { return rand.New(rand.NewPCG(w.random.Uint64(), 0)) }

// startOnEachMember starts each client once for each member. When the members change, new connections follow them.
func (w *Workload) startOnEachMember(ctx context.Context, clients func(home int) []client) {
	for home := range max(3, len(w.cluster.Members())) {
		for _, c := range clients(home) {
			random := w.newRandom()
			w.running.Go(func() { w.keepConnected(ctx, c, home, random) }) // ends with Stop
		}
	}
}

func (w *Workload) keepConnected(ctx context.Context, c client, home int, random *rand.Rand) {
	for turn := 0; ctx.Err() == nil; {
		members := w.cluster.Members()
		lifetime, cancel := context.WithTimeout(ctx, minLifetime+time.Duration(random.Int64N(int64(maxLifetime-minLifetime))))
		if w.connect(lifetime, c, members[(home+turn)%len(members)], random) == nil {
			turn++ // after an error the client insists on its node
		} else {
			poll.Sleep(ctx, redialInterval) //nolint:errcheck // the loop looks at ctx
		}
		cancel()
	}
}

// connect plays a client's role on one connection.
func (w *Workload) connect(ctx context.Context, c client, n *brokers.Node, random *rand.Rand) error {
	s := &session{Connection: w.history.Connect(c.name, n.Name), history: w.history, node: n, random: random}
	alive, abort := context.WithCancel(context.WithoutCancel(ctx))
	s.alive = alive
	s.track = func(name string) func() {
		return w.history.Ask(n.Name, fmt.Sprintf("%s of connection %d (%s)", name, s.ID, c.name))
	}
	defer w.register(s, abort)()
	var err error
	if c.port != 0 {
		s.socket, err = s.dial(c.port)
	}
	if err == nil {
		err = c.play(ctx, s)
	}
	s.end()
	if err != nil {
		s.fail(err)
	}
	return err
}

// fail records the session's first failure. Its time decides whether a fault excuses it.
func (s *session) fail(err error) { s.failed.Do(func() { s.history.Fail(s.Connection, err) }) }

func (w *Workload) register(s *session, abort context.CancelFunc) (done func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sessions[s] = abort
	return func() {
		abort()
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.sessions, s)
	}
}

// Stop lets the clients finish their requests, and waits for them. It fails if one still waits for the broker after brokers.WaitTimeout.
func (w *Workload) Stop(ctx context.Context) error {
	for _, stop := range w.stops {
		stop()
	}
	return w.bounded(ctx, w.running.Wait)
}

// bounded runs a function that waits for clients, and closes their sockets if that takes too long.
func (w *Workload) bounded(ctx context.Context, wait func()) error {
	ctx, cancel := context.WithTimeout(ctx, brokers.WaitTimeout)
	defer cancel()
	waiting := make(chan []string, 1)
	keep := context.AfterFunc(ctx, func() {
		requests := w.history.Waiting(history.AllNodes, history.Never)
		waiting <- append(requests, w.abort()...)
	})
	if wait(); keep() {
		return nil
	}
	return fmt.Errorf("clients still wait for the broker: %q: %w", <-waiting, ctx.Err())
}

// abort closes all sockets, and returns whose they were.
func (w *Workload) abort() (names []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for s, abort := range w.sessions {
		names = append(names, fmt.Sprintf("%s on %s, connection %d", s.Client, s.Node, s.ID))
		abort()
	}
	slices.Sort(names)
	return names
}

// once plays a role on a member of a healthy cluster.
func (w *Workload) once(ctx context.Context, c client) error {
	members := w.cluster.Members()
	return w.onceOn(ctx, members[w.random.IntN(len(members))], c)
}

func (w *Workload) onceOn(ctx context.Context, n *brokers.Node, c client) error {
	var err error
	late := w.bounded(ctx, func() { err = w.connect(ctx, c, n, w.newRandom()) })
	if err = errors.Join(late, err); err != nil {
		return fmt.Errorf("%s: %w", c.name, err)
	}
	return nil
}
