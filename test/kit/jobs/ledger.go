package jobs

import (
	"cmp"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// maxClockError allows for brokers that count in milliseconds.
const maxClockError = 5 * time.Millisecond

// Options of NewLedger. Any goroutine may call the functions.
type Options struct {
	// Standalone is set for a broker without replicas, which must make no wrong delivery. In a cluster, a leader that is cut off may
	// deliver what it has, so a wrong delivery is a fault only when its settlement is confirmed.
	Standalone bool
	// Skewed reports whether a broker's clock has ever been shifted; nil for never.
	Skewed func() bool
	// OnFault gets each broken promise, with the events that show it.
	OnFault func(text string, evidence ...string)
}

// A Ledger is what the broker has confirmed to some clients. Only a success proves anything: after an error, even a lost lock, the request
// may have taken effect. Its methods are safe for concurrent use.
type Ledger struct {
	options Options

	mu       sync.Mutex
	messages map[string]*record // by ID
	counters map[string]int     // the highest confirmed number of each session
	owners   map[state]string   // the client that has stored it
	counts   Counts
}

type state struct {
	session string
	number  int
}

// A record is what is known of a message. Its times are zero until the broker has confirmed the event.
type record struct {
	queue     string
	due       time.Time
	confirmed bool
	doubtful  bool // a completion or cancellation has an unknown outcome
	removed   time.Time
	deferred  time.Time
	// A delivery with a higher count than abandoned must not come before retryAt.
	abandoned uint32
	retryAt   time.Time
	events    []string
}

// NewLedger returns the ledger of empty queues.
func NewLedger(o Options) *Ledger {
	return &Ledger{options: o, messages: map[string]*record{}, counters: map[string]int{}, owners: map[state]string{}, counts: Counts{}}
}

func (l *Ledger) skewed() bool { return l.options.Skewed != nil && l.options.Skewed() }

func (r *record) note(format string, args ...any) {
	r.events = append(r.events, time.Now().Format("15:04:05.000 ")+fmt.Sprintf(format, args...))
}

func (l *Ledger) add(j *job) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.messages[j.id] = &record{queue: j.queue, due: j.due}
}

func (l *Ledger) sent(j *job, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.messages[j.id]
	if r.note("sent to %s with the number %d: %s", j.queue, j.number, result(err)); err != nil || r.confirmed {
		return
	}
	r.confirmed = true
	if l.counts[sends]++; !j.due.IsZero() {
		l.counts["schedules"]++
	}
}

// cancelled records the answer to a cancellation. The broker also confirms one that comes too late and does nothing.
func (l *Ledger) cancelled(j *job, err error) {
	inTime := time.Until(j.due) > maxClockError && !l.skewed()
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.messages[j.id]
	if r.note("cancellation, in time %t: %s", inTime, result(err)); err != nil || !inTime {
		r.doubtful = true
		return
	}
	l.counts["cancellations"]++
	l.removeLocked(j.id, r)
}

func (l *Ledger) removeLocked(id string, r *record) {
	if !r.removed.IsZero() {
		l.options.OnFault(id+" was completed or cancelled twice", r.events...)
	}
	r.removed = time.Now()
}

// delivered judges a delivery on a connection that was opened at some time, and reports whether the message is known. A slow client may
// see a delivery long after the broker has made it, but that was not before the opening.
func (l *Ledger) delivered(d *delivery, opened time.Time) (known bool) {
	timely := !l.skewed()
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.messages[d.MessageID]
	if r == nil || string(d.Body) != d.MessageID || r.queue != strings.TrimSuffix(d.from.name, object.DeadLetterSuffix) {
		l.options.OnFault(fmt.Sprintf("%s delivers %s with the body %q, which nobody has sent there", d.from.name, d.MessageID, d.Body))
		return false
	}
	r.note("%s gets it from %s with the number %d and the count %d", d.client, d.from.name, *d.SequenceNumber, d.DeliveryCount)
	retried := d.isOrdinary() && !r.retryAt.IsZero() && d.DeliveryCount > r.abandoned
	switch {
	case d.taken:
		l.counts["deferred messages by number"]++
	case d.from.isSubQueue():
		l.counts["dead letters"]++
	case retried:
		l.counts["retries"]++
	}
	switch {
	case timely && r.due.Sub(d.at) > maxClockError:
		d.wrong = fmt.Sprintf("it came %v before it was due", r.due.Sub(d.at))
	case timely && retried && r.retryAt.Sub(d.at) > maxClockError:
		d.wrong = fmt.Sprintf("it came %v before the end of its back-off", r.retryAt.Sub(d.at))
	default:
		d.wrong = r.absence(d, opened)
	}
	if d.wrong != "" && l.options.Standalone {
		l.options.OnFault(fmt.Sprintf("%s was delivered, although %s", d.MessageID, d.wrong), r.events...)
	}
	return true
}

// absence returns why the message was out of a delivery's reach at a time, or "".
func (r *record) absence(d *delivery, at time.Time) string {
	switch {
	case !r.removed.IsZero() && r.removed.Before(at):
		return "it was completed or cancelled"
	case !r.deferred.IsZero() && r.deferred.Before(at) && d.isOrdinary():
		return "it was deferred"
	}
	return ""
}

// settled records the answer to a settlement that began at a time.
func (l *Ledger) settled(d *delivery, o outcome, began time.Time, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.messages[d.MessageID]
	if r.note("%s by %s, after %v: %s", o, d.client, time.Since(began).Round(time.Millisecond), result(err)); err != nil {
		r.doubtful = r.doubtful || o == completion
		return
	}
	if l.counts[string(o)+"s"]++; o == deadLettering { // go-amqp reports its refusal as a success
		return
	}
	if why := cmp.Or(d.wrong, r.absence(d, began)); why != "" {
		l.options.OnFault(fmt.Sprintf("the %s of %s was confirmed, although %s", o, d.MessageID, why), r.events...)
	}
	switch o {
	case completion:
		l.removeLocked(d.MessageID, r)
	case deferral:
		r.deferred = time.Now()
	case abandonment:
		r.abandoned, r.retryAt = d.DeliveryCount, began.Add(min(time.Duration(d.DeliveryCount)*minRetryDelay, maxRetryDelay))
	}
}

func result(err error) string {
	if err != nil {
		return err.Error()
	}
	return "confirmed"
}

// counter returns the highest number that was confirmed for a session.
func (l *Ledger) counter(session string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.counters[session]
}

// stored records a confirmed state. Before is the session's counter when the request began.
func (l *Ledger) stored(client, session string, n, before int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if other := l.owners[state{session, n}]; other != "" {
		l.options.OnFault(fmt.Sprintf("%s and %s have both stored %d in the session %s: it had two owners, or has lost its state", other, client, n, session))
	} else if n <= before {
		l.options.OnFault(fmt.Sprintf("%s has stored %d in the session %s, after %d was confirmed", client, n, session, before))
	}
	l.owners[state{session, n}], l.counters[session] = client, max(l.counters[session], n)
	l.counts[states]++
}

// MaxQueued returns how many messages may be in each queue and sub-queue.
func (l *Ledger) MaxQueued() map[string]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := map[string]int{}
	for _, r := range l.messages {
		if r.removed.IsZero() {
			all[r.queue]++
			all[r.queue+object.DeadLetterSuffix]++
		}
	}
	return all
}

// Counts are numbers of operations and refusals, by their names.
type Counts map[string]int

// The counts without which the checks say nothing.
const (
	sends       = "sends"
	completions = string(completion) + "s"
	states      = "session states"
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

// Check fails unless the clients have sent something, and worked on it. No single kind of work is certain on a busy machine.
func (n Counts) Check() error {
	if n[sends] == 0 || n[completions]+n[states] == 0 {
		return fmt.Errorf("the clients of Service Bus have done next to nothing: %v", n)
	}
	return nil
}
