package network

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

func newNetwork(t *testing.T) (n *Network, first, second *Host) {
	if err := Check(); err != nil {
		t.Skip(err)
	}
	n, err := New(3)
	must.Succeed(t, err)
	return n, n.Hosts()[0], n.Hosts()[1]
}

func listen(t *testing.T, h *Host) (c net.PacketConn) {
	must.Succeed(t, h.do(func() (err error) {
		c, err = net.ListenPacket("udp4", h.Address.String()+":7")
		return err
	}))
	t.Cleanup(func() { must.Succeed(t, c.Close()) })
	must.Succeed(t, c.SetDeadline(time.Now().Add(20*time.Second)))
	return c
}

func send(t *testing.T, from, to net.PacketConn, text string) {
	t.Helper()
	_, err := from.WriteTo([]byte(text), to.LocalAddr())
	must.Succeed(t, err)
}

func expect(t *testing.T, c net.PacketConn, want string) {
	t.Helper()
	buffer := make([]byte, 100)
	size, _, err := c.ReadFrom(buffer)
	must.Succeed(t, err)
	if got := string(buffer[:size]); got != want {
		t.Fatalf("received %q, want %q", got, want)
	}
}

func TestCutDropsOneDirection(t *testing.T) {
	n, _, _ := newNetwork(t)
	defer n.Close()
	hosts := n.Hosts()
	a, b, c := listen(t, hosts[0]), listen(t, hosts[1]), listen(t, hosts[2])
	n.Cut(hosts[0], hosts[1])
	send(t, a, b, "dropped")
	send(t, b, a, "back")
	expect(t, a, "back")
	send(t, a, c, "routed after the dropped one")
	expect(t, c, "routed after the dropped one")
	n.Reconnect()
	send(t, a, b, "again")
	expect(t, b, "again")
}

func TestDelayKeepsTheOrder(t *testing.T) {
	n, from, to := newNetwork(t)
	defer n.Close()
	a, b := listen(t, from), listen(t, to)
	const latency = 50 * time.Millisecond
	n.Delay(from, to, latency)
	began := time.Now()
	send(t, a, b, "first")
	send(t, a, b, "second")
	expect(t, b, "first")
	if took := time.Since(began); took < latency {
		t.Errorf("the packet took %v, want at least %v", took, latency)
	}
	n.Delay(from, to, 0)
	send(t, a, b, "third")
	expect(t, b, "second")
	expect(t, b, "third")
}

func TestMountIsPrivateAndFills(t *testing.T) {
	n, h, _ := newNetwork(t)
	defer n.Close()
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	must.Succeed(t, h.Mount(dir, 1<<20))
	if err := os.WriteFile(h.Path(file), make([]byte, 2<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("writing beyond the size: %v, want ENOSPC", err)
	}
	must.Succeed(t, h.Resize(dir, 4<<20))
	must.Succeed(t, os.WriteFile(h.Path(file), make([]byte, 2<<20), 0o600))
	if _, err := os.Stat(file); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file outside the host: %v, want that it does not exist", err)
	}
}

func TestCloseKillsProcesses(t *testing.T) {
	n, h, _ := newNetwork(t)
	cmd := exec.Command("sleep", "20")
	must.Succeed(t, h.Start(cmd))
	n.Close()
	if err := cmd.Wait(); err == nil {
		t.Error("the process outlived its host")
	}
}
