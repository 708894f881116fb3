package watchdog

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
)

const (
	labelKey      = "component"
	maxStackBytes = 12 << 10 // container runtimes split lines of the log at 16 KiB
	maxFrames     = 32
)

// Label marks the calling goroutine, and those that it starts, as a component's. It tells loops apart that run the same code.
func Label(name string) {
	pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels(labelKey, name)))
}

// LabelMark returns the Component.Mark of the goroutines that have called Label.
func LabelMark(name string) string { return fmt.Sprintf("%q:%q", labelKey, name) }

// A stack is a call stack that one or more goroutines share.
type stack struct {
	goroutines int
	parked     bool
	frames     []string // the innermost first
	rank       int      // the lowest is the most suspect
}

// stacks returns the stacks that best explain why the component with a mark is stuck. Go does not record who holds a lock, so the
// order is: goroutines with the mark that run, those that wait, others that run, and others that wait for a lock. Equal stacks appear
// once, and rare ones first: a lock has one holder and many waiters.
func stacks(mark string) string {
	var profile strings.Builder
	const bySite = 1
	if err := pprof.Lookup("goroutine").WriteTo(&profile, bySite); err != nil {
		return err.Error()
	}
	_, records, _ := strings.Cut(profile.String(), "\n")
	var suspects []stack
	for record := range strings.SplitSeq(strings.TrimSpace(records), "\n\n") {
		s := parseStack(record)
		switch marked := strings.Contains(record, mark); {
		case strings.Contains(record, "watchdog.(*Watchdog)."):
			continue
		case marked && !s.parked:
		case marked:
			s.rank = 1
		case !s.parked:
			s.rank = 2
		case strings.Contains(record, "Mutex"):
			s.rank = 3
		default:
			continue
		}
		suspects = append(suspects, s)
	}
	slices.SortStableFunc(suspects, func(a, b stack) int { return cmp.Or(a.rank-b.rank, a.goroutines-b.goroutines) })
	var out strings.Builder
	for i, s := range suspects {
		text := s.String()
		if i > 0 && out.Len()+len(text) > maxStackBytes {
			fmt.Fprintf(&out, "%d more stacks are in /v1/goroutines\n", len(suspects)-i)
			break
		}
		out.WriteString(text)
	}
	return out.String()
}

// parseStack reads a record of a goroutine profile:
//
//	COUNT @ PC PC …
//	# labels: {…}
//	#	PC	FUNCTION+OFFSET	FILE:LINE
func parseStack(record string) (s stack) {
	head, frames, _ := strings.Cut(record, "\n")
	if f := strings.Fields(head); len(f) > 2 {
		s.goroutines, _ = strconv.Atoi(f[0]) // zero if the format changes
		pc, _ := strconv.ParseUint(f[2], 0, 64)
		innermost, _ := runtime.CallersFrames([]uintptr{uintptr(pc)}).Next() // the lines below omit the runtime's own frames
		s.parked = innermost.Function == "runtime.gopark" || innermost.Function == "runtime.notetsleepg"
	}
	for line := range strings.Lines(frames) {
		if f := strings.Fields(line); len(f) >= 4 && f[1] != "labels:" && len(s.frames) < maxFrames {
			function, _, _ := strings.Cut(strings.Join(f[2:len(f)-1], " "), "+0x")
			s.frames = append(s.frames, path.Base(function)+" "+path.Base(f[len(f)-1]))
		}
	}
	return s
}

func (s stack) String() string {
	state := "running"
	if s.parked {
		state = "waiting"
	}
	return fmt.Sprintf("%d %s:\n  %s\n", s.goroutines, state, strings.Join(s.frames, "\n  "))
}
