package fleet

import (
	"context"
	"crypto/tls"
	"fmt"
	"sync"
	"time"
)

// Options of NewLedger.
type Options struct {
	// Calm reports whether the broker has had no fault for so long. Only then must it serve every request. Nil means always.
	Calm func(time.Duration) bool
	// OnFault gets each broken promise, from any goroutine.
	OnFault func(text string)
}

// patience is how long the broker may take for what it does by itself, such as completing a job, and how long a fault may have effects.
const patience = 15 * time.Second

// A Ledger has what a broker has confirmed to its clients. It is safe for concurrent use.
type Ledger struct {
	options     Options
	issuer      Issuer
	certificate tls.Certificate // of all clients; it stays active

	mu          sync.Mutex
	clients     []*Client
	connections int
	shadow      shadow
	finished    []*job            // immutable
	revoked     []tls.Certificate // in the order of the confirmations
	counts      Counts
}

// NewLedger returns a ledger for a fleet without things.
func NewLedger(o Options) (l *Ledger, err error) {
	l = &Ledger{options: o, shadow: newShadow(), counts: Counts{}}
	if l.issuer, err = NewIssuer(); err != nil {
		return nil, err
	}
	l.certificate = l.issuer.Issue("clients")
	return l, nil
}

func (l *Ledger) fault(format string, args ...any) { l.options.OnFault(fmt.Sprintf(format, args...)) }

func (l *Ledger) calm() bool { return l.options.Calm == nil || l.options.Calm(patience) }

// tolerate counts a busy answer that a fault explains, and returns any other error.
func (l *Ledger) tolerate(err error) error {
	if isBusy(err) && !l.calm() {
		l.count("busy answers")
		return nil
	}
	return err
}

// newClientID returns a client id that no other connection has, so that no late CONNECT takes over a session.
func (l *Ledger) newClientID() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.connections++
	return fmt.Sprint("fleet-", l.connections)
}

// inspected is how many of the latest jobs and revocations an inspection covers.
const inspected = 10

func latest[T any](l *Ledger, all *[]T) []T {
	l.mu.Lock()
	defer l.mu.Unlock()
	return (*all)[max(len(*all)-inspected, 0):]
}

// Inspect compares a healthy node with the ledger: the shadow, the observer's session, and the latest jobs and revocations. No client and
// no observer may run.
func (l *Ledger) Inspect(ctx context.Context, b Broker) error {
	api := NewAPI(b)
	defer api.Close()
	if err := l.inspectShadow(ctx, b, api); err != nil {
		return err
	}
	for _, j := range latest(l, &l.finished) {
		if err := l.inspectJob(ctx, api, j); err != nil {
			return err
		}
	}
	for _, c := range latest(l, &l.revoked) {
		if err := l.tryRevoked(b, c); err != nil {
			return err
		}
	}
	return nil
}

// Counts says how often the clients have done each thing.
type Counts map[string]int

// The counts without which the checks say nothing.
const (
	updates  = "updates"
	observed = "observed versions"
	reports  = "ended executions"
	refused  = "refused certificates"
)

func (l *Ledger) count(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts[name]++
}

// Add adds the counts of a ledger.
func (n Counts) Add(l *Ledger) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, count := range l.counts {
		n[name] += count
	}
}

// Check fails unless the clients have updated and observed the shadow, and done some other work. No single kind of that is certain on a
// busy machine.
func (n Counts) Check() error {
	if n[updates] == 0 || n[observed] == 0 || n[reports]+n[refused] == 0 {
		return fmt.Errorf("the clients of the fleet have done next to nothing: %v", n)
	}
	return nil
}
