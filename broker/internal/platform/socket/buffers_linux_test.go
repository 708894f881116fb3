package socket

import (
	"net"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/sockets"
)

// The kernel takes megabytes for a connection whose receiver has stopped reading, unless the buffers on both sides are limited.
func TestLimitBuffers(t *testing.T) {
	l := sockets.Listen(t)
	sender, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer sender.Close() //nolint:errcheck // the test has ended
	receiver, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer receiver.Close() //nolint:errcheck // the test has ended
	LimitBuffers(sender, 1000, 256<<20)
	LimitBuffers(receiver, 1000, 256<<20)
	if err := sender.SetWriteDeadline(time.Now().Add(200 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	if n, _ := sender.Write(make([]byte, 8<<20)); n > 3*minShare { // the write ends at its deadline
		t.Errorf("the kernel has taken %d bytes", n)
	}
}
