package closedport

import (
	"errors"
	"net"
	"runtime"
	"syscall"
	"testing"
)

func TestAddressRefuses(t *testing.T) {
	conn, err := net.Dial("tcp", Address())
	if err == nil {
		conn.Close() //nolint:errcheck // done with it
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		t.Fatalf("dial %s: %v", Address(), err)
	}
	if l, err := net.Listen("tcp", Address()); err == nil {
		l.Close() //nolint:errcheck // done with it
		t.Fatalf("another listener took %s", Address())
	}
}

func TestReservedPortsAreChosenForNoOtherSocket(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux keeps a reservation")
	}
	listen := func(address string) string {
		l, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close() //nolint:errcheck // it has accepted nothing
		return l.Addr().String()
	}
	reserved := make(map[string]bool)
	for range 100 {
		reserved[listen(listen(Reserve(t)))] = true // twice, as after a restart
	}
	for range 3000 {
		if address := listen("127.0.0.1:0"); reserved[address] {
			t.Fatalf("the kernel chose %s", address)
		}
	}
}
