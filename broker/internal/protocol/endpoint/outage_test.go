package endpoint

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

var errNoQuorum = errors.New("no quorum")

func TestShortOutageDelaysClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, admitted := start(t), make(chan error, 1)
		var p *peer
		for name, c := range map[string]struct {
			then func()
			want error
		}{
			"it ends":          {func() { s.SetOutage(0, nil) }, nil},
			"it lasts":         {func() { s.SetOutage(5*time.Second, errNoQuorum) }, ErrUnavailable},
			"the broker stops": {func() { p.Stop(ErrShutdown) }, ErrUnavailable},
		} {
			p = connect(s)
			s.SetOutage(0, errNoQuorum)
			go func() { admitted <- p.Admit() }() // ends with c.then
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
	synctest.Test(t, func(t *testing.T) {
		s := start(t)
		p := connect(s, "open")
		if s.SetOutage(900*time.Millisecond, errNoQuorum); s.Blocked() != "" {
			t.Errorf("publishers are blocked at once: %s", s.Blocked())
		}
		if s.SetOutage(9*time.Second, errNoQuorum); s.Blocked() != "node is unavailable: no quorum" || p.End.Cause() != nil {
			t.Errorf("blocked by %q, stopped by %v", s.Blocked(), p.End.Cause())
		}
		s.SetOutage(10*time.Second, errNoQuorum)
		s.SetOutage(11*time.Second, errNoQuorum)
		if !errors.Is(p.End.Cause(), ErrUnavailable) || !errors.Is(p.End.Cause(), ErrShutdown) {
			t.Errorf("stopped by %v", p.End.Cause())
		}
	})
}
