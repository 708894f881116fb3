package everything

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A flow is one way of messages through the broker, with objects and an account of its own. Its function reads as a script: it
// begins in the phase preparing, and calls enter for each later phase that it needs. A method that fails ends the script.
type flow struct {
	*run
	name    string
	random  *rand.Rand // belongs to the script's goroutine
	choices []any      // for the report
	account *account
	login   func() login // returns the credentials for a new connection
	phase   phase
	queues  []string        // whose fates are checked
	asked   map[string]bool // the deleting fates that the flow has asked for
	turn    atomic.Uint64   // chooses the node and the protocol of the next connection
	// lastError is that of the clients in the background, for the report.
	lastError atomic.Pointer[error]
}

func newFlow(r *run, name string) *flow {
	f := &flow{run: r, name: name, random: randomFor(r.seed, name), account: &account{prefix: name, entries: map[string]*entry{}}, asked: map[string]bool{}}
	f.login = pick(randomFor(r.seed, "login of "+name), r.setup.logins...)
	f.turn.Store(uint64(f.random.Uint32()))
	return f
}

// play runs the script, and then makes the checks that hold for every flow.
func (f *flow) play() {
	defer f.leaveUntil(phases)
	script := flows[f.name]
	if f.scripts != nil {
		script = f.scripts[f.name]
	}
	script(f)
	f.enter(auditing)
	if f.account.count(isConfirmed) == 0 {
		f.must("publish", errors.New("no message was confirmed"))
	}
	f.awaitAll()
}

// awaitAll waits until every confirmed message is received or given up.
func (f *flow) awaitAll() {
	f.await("receive all messages", func(context.Context) error { return f.account.missing() })
}

func (f *flow) leaveUntil(next phase) {
	for ; f.phase < next; f.phase++ {
		f.busy[f.phase].Done()
	}
}

// enter waits until a phase begins.
func (f *flow) enter(next phase) {
	f.leaveUntil(next)
	<-f.begun[next]
	f.must("wait for the other flows", f.ctx.Err())
}

// isDisturbed reports whether the disturbance of the flow's phase has yet to end.
func (f *flow) isDisturbed() bool {
	select {
	case <-f.disturbed[f.phase]:
		return false
	default:
		return true
	}
}

// awaitCalm waits until the disturbance of the flow's phase has ended.
func (f *flow) awaitCalm() { <-f.disturbed[f.phase] }

// choose picks a variant of a flow, and notes it for the report.
func choose[T any](f *flow, from ...T) T {
	chosen := pick(f.random, from...)
	if i := slices.IndexFunc(from, func(v T) bool { return fmt.Sprint(v) == f.variant }); i >= 0 {
		chosen = from[i]
	}
	f.choices = append(f.choices, chosen)
	return chosen
}

// must ends the script at an error.
func (f *flow) must(operation string, err error) {
	if err != nil {
		f.fail("flow %s %v, in phase %d: %s: %v\nits account: %v\n%s", f.name, f.choices, f.phase, operation, err, f.account, f.describeQueues())
		runtime.Goexit()
	}
}

// nextNode returns the index of a node: each in turn, and a live one if there is any.
func (f *flow) nextNode() int {
	turn := int(f.turn.Add(1))
	for i := range f.nodes {
		if node := (turn + i) % f.nodes; f.cluster.Nodes[node].Live() {
			return node
		}
	}
	return turn % f.nodes
}

func (f *flow) admin() *admin.Client { return f.admins[f.nextNode()] }

// await repeats an attempt until it succeeds. It gives up at once when a queue has deleted messages unasked.
func (f *flow) await(operation string, attempt func(context.Context) error) {
	f.must(operation, f.retry(func(ctx context.Context) error {
		if err := f.checkFates(ctx); err != nil {
			return err
		}
		return attempt(ctx)
	}))
}

// apply stores an object in the virtual host.
func (f *flow) apply(kind object.Kind, name string, spec any) {
	f.must("apply "+name, f.retry(func(ctx context.Context) error { return apply(ctx, f.admin(), change(kind, "/", name, spec)) }))
}

// own returns the name of one of the flow's objects or topics.
func (f *flow) own(name string) string { return f.name + "-" + name }

// queue declares or changes a durable queue, which also gets the topic of its name, and returns that name.
func (f *flow) queue(name string, own object.Arguments) string {
	name = f.own(name)
	arguments, definition := maps.Clone(f.setup.arguments), object.Arguments{}
	maps.Copy(arguments, own)
	for key, value := range arguments {
		if f.setup.byPolicy && key != "x-queue-type" {
			definition[strings.TrimPrefix(key, "x-")] = value
			delete(arguments, key)
		}
	}
	if f.setup.byPolicy {
		definition["consumer-timeout"] = 3_600_000 // a policy cannot be empty
		f.apply(object.KindPolicy, name, object.PolicySpec{Pattern: "^" + name + "$", ApplyTo: "queues", Definition: definition})
	}
	f.apply(object.KindQueue, name, object.QueueSpec{Durable: true, Arguments: arguments})
	f.bind("amq.topic", name, name, nil)
	if !slices.Contains(f.queues, name) {
		f.queues = append(f.queues, name)
	}
	return name
}

// exchange declares a durable exchange, and returns its name.
func (f *flow) exchange(name, kind string, arguments object.Arguments) string {
	f.apply(object.KindExchange, f.own(name), object.ExchangeSpec{Type: kind, Durable: true, Arguments: arguments})
	return f.own(name)
}

func (f *flow) bind(exchange, key, queue string, arguments object.Arguments) {
	binding := object.BindingSpec{Source: exchange, DestinationType: "queue", Destination: queue, RoutingKey: key, Arguments: arguments}
	f.must("bind "+queue, f.retry(func(ctx context.Context) error {
		_, err := f.admin().Bind(ctx, "/", binding)
		return err
	}))
}
