package link

import (
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

const (
	// rateInterval is the shortest time over which a rate is measured.
	rateInterval = time.Second
	// logInterval is the shortest time between two warnings of one flow.
	logInterval = 30 * time.Second
	// maxErrorBytes bounds the text of an error, in which a peer has a say.
	maxErrorBytes = 1024
)

// A progress is the state and the counts of a flow. Its methods are safe for concurrent use.
type progress struct {
	logger *slog.Logger
	noun   string // link or rule

	mu       sync.Mutex // guards the rest
	now      client.LinkProgress
	ready    int // messages that wait at the source
	sampled  time.Time
	moved    uint64 // at that time
	loggedAt time.Time
	warned   bool // the log has a failure, and not yet its end
}

func (p *progress) begin(logger *slog.Logger, noun string) {
	p.logger, p.noun, p.sampled = logger, noun, time.Now()
	p.now = client.LinkProgress{State: client.LinkStarting, Since: p.sampled}
}

// update changes the counts.
func (p *progress) update(change func(*client.LinkProgress)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sampleLocked()
	change(&p.now)
}

func (p *progress) sampleLocked() {
	if elapsed := time.Since(p.sampled); elapsed >= rateInterval {
		p.now.Rate = math.Round(10*float64(p.now.Moved-p.moved)/elapsed.Seconds()) / 10
		p.sampled, p.moved = p.sampled.Add(elapsed), p.now.Moved
	}
}

func (p *progress) setReady(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ready = n
}

// enter sets a state without an error.
func (p *progress) enter(state client.LinkState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.now.State == state {
		return
	}
	if p.now.State, p.now.Since = state, time.Now(); p.warned {
		p.warned = false
		p.logger.Info(p.noun + " works again")
	}
}

// fail records a failed attempt.
func (p *progress) fail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.now.State != client.LinkRetrying {
		p.now.State, p.now.Since = client.LinkRetrying, time.Now()
	}
	p.now.Errors++
	p.warned = p.noteLocked("fails, and tries again", err) || p.warned
}

// warn records a failure that leaves the flow running.
func (p *progress) warn(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.now.Errors++
	p.noteLocked("works only in part, and tries the rest again", err)
}

// giveUp counts a message that was set aside, dead-lettered or dropped.
func (p *progress) giveUp(refusal error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.now.Refused++
	p.noteLocked("gives up messages that it cannot pass on", refusal)
}

// loop counts messages that have passed too many links.
func (p *progress) loop(messages int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.now.Looped += uint64(messages)
	p.noteLocked("stops messages in a loop", errLooped)
}

// note records the failure of a message that a rule's error action has taken.
func (p *progress) note(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.noteLocked("passes messages to its error action", err)
}

// noteLocked makes an error the last one, and logs it unless the log has a recent one.
func (p *progress) noteLocked(text string, err error) (logged bool) {
	p.now.Error, p.now.ErrorAt = shorten(err), time.Now()
	if logged = p.now.ErrorAt.Sub(p.loggedAt) >= logInterval; logged {
		p.loggedAt = p.now.ErrorAt
		p.logger.Warn(p.noun+" "+text, "error", p.now.Error)
	}
	return logged
}

func shorten(err error) string {
	text := err.Error()
	return strings.ToValidUTF8(text[:min(len(text), maxErrorBytes)], "?")
}

// settle is fail, or without an error the idle state, which every flow outranks.
func (p *progress) settle(err error) {
	if err != nil {
		p.fail(err)
	} else {
		p.enter(client.LinkIdle)
	}
}

// inherit adds the totals of a flow that has ended, so that a link's totals never fall.
func (p *progress) inherit(ended client.LinkProgress) {
	p.mu.Lock()
	defer p.mu.Unlock()
	include(&p.now, client.LinkProgress{
		State: client.LinkIdle, Error: ended.Error, ErrorAt: ended.ErrorAt, Errors: ended.Errors, Moved: ended.Moved, Refused: ended.Refused, Looped: ended.Looped,
	})
	p.moved += ended.Moved
}

func (p *progress) snapshot() client.LinkProgress {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sampleLocked()
	out := p.now
	out.Lag = p.ready + out.InFlight
	return out
}

// severity orders the states, from the one that says least about a link.
var severity = []client.LinkState{client.LinkIdle, client.LinkRunning, client.LinkStarting, client.LinkRetrying}

// include adds a flow's progress to its link's progress.
func include(sum *client.LinkProgress, p client.LinkProgress) {
	worse := slices.Index(severity, p.State) - slices.Index(severity, sum.State)
	if p.Error != "" && (p.State == client.LinkRetrying && worse > 0 || p.ErrorAt.After(sum.ErrorAt) && (worse >= 0 || sum.State != client.LinkRetrying)) {
		sum.Error, sum.ErrorAt = p.Error, p.ErrorAt
	}
	if worse > 0 {
		sum.State, sum.Since = p.State, p.Since
	}
	sum.Errors, sum.Moved, sum.Refused, sum.Looped = sum.Errors+p.Errors, sum.Moved+p.Moved, sum.Refused+p.Refused, sum.Looped+p.Looped
	sum.Rate, sum.InFlight, sum.Lag = sum.Rate+p.Rate, sum.InFlight+p.InFlight, sum.Lag+p.Lag
	if p.Remaining != nil {
		sum.Remaining = p.Remaining
	}
}
