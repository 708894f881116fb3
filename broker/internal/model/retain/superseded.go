package retain

import "strings"

// Superseded keeps a subscriber from ending with an old value: in a cluster a message is delivered live before the store has it, so a
// replay may read the message before it. Superseded notes the topics of live messages while replays are under way, and the replay of
// such a topic is skipped. The zero value is idle. It is not safe for concurrent use.
//
// A subscription does not reach all nodes at once. A live message from that time may be followed by one that only the store gets, so it
// must not count. Hence a replay has these steps:
//
//  1. The subscription is in force on all nodes.
//  2. Begin. The messages that the subscriber's queue has by now do not count for this replay.
//  3. The caller waits until the store has every retained message that was routed before, and then reads it.
//
// Deliveries are named by their IDs in the subscriber's queue, which rise; one that bypasses the queue has the ID zero.
type Superseded struct {
	holds   int               // calls of Begin and Hold without their Release
	replays []replay          // oldest first; those whose messages may still come
	noted   map[string]uint64 // by topic: the number of the newest replay for which a live message counts
	lastID  uint64            // of the last delivery from the queue
}

type replay struct {
	number uint64
	from   uint64 // the first ID in the queue that belongs to it
}

// maxNoted bounds the topics that are noted. The replay of further ones is not skipped.
const maxNoted = 1 << 16

// Begin begins a replay; nextID is the ID that the queue gives next. No page of an earlier replay may be read from now until the end
// of step 3. Release must follow.
func (s *Superseded) Begin(nextID uint64) {
	next := replay{number: 1, from: nextID}
	if n := len(s.replays); n > 0 {
		if next.number += s.replays[n-1].number; s.replays[n-1].from >= nextID {
			s.replays = s.replays[:n-1]
		}
	}
	s.replays = append(s.replays, next)
	s.holds++
}

// Hold keeps the notes for n more calls of Release. Replayed makes that call for a message that comes from the queue.
func (s *Superseded) Hold(n int) { s.holds += n }

// Release ends a hold. After the last one nothing is noted.
func (s *Superseded) Release() {
	if s.holds--; s.holds <= 0 {
		*s = Superseded{}
	}
}

// Live notes a message with the retain flag that is delivered as it was published.
func (s *Superseded) Live(topic string, id uint64) {
	number := s.replayOf(id)
	if old, ok := s.noted[topic]; number <= old || !ok && len(s.noted) >= maxNoted {
		return
	}
	if s.noted == nil {
		s.noted = make(map[string]uint64)
	}
	s.noted[strings.Clone(topic)] = number
}

// Replayed reports whether a message of a replay must be skipped.
func (s *Superseded) Replayed(topic string, id uint64) (skip bool) {
	number := s.replayOf(id)
	if number == 0 {
		return false
	}
	if skip = s.noted[topic] >= number; id != 0 {
		s.Release()
	}
	return skip
}

// replayOf returns the number of the replay that a delivery belongs to; zero for an earlier one, and for a redelivery.
func (s *Superseded) replayOf(id uint64) uint64 {
	switch {
	case len(s.replays) == 0:
		return 0
	case id == 0:
		return s.replays[len(s.replays)-1].number
	case id <= s.lastID || id < s.replays[0].from:
		return 0
	}
	for s.lastID = id; len(s.replays) > 1 && s.replays[1].from <= id; {
		s.replays = s.replays[1:]
	}
	return s.replays[0].number
}
