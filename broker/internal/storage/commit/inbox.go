package commit

import (
	"slices"
	"sync"
)

// inbox holds the operations that wait for the pipeline. Those with messages wait for room when too many bytes are
// in it; the others never wait, so that a pipeline and its log never wait for one another.
type inbox[S State] struct {
	mu     sync.Mutex
	filled sync.Cond // an operation came, or the inbox was closed
	room   sync.Cond // bytes were taken
	ops    []Op[S]
	bytes  int64
	limit  func() int64
	closed bool
}

func newInbox[S State](limit func() int64) *inbox[S] {
	b := &inbox[S]{limit: limit}
	b.filled.L, b.room.L = &b.mu, &b.mu
	return b
}

// put adds an operation. If the inbox is closed, it abandons the operation and returns false.
func (in *inbox[S]) put(o Op[S]) bool {
	n := o.Size()
	in.mu.Lock()
	for n > 0 && in.bytes > 0 && in.bytes+n > in.limit() && !in.closed {
		in.room.Wait()
	}
	if in.closed {
		in.mu.Unlock()
		o.Abandon()
		return false
	}
	in.ops = append(in.ops, o)
	in.bytes += n
	in.mu.Unlock()
	in.filled.Signal()
	return true
}

// putAlways adds an operation for which the pipeline itself waits, also when the inbox is closed.
func (in *inbox[S]) putAlways(o Op[S]) {
	in.mu.Lock()
	in.ops = append(in.ops, o)
	in.mu.Unlock()
	in.filled.Signal()
}

// take returns all operations, and waits for one if there is none. It returns false when the inbox is closed and empty, unless the
// pipeline expects something by putAlways. It reuses last.
func (in *inbox[S]) take(last []Op[S], expecting bool) ([]Op[S], bool) {
	clear(last)
	in.mu.Lock()
	defer in.mu.Unlock()
	for len(in.ops) == 0 {
		if in.closed && !expecting {
			return nil, false
		}
		in.filled.Wait()
	}
	ops := in.ops
	in.ops, in.bytes = last[:0], 0
	in.room.Broadcast()
	return ops, true
}

// expected is an operation of putAlways.
type expected interface{ expected() }

// takeExpected takes the next operation of putAlways out of its turn, and waits for one if there is none.
func (in *inbox[S]) takeExpected() Op[S] {
	in.mu.Lock()
	defer in.mu.Unlock()
	for i := 0; ; i++ {
		for i == len(in.ops) {
			in.filled.Wait()
		}
		if _, ok := in.ops[i].(expected); ok {
			o := in.ops[i]
			in.ops = slices.Delete(in.ops, i, i+1)
			return o
		}
	}
}

// takeAll takes some operations without bytes out of their turn. It does not wait.
func (in *inbox[S]) takeAll(which func(Op[S]) bool) (taken []Op[S]) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.ops = slices.DeleteFunc(in.ops, func(o Op[S]) bool {
		takes := which(o)
		if takes {
			taken = append(taken, o)
		}
		return takes
	})
	return taken
}

// close refuses further operations; those that wait are still taken.
func (in *inbox[S]) close() {
	in.mu.Lock()
	in.closed = true
	in.mu.Unlock()
	in.filled.Broadcast()
	in.room.Broadcast()
}
