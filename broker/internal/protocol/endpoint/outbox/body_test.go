package outbox

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"testing"
	"time"
	"unsafe"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/internal/testkit/sockets"
)

// drain closes a box and returns all that its peer gets.
func drain(t *testing.T, box *Outbox, there net.Conn) []byte {
	closed := make(chan struct{})
	go func() { // ends when the peer has closed its side
		defer close(closed)
		box.Close(time.Minute)
	}()
	got, err := io.ReadAll(there)
	if err = errors.Join(err, there.Close()); err != nil {
		t.Error(err)
	}
	<-closed
	return got
}

func TestBodiesKeepTheirPlaces(t *testing.T) {
	there, here := sockets.Pair(t)
	box, random := New(here, Options{Limit: 1 << 20, WriteTimeout: time.Minute}), rand.New(rand.NewPCG(1, 2))
	source, want := make([]byte, 3*maxChunk), []byte{}
	for i := range source {
		source[i] = byte(random.Uint32())
	}
	sizes := []int{0, 1, 100, MinBody - 1, MinBody, maxDirect, maxChunk - 1, maxChunk, maxChunk + 1, 2*maxChunk + 7}
	for range 100 {
		box.Append(func(dst []byte) []byte {
			for range random.IntN(4) {
				head, body := source[:1+random.IntN(9)], source[random.IntN(1000):][:sizes[random.IntN(len(sizes))]]
				dst, want = box.AppendBody(append(dst, head...), body), append(append(want, head...), body...)
			}
			return dst
		})
	}
	if got := drain(t, box, there); !bytes.Equal(got, want) || box.BytesWritten() != uint64(len(want)) || box.waiting.Load() != 0 {
		t.Errorf("the peer got %d bytes of %d, or other ones; %d count as written and %d as waiting", len(got), len(want), box.BytesWritten(), box.waiting.Load())
	}
}

func TestBodiesAreCountedWithoutACopy(t *testing.T) {
	there, here := sockets.Pair(t)
	var failure error
	box := New(here, Options{Limit: 2 << 20, OnError: func(err error) { failure = err }})
	account := budget.New(func() int64 { return 8 << 20 }).Open(budget.Connections, "ann")
	box.SetAccount(account)
	add := func(body []byte) bool {
		return box.Append(func(dst []byte) []byte { return box.AppendBody(append(dst, 'h'), body) })
	}

	box.Cork()
	if !add(make([]byte, 2<<20)) || len(box.buf) != 1 || !box.Full() || account.Used() < 2<<20 {
		t.Errorf("%d bytes are copied and %d counted; full: %v", len(box.buf), account.Used(), box.Full())
	}
	if add(make([]byte, 8<<20)) || !errors.Is(failure, budget.ErrExhausted) {
		t.Errorf("the box takes a body beyond its share: %v", failure)
	}
	box.Uncork()
	if got := drain(t, box, there); len(got) != 1+2<<20 || account.Used() != 0 {
		t.Errorf("the peer got %d bytes, and %d are still counted", len(got), account.Used())
	}
}

func TestAPanicLeavesNoBody(t *testing.T) {
	there, here := sockets.Pair(t)
	box := New(here, Options{Limit: 1 << 20})
	func() {
		defer func() { _ = recover() }()
		box.Append(func(dst []byte) []byte {
			box.AppendBody(append(dst, "head"...), make([]byte, maxChunk))
			panic("in fill")
		})
	}()
	box.Write([]byte("goodbye"))
	if got := drain(t, box, there); string(got) != "goodbye" {
		t.Errorf("the peer got %d bytes", len(got))
	}
}

func TestOtherTransportsGetCopies(t *testing.T) {
	here, _ := net.Pipe()
	if dst := New(here, Options{}).AppendBody(nil, make([]byte, maxChunk)); len(dst) != maxChunk {
		t.Errorf("%d bytes are in the buffer", len(dst))
	}
}

func TestAnOutboxFitsItsSizeClass(t *testing.T) {
	if size := unsafe.Sizeof(Outbox{}); size > 256 {
		t.Errorf("an outbox has %d bytes", size)
	}
}
