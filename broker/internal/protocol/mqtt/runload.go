package mqtt

import "time"

// A runLoad estimates how much a reader has worked on a run of SUBSCRIBE and UNSUBSCRIBE packets, in units of loadUnit.
//
// The reader's turn cannot tell, because it includes waits for locks. Readers that contend would yield after each packet. While goroutines
// that have yielded are runnable, Go polls the network only every 10 ms, and all other clients would wait for that.
type runLoad uint8

const (
	loadUnit     = 10 * time.Microsecond // about the work for a small packet
	bytesPerUnit = 64
	unitsPerTurn = 32
)

// addPacket counts the work for a packet of a size.
func (l *runLoad) addPacket(size int) { l.add(time.Duration(1+size/bytesPerUnit) * loadUnit) }

// addSince counts the work since a time. It is for work that depends on the session or on retained messages, and not on the packet.
func (l *runLoad) addSince(begin time.Time) { l.add(time.Since(begin)) }

func (l *runLoad) add(work time.Duration) {
	*l = runLoad(min(int64(*l)+int64(work/loadUnit), unitsPerTurn))
}

// takeTurn reports whether the work fills a turn, and then begins the next one.
func (l *runLoad) takeTurn() bool {
	if *l < unitsPerTurn {
		return false
	}
	*l = 0
	return true
}
