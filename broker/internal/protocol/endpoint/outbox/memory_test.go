package outbox

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

func TestBoxWithoutMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		var failure error
		box := New(here, Options{Limit: 100 << 20, OnError: func(err error) { failure = err }})
		account := budget.New(func() int64 { return 8 << 20 }).Open(budget.Connections, "ann")
		box.SetAccount(account)
		written, batch := 0, make([]byte, 256<<10)
		for !box.Full() && box.Write(batch) {
			written += len(batch)
		}
		if held := account.Used(); written == 0 || held < int64(written) || held > 6<<20 {
			t.Fatalf("%d bytes are counted for %d that wait", held, written)
		}
		if box.Write(make([]byte, 8<<20)) || !errors.Is(failure, budget.ErrExhausted) || box.Write([]byte("late")) {
			t.Fatalf("the box takes frames beyond its share: %v", failure)
		}
		box.AppendLast(func(dst []byte) []byte { return append(dst, "bye"...) })
		go box.Close(time.Minute) // ends when all is read
		got, err := io.ReadAll(there)
		if err != nil || len(got) != written+3 || !strings.HasSuffix(string(got), "bye") {
			t.Errorf("read %d bytes, want %d and the last frame: %v", len(got), written, err)
		}
		if synctest.Wait(); account.Used() != 0 {
			t.Errorf("%d bytes are counted for an idle box", account.Used())
		}
	})
}

// A producer need not ask for the memory of a small batch, however much the buffer grows for it.
func TestSmallBatchOutlastsAShortage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		box := New(here, Options{Limit: 100 << 20, OnError: func(err error) { t.Error(err) }})
		all := budget.New(func() int64 { return 64 << 20 })
		account := all.Open(budget.Connections, "ann")
		box.SetAccount(account)
		box.Write([]byte("the writer holds this"))
		synctest.Wait()
		box.Write(make([]byte, 1<<20))
		all.Open(budget.Connections, "ann").Add(60 << 20)
		before, written := account.Used(), 0
		for !box.Full() && box.Write(make([]byte, 1000)) {
			written += 1000
		}
		if !box.Write([]byte("a response")) || account.Used() > before+int64(written)+alwaysFits {
			t.Errorf("%d bytes are counted for %d more", account.Used()-before, written)
		}
		go box.Close(time.Minute) // ends when all is read
		if _, err := io.ReadAll(there); err != nil {
			t.Error(err)
		}
	})
}
