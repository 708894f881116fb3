package pattern

import "regexp/syntax"

// The memory of package regexp, in bytes, with the slack of slices that have grown.
const (
	baseBytes        = 1024
	instructionBytes = 192 // in both forms of the program, and in a matcher
	rangeBytes       = 16  // of characters, in a class or in a table of the one-pass form
	captureBytes     = 16  // for each instruction: a matcher may have a thread at each
)

// maxOnePassBytes bounds the one-pass form of a program, in which each instruction has its own table of the characters that may come
// next. Making the tables can take cubic time, so a program with larger ones goes without that form.
const maxOnePassBytes = 64 << 10

// A program counts the parts of a compiled expression.
type program struct {
	readers int64 // instructions that read a character
	links   int64 // the other instructions
	ranges  int64 // of all readers

	// These are counted once, however often they are repeated.
	targets  int64 // ranges of the readers to which a link can lead
	captures int64
}

// size returns an upper estimate of the program's memory.
func (p program) size() int64 {
	size := baseBytes + p.instructions()*(instructionBytes+p.captures*captureBytes) + p.targets*rangeBytes
	if tables := p.onePassBytes(); tables <= maxOnePassBytes {
		size += tables
	}
	return size
}

func (p program) instructions() int64 { return p.readers + p.links }

func (p program) onePassBytes() int64 { return (p.ranges + p.links*p.targets) * rangeBytes }

// programOf cannot overflow: the parser refuses repetitions whose counts multiply to more than 1,000.
func programOf(e *syntax.Regexp) (p program) {
	for _, sub := range e.Sub {
		s := programOf(sub)
		p = program{p.readers + s.readers, p.links + s.links, p.ranges + s.ranges, p.targets + s.targets, p.captures + s.captures}
	}
	switch e.Op {
	case syntax.OpLiteral:
		n, cases := int64(len(e.Rune)), int64(1)
		if e.Flags&syntax.FoldCase != 0 {
			cases = 4 // no letter has more
		}
		return program{readers: n, ranges: n * cases, targets: cases}
	case syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		n := max(2, int64(len(e.Rune)/2))
		return program{readers: 1, ranges: n, targets: n}
	case syntax.OpConcat:
	case syntax.OpAlternate:
		p.links += int64(len(e.Sub))
	case syntax.OpCapture:
		p.links, p.captures = p.links+2, p.captures+1
	case syntax.OpRepeat:
		copies, optional := int64(max(1, e.Min, e.Max)), int64(max(2, e.Max-e.Min))
		p.readers, p.links, p.ranges = p.readers*copies, p.links*copies+optional, p.ranges*copies
	default:
		p.links++
	}
	return p
}
