// Package crash decides the scope of a panic: a connection, a request or the process.
//
// A panic is a bug of the broker. It ends the state that it may have left inconsistent, and nothing else:
//
//   - Code that serves one connection or one request ends with that connection or request, which is then cleaned up as at
//     every other end: see Contain.
//   - State that all connections share (queues, sessions, the router, the catalogue, the log) may be half changed, or locked
//     for ever. The process ends at once, without a clean stop, so that no half-applied state reaches the disk. The next
//     start recovers from the log.
//
// Every goroutine and timer of the broker is started by this package, or by a function that defers Contain. test/layers
// enforces it.
package crash

import (
	"log/slog"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Panic is a panic that was recovered. As an error it is the reason for which a connection or a request ended.
type Panic struct {
	Value any
	Stack []byte
	Owner Owner // the owner of the code; nil for a goroutine of the shared state
}

// Error returns the text for clients. The log has the details.
func (p *Panic) Error() string { return "internal error" }

// An Owner is a connection or a request, which ends when its code panics. Stop gets a *Panic, logs it and does not wait.
type Owner interface{ Stop(cause error) }

// contained counts the panics that ended a connection or a request.
var contained atomic.Uint64

// Contained returns how many panics ended a connection or a request.
func Contained() uint64 { return contained.Load() }

// Contain is deferred by functions at which code of an owner begins: a panic stops the owner, and the function
// returns. A panic that came out of the shared state ends the process instead.
func Contain(o Owner) {
	if v := recover(); v != nil {
		p := newPanic(v, o)
		if inSharedState(nil) {
			end(p)
		}
		contained.Add(1)
		o.Stop(p)
	}
}

// ContainCallback is deferred by functions of an owner that the shared state calls: a panic stops the owner, and the
// function returns the results that it has set. The calling operation of the shared state continues.
func ContainCallback(o Owner) {
	if v := recover(); v != nil {
		p := newPanic(v, o)
		if inSharedState(callback) {
			end(p)
		}
		contained.Add(1)
		o.Stop(p)
	}
}

// Each calls functions of an owner one after the other, also after one of them panicked.
func Each(o Owner, steps ...func()) {
	for _, step := range steps {
		contain(o, step)
	}
}

func contain(o Owner, step func()) {
	defer Contain(o)
	step()
}

func newPanic(v any, o Owner) *Panic {
	p := &Panic{Value: v, Stack: debug.Stack(), Owner: o}
	report(p)
	return p
}

const (
	broker = "github.com/turnstone-mq/turnstone/broker/"
	layers = broker + "internal/"
)

var (
	// shared has the prefixes of the functions through which connections change the shared state. Package hub has aliases
	// of types of the others, so their methods are called without a function of the hub on the stack.
	shared = []string{
		layers + "hub.", layers + "hub/member.", layers + "hub/publish/batch.", layers + "hub/session.", layers + "hub/session/producer.",
		layers + "engine/lifecycle.",
		layers + "engine/shard.", layers + "engine/shard/client.", layers + "engine/shard/service.", layers + "engine/shard/state.",
	}
	// callback has the prefixes of the functions that the shared state calls.
	callback = []string{layers + "protocol/", layers + "service/", layers + "admin/management", broker + "mqtt/", broker + "amqp091/", broker + "amqp10/", broker + "stomp/", broker + "openwire/", broker + "server"}
)

// inSharedState reports whether a function of the shared state is on the stack of the panic, above any function whose name
// begins with one of until.
func inSharedState(until []string) bool {
	for pcs, skip := make([]uintptr, 128), 0; ; skip += len(pcs) {
		n := runtime.Callers(skip, pcs)
		frames := runtime.CallersFrames(pcs[:n])
		for more := n > 0; more; {
			var f runtime.Frame
			if f, more = frames.Next(); hasAnyPrefix(f.Function, shared) {
				return true
			}
			if hasAnyPrefix(f.Function, until) {
				return false
			}
		}
		if n < len(pcs) {
			return false
		}
	}
}

func hasAnyPrefix(name string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// exiter ends the process, once.
type exiter struct {
	sync.Once
	exit func(*Panic)
}

var exit atomic.Pointer[exiter]

// OnExit sets the function that ends the process after a panic in the shared state. Without one the panic continues, and the
// runtime ends the process.
func OnExit(f func(*Panic)) { exit.Store(&exiter{exit: f}) }

// end ends the process for the first panic. Other goroutines that panic meanwhile wait for the end.
func end(p *Panic) {
	if e := exit.Load(); e != nil {
		e.Do(func() { e.exit(p) })
	}
	panic(p)
}

// EndProcess is deferred by goroutines of the shared state, and by the main goroutine: a panic ends the process.
func EndProcess() {
	if exit.Load() == nil {
		return // the runtime prints the original stack
	}
	if v := recover(); v != nil {
		end(newPanic(v, nil))
	}
}

// Go runs a function in a goroutine. A panic ends the process.
func Go(f func()) {
	go func() { // ends as the caller documents
		defer EndProcess()
		f()
	}()
}

// AfterFunc is time.AfterFunc. A panic ends the process.
func AfterFunc(d time.Duration, f func()) *time.Timer {
	return time.AfterFunc(d, func() {
		defer EndProcess()
		f()
	})
}

// A Group is a sync.WaitGroup. A panic in one of its goroutines ends the process.
type Group struct{ sync.WaitGroup }

// Go runs a function in a goroutine that Wait waits for.
func (g *Group) Go(f func()) {
	g.WaitGroup.Go(func() {
		defer EndProcess()
		f()
	})
}

// Log logs the cause that an Owner's Stop has got for a panic.
func Log(logger *slog.Logger, text string, cause error, attrs ...any) {
	p := cause.(*Panic)
	logger.Error(text, append(attrs, "panic", p.Value, "stack", string(p.Stack))...)
}

// A Task is the Owner of work whose failure ends nothing else. Its text describes the failure.
type Task struct {
	Logger *slog.Logger
	Text   string
}

// Stop logs the panic.
func (t Task) Stop(cause error) { Log(t.Logger, t.Text, cause) }
