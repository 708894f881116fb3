//go:build linux

package endpoint

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/internal/testkit/sockets"
)

// arrive has a buffer without memory read once, after a peer has written so many bytes. Previous is the size of the read before.
func arrive(t *testing.T, account *budget.Account, previous int32, size int) (in *Buffer, sent []byte) {
	t.Helper()
	near, far := sockets.Pair(t)
	for i := range size {
		sent = append(sent, byte(i%251))
	}
	if _, err := far.Write(sent); err != nil { // loopback carries it in one segment
		t.Fatal(err)
	}
	in = &Buffer{conn: near, account: account, n: previous}
	if err := in.receive(); err != nil {
		t.Fatal(err)
	}
	return in, sent
}

func TestOnlyABurstNeedsACountedBuffer(t *testing.T) {
	for size, counted := range map[int]int64{1: 0, smallBuffer - 1: 0, smallBuffer: bufferSize, 8 * smallBuffer: bufferSize} {
		for _, previous := range []int32{0, shortRead} {
			account := budget.New(func() int64 { return 1 << 30 }).Open(budget.Connections, "user")
			in, sent := arrive(t, account, previous, size)
			if !bytes.Equal(in.Unread(), sent) || account.Used() != counted {
				t.Errorf("one read brought %d bytes of %d, and counted %d instead of %d", len(in.Unread()), size, account.Used(), counted)
			}
			if in.release(); account.Used() != 0 {
				t.Errorf("%d bytes are counted after the release", account.Used())
			}
		}
	}
}

func TestABurstIsReadInPartsWhileMemoryIsShort(t *testing.T) {
	account := budget.New(func() int64 { return bufferSize / 2 }).Open(budget.Connections, "user")
	for _, previous := range []int32{0, shortRead} {
		in, sent := arrive(t, account, previous, 2*smallBuffer)
		if !bytes.Equal(in.Unread(), sent[:smallBuffer]) || account.Used() != 0 {
			t.Errorf("one read brought %d bytes, and counted %d", len(in.Unread()), account.Used())
		}
	}
}

func TestAReadThatFindsNothingKeepsNoMemory(t *testing.T) {
	account := budget.New(func() int64 { return 1 << 30 }).Open(budget.Connections, "user")
	near, far := sockets.Pair(t)
	in := &Buffer{conn: near, account: account}
	if !in.canWait() {
		t.Fatal("a TCP connection cannot wait without a buffer")
	}
	if ready, err := in.tryReceive(); ready || err != nil || in.buf != nil || account.Used() != 0 {
		t.Errorf("ready: %t, %v, with a buffer of %d bytes and %d counted", ready, err, len(in.buf), account.Used())
	}
	if err := far.Close(); err != nil {
		t.Fatal(err)
	}
	if err := in.receive(); !errors.Is(err, io.EOF) || len(in.Unread()) != 0 || account.Used() != 0 {
		t.Errorf("after the peer has closed: %v, with %d bytes unread and %d counted", err, len(in.Unread()), account.Used())
	}
}
