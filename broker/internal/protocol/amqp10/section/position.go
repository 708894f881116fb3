package section

import "github.com/turnstone-mq/turnstone/broker/amqp10/frame"

// Progress returns how far the beginning of a message goes. 3 §3.4.1
func Progress(body []byte) (r frame.Received) {
	for rest := body; ; r.SectionNumber++ {
		_, n, err := frame.ReadValue(rest, storedLimits)
		if len(rest) == 0 || err != nil {
			r.SectionOffset = uint64(len(rest))
			return r
		}
		rest = rest[n:]
	}
}

// ReceivedOffset returns where in the beginning of a message the data continues that a sender resumes at a position.
func ReceivedOffset(p frame.Received, body []byte) (at int, ok bool) {
	rest := body
	for range p.SectionNumber {
		_, n, err := frame.ReadValue(rest, storedLimits)
		if len(rest) == 0 || err != nil {
			return 0, false
		}
		rest = rest[n:]
	}
	at = len(body) - len(rest)
	if p.SectionOffset > uint64(len(rest)) {
		return 0, false
	}
	return at + int(p.SectionOffset), true
}

// SentOffset returns the offset of a position in a message. For one within the header it returns the beginning: the remaining
// time to live in it has changed.
func SentOffset(p frame.Received, head, payload []byte) (at int, ok bool) {
	section := uint32(0)
	for _, part := range [...][]byte{head, payload} {
		for rest := part; len(rest) > 0; section++ {
			_, n, err := frame.ReadValue(rest, storedLimits)
			if err != nil {
				return 0, false
			}
			if section == p.SectionNumber {
				if p.SectionOffset > uint64(n) || section == 0 && p.SectionOffset > 0 && p.SectionOffset < uint64(n) {
					return 0, false
				}
				return at + int(p.SectionOffset), true
			}
			rest, at = rest[n:], at+n
		}
	}
	return at, section == p.SectionNumber && p.SectionOffset == 0
}
