// Package history records what the clients of a cluster did and saw, and which nodes were failing meanwhile, and checks the record
// against the broker's promises. It knows no protocol and no process: clients fill a History, and Check reads it when they have ended.
package history

import (
	"fmt"
	"math"
	"sync"
	"time"
)

// A Time is the time since the history began. In records, zero means "not yet".
type Time = time.Duration

// Never is later than all times.
const Never Time = math.MaxInt64

// A History is the record of one round. Its methods are safe for concurrent use. Clients set the later fields of their
// own records, such as an outcome; no other goroutine reads those before the clients have ended.
type History struct {
	began time.Time

	mu            sync.Mutex
	connections   int
	queues        []Queue
	publishes     []*Publish
	deliveries    []*Delivery // in the order of At
	subscriptions []*Subscription
	arrivals      []*Arrival // in the order of At
	wills         []*Will
	connacks      []Connack
	operations    []*Operation
	claims        []*Claim
	failures      []Failure
	requests      map[*request]struct{} // that wait, or have waited for long
	disturbances  []*Disturbance
	shortages     []*Disturbance // periods with full disks
	skewedFrom    Time           // when a clock was first shifted, or Never
	faults        []Fault
	violations    []Violation
}

// New returns a history that begins now.
func New() *History {
	return &History{began: time.Now(), skewedFrom: Never, requests: map[*request]struct{}{}}
}

// Now returns the present time.
func (h *History) Now() Time { return time.Since(h.began) }

// A Connection is one connection of a client. It has at most one publisher and one consumer.
type Connection struct {
	ID     int
	Client string
	Node   string
	Opened Time // before the dial
	Ended  Time // before the client closes it, or when the client sees it fail
	// HoldsExclusiveQueues is set by a client that keeps such queues for long. They end when their node is silent, also if the connection lasts.
	HoldsExclusiveQueues bool
}

func (c *Connection) String() string {
	return fmt.Sprintf("connection %d (%s on %s, %s to %s)", c.ID, c.Client, c.Node, stamp(c.Opened), stamp(c.Ended))
}

func (c *Connection) openAt(t Time) bool { return c.Ended == 0 || t < c.Ended }

// Connect records that a client is about to connect to a node.
func (h *History) Connect(client, node string) *Connection {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.connections++
	return &Connection{ID: h.connections, Client: client, Node: node, Opened: h.Now()}
}

// A Failure is an error that a client saw: a refused or closed connection, a cancelled consumer, an unexpected response.
type Failure struct {
	Connection *Connection
	At         Time
	Err        error
}

// Fail records a failure.
func (h *History) Fail(c *Connection, err error) { add(h, &h.failures, Failure{c, h.Now(), err}) }

func add[T any](h *History, list *[]T, record T) T {
	h.mu.Lock()
	defer h.mu.Unlock()
	*list = append(*list, record)
	return record
}

// A Kind is a class of violations.
type Kind string

// The kinds of violations.
const (
	Lost                Kind = "lost"
	NeverPublished      Kind = "never published"
	RefusedDelivered    Kind = "refused but delivered"
	StoredTwice         Kind = "stored twice"
	Unflagged           Kind = "delivered again without redelivered"
	OutOfOrder          Kind = "out of order"
	AfterAck            Kind = "delivered again after an acknowledgement"
	WhileHeld           Kind = "delivered again while a consumer holds it"
	TwoActive           Kind = "two active consumers"
	Partial             Kind = "a transaction took effect in part"
	Missed              Kind = "published after SUBACK but not delivered"
	Unwanted            Kind = "delivered without a subscription"
	Duplicated          Kind = "delivered twice"
	Early               Kind = "delivered before its delay is over"
	WrongPresence       Kind = "session present is wrong"
	AfterTakeover       Kind = "a connection is served after a takeover"
	WillOfConnected     Kind = "the will of a connected client"
	WillAfterDisconnect Kind = "a will after DISCONNECT"
	WrongJob            Kind = "a work queue differs from its ledger"
	WrongFleet          Kind = "a fleet differs from its ledger"
	WrongRule           Kind = "the output of rules differs from their ledger"
	WrongSeries         Kind = "a series of points differs from its ledger"
	SurvivorFailed      Kind = "error on a surviving node"
	EndlessWait         Kind = "a wait does not end"
	Unanswered          Kind = "a request has no answer"
	NotLinearizable     Kind = "not linearizable"
	CheckerTimeout      Kind = "the checker timed out"
	Crashed             Kind = "a broker crashed"
	Stuck               Kind = "a broker is stuck"
	Diverged            Kind = "nodes differ"
	ExpectationFailed   Kind = "a step failed"
)

// A Violation is a broken promise, with the records that show it.
type Violation struct {
	Kind     Kind
	Subject  string
	Evidence []string
}

// Violate records a violation that needs no checker to be seen.
func (h *History) Violate(kind Kind, subject string, evidence ...string) {
	add(h, &h.violations, Violation{kind, subject, evidence})
}

// Violated reports whether Violate was called.
func (h *History) Violated() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.violations) > 0
}

// Check returns the violations. Lost messages count only if the queues and sessions were drained.
func (h *History) Check(drained bool) []Violation {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := append([]Violation(nil), h.violations...)
	all = append(all, h.checkRequests()...)
	all = append(all, h.checkQueues(drained)...)
	all = append(all, h.checkTopics(drained)...)
	all = append(all, h.checkSessions()...)
	all = append(all, h.checkSurvivors()...)
	all = append(all, h.checkObjects()...)
	return append(all, h.checkClaims()...)
}

func stamp(t Time) string {
	if t == 0 || t == Never {
		return "never"
	}
	return fmt.Sprintf("%.4fs", t.Seconds())
}
