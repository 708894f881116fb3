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
