package endpoint_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

var errNoQuorum = errors.New("no quorum")

func TestShortOutageDelaysClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, admitted := endpoint.New[*peer](), make(chan error, 1)
		var end endpoint.Ending
		for name, c := range map[string]struct {
			then func()
			want error
		}{
			"it ends":          {func() { s.SetOutage(0, nil) }, nil},
			"it lasts":         {func() { s.SetOutage(5*time.Second, errNoQuorum) }, endpoint.ErrUnavailable},
			"the broker stops": {func() { end.Begin(endpoint.ErrShutdown) }, endpoint.ErrUnavailable},
		} {
			end = endpoint.Ending{}
			s.SetOutage(0, errNoQuorum)
			go func() { admitted <- s.Admit(&end) }() // ends with c.then
			s.SetOutage(4*time.Second, errNoQuorum)
			if synctest.Wait(); len(admitted) > 0 {
				t.Fatalf("%s: the client has not waited: %v", name, <-admitted)
			}
			c.then()
			if err := <-admitted; !errors.Is(err, c.want) {
				t.Errorf("%s: got %v, want %v", name, err, c.want)
			}
		}
	})
}

func TestLongOutageEndsConnections(t *testing.T) {
	s, p := endpoint.New[*peer](), &peer{live: true, ended: make(chan struct{})}
	s.Add(p)
	if s.SetOutage(900*time.Millisecond, errNoQuorum); s.Blocked() != "" {
		t.Errorf("publishers are blocked at once: %s", s.Blocked())
	}
	if s.SetOutage(9*time.Second, errNoQuorum); s.Blocked() != "node is unavailable: no quorum" || p.cause != nil {
		t.Errorf("blocked by %q, stopped by %v", s.Blocked(), p.cause)
	}
	s.SetOutage(10*time.Second, errNoQuorum)
	s.SetOutage(11*time.Second, errNoQuorum) // a second Stop would panic
	if !errors.Is(p.cause, endpoint.ErrUnavailable) || !errors.Is(p.cause, endpoint.ErrShutdown) {
		t.Errorf("stopped by %v", p.cause)
	}
}
