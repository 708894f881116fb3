package endpoint

import "time"

// Heartbeat tracks the traffic of one connection for a caller that checks it at equal intervals. Times are in intervals.
type Heartbeat struct {
	written uint64 // bytes that had been written at the last check
	silent  int64  // intervals without a byte from the peer
	idle    int64  // intervals without a byte to the peer
}

// Silence returns for how many intervals nothing has come from the peer; heard reports whether something came in the last
// one.
func (p *Heartbeat) Silence(heard bool) int64 {
	if p.silent++; heard {
		p.silent = 0
	}
	return p.silent
}

// Due reports whether to send a heartbeat because nothing was written for after intervals. Written is the total of bytes
// written to the peer.
func (p *Heartbeat) Due(written uint64, after int64) bool {
	if written != p.written {
		p.written, p.idle = written, 0
		return false
	}
	if p.idle++; p.idle < after {
		return false
	}
	p.idle = 0
	return true
}

// EverySecond calls onTick once a second until Stopping is closed, with the count of calls, and with whether the generation is another
// one than at the call before.
func (s *Connections[C]) EverySecond(generation func() uint64, onTick func(second uint32, changed bool)) {
	t := time.NewTicker(time.Second)
	defer t.Stop()
	before := generation()
	for second := uint32(1); ; second++ {
		select {
		case <-s.Stopping():
			return
		case <-t.C:
		}
		now := generation()
		onTick(second, now != before)
		before = now
	}
}
