package sim

// clock is the time of one machine, in milliseconds.
type clock struct {
	rate   int64 // of the monotonic clock, in thousandths
	offset int64 // of the wall clock, which jumps
}

// maxDrift is by how many thousandths a clock may be fast or slow.
const maxDrift = 40

func newClock(w *world) clock { return clock{rate: 1000 + w.between(-maxDrift, maxDrift)} }

func (c clock) monotonic(now int64) int64 { return now * c.rate / 1000 }

// wall returns the time of day. It is kept in step, unless it has jumped.
func (c clock) wall(now int64) int64 { return 1_800_000_000_000 + now + c.offset }
