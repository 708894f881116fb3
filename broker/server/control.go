package server

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"syscall"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/listener"
)

// The control socket serves the admin API without a login, and stops the broker on request. Its directory admits only the user as
// whom the broker runs, and root. Both can read the data directory and signal the process, so the socket gives them no new right.

// listenControl opens the control socket, if there is one.
func (s *Server) listenControl(ctx context.Context) error {
	path := s.options.ControlSocket
	if path == "" {
		return nil
	}
	l, err := listenPrivately(ctx, path)
	if err != nil {
		return fmt.Errorf("control socket %s: %w: set TURNSTONE_CONTROL_SOCKET to a path in a new directory", path, err)
	}
	s.onStop(s.sockets.ServeControl(httpapi.WithLocalPeer(context.Background()), l, http.HandlerFunc(s.serveControl)))
	return nil
}

// listenPrivately listens in a directory that only the user of the process can enter. The directory protects the socket from
// its first moment, and also on systems that ignore the mode of a socket.
func listenPrivately(ctx context.Context, path string) (net.Listener, error) {
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	info, err := os.Lstat(dir)
	if err != nil {
		return nil, err
	}
	if owner, ok := info.Sys().(*syscall.Stat_t); !ok || int(owner.Uid) != os.Geteuid() || !info.IsDir() || info.Mode().Perm()&0o077 != 0 {
		return nil, fmt.Errorf("its directory must belong to user %d and have the mode 0700", os.Geteuid())
	}
	return listener.Listen(ctx, "unix", path)
}

func (s *Server) serveControl(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPost || r.URL.Path != "/stop" {
		s.api.ServeHTTP(w, r)
		return
	}
	s.logger.Info("stop requested on the control socket")
	s.actor("control socket").Change("stop requested")
	s.options.Stop()
	<-r.Context().Done() // the end of the connection tells the client that the data is closed
}
