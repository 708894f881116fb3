package endpoint

import (
	"math"
	"syscall"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/socket"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/turn"
)

const (
	// pause is the wait before a read. An idle runtime has no finer timers.
	pause = time.Millisecond
	// sampleTime is the length of a sample without pauses. They are tried if it had minReadsPerPause reads in the time of one, with at most
	// maxMeanRead bytes on average.
	sampleTime       = 64 * pause
	minReadsPerPause = 3
	maxMeanRead      = 4 << 10
	// trialTime is how long a reader pauses before it takes the next sample.
	trialTime = 1000 * pause
	// minShare is the part of the sample's rate that a trial must keep.
	minShare = 0.9
	// maxSetbacks limits the back-off: one of 1<<maxSetbacks suitable samples leads to a trial.
	maxSetbacks = 9
	// gatheredBytes is the size of a read that needs no pause after it.
	gatheredBytes = bufferSize / 2
	// lowWaterBytes is less, because some versions of Linux clamp the receive window to a mark that the buffer has no room for.
	lowWaterBytes = 16 << 10
)

// A Pacer lets the frames of a busy peer gather in the socket.
//
// Most client libraries write each frame separately. A reader that keeps up with one then pays a wake-up, two reads and a write for
// every message. A pause before each read shares these costs among many messages, as a network card moderates its interrupts.
//
// A peer that waits for each response would be slowed down instead. So the pacer compares the rate of bytes with pauses to a sample
// without them, ends a trial that costs throughput, and then tries again less and less often.
//
// A Pacer belongs to the reader. The zero value is ready for use.
type Pacer struct {
	link     uint64        // of the last frame
	began    time.Duration // of the sample or trial; see clock
	bytes    float32       // read since then
	reads    float32       // likewise
	baseline float32       // bytes per nanosecond of the sample before the trial; zero during a sample
	skipped  uint16        // suitable samples since the last trial
	setbacks uint8         // trials in a row that have lowered the rate
	mixed    bool          // the link has changed since the last read
}

var epoch = time.Now()

func clock() time.Duration { return time.Since(epoch) }

// Count records the link of a frame. A reader pauses only while one link is busy: the rate of a stream would hide that an exchange of
// requests and responses beside it has become slow.
func (p *Pacer) Count(link uint64) {
	if link != p.link {
		p.link, p.mixed = link, true
	}
}

func (p *Pacer) pausing() bool { return p.baseline > 0 }

// add records a read of n bytes.
func (p *Pacer) add(n int, now time.Duration) {
	p.reads++
	p.bytes += float32(n)
	switch took := now - p.began; {
	case p.mixed:
		p.restart(now, 0)
	case p.pausing():
		if p.endsTrial(took) {
			p.restart(now, 0)
		}
	case took >= sampleTime:
		p.restart(now, p.endSample(took))
	}
}

func (p *Pacer) restart(now time.Duration, baseline float32) {
	p.began, p.baseline, p.bytes, p.reads, p.mixed = now, baseline, 0, 0, false
}

// endSample returns the rate of the sample if a trial is due, and zero otherwise.
func (p *Pacer) endSample(took time.Duration) (baseline float32) {
	if p.reads < minReadsPerPause*float32(took/pause) || p.bytes > p.reads*maxMeanRead {
		return 0
	}
	if p.skipped++; p.skipped < 1<<p.setbacks {
		return 0
	}
	p.skipped = 0
	return p.bytes / float32(took)
}

// endsTrial reports whether the trial is over. Traffic comes in bursts, so a short trial may fall short by more than a whole one.
func (p *Pacer) endsTrial(took time.Duration) bool {
	share, whole := float64(p.bytes/float32(max(took, 1))/p.baseline), took >= trialTime
	switch {
	case whole && share >= minShare:
		p.setbacks = 0
	case whole, share < minShare-2/math.Sqrt(float64(took)/float64(pause)):
		p.setbacks = min(p.setbacks+1, maxSetbacks)
	default:
		return false
	}
	return true
}

// receive reads from a buffer that canWait, after a pause if the peer's traffic gains by one.
func (p *Pacer) receive(in *Buffer) error {
	if p.pausing() && in.n < gatheredBytes {
		if err := gather(in.raw); err != nil {
			return err
		}
		in.turn = turn.Begin() // the others have run meanwhile
	}
	err := in.receive()
	p.add(int(in.n), clock())
	return err
}

// gather pauses. Without the low-water mark each frame would still wake the runtime's poller.
func gather(raw syscall.RawConn) error {
	if err := setLowWater(raw, lowWaterBytes); err != nil {
		return err
	}
	time.Sleep(pause)
	return setLowWater(raw, 1)
}

func setLowWater(raw syscall.RawConn, bytes int) (err error) {
	if closed := raw.Control(func(fd uintptr) { err = socket.SetLowWater(fd, bytes) }); closed != nil {
		return closed
	}
	return err
}
