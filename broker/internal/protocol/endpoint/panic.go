package endpoint

import (
	"log/slog"
	"net"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

// LogPanic logs why a connection stops when that is a panic in its code. Other causes are logged when the connection has
// ended.
func LogPanic(logger *slog.Logger, c slog.LogValuer, cause error) {
	if p, ok := cause.(*crash.Panic); ok {
		logger.Error("connection closed after an internal error; please report it", "connection", c, "panic", p.Value, "stack", string(p.Stack))
	}
}

// LogValue returns how a log names a connection: by its client and the listener that it came by.
func LogValue[C Connection](c C, conn net.Conn) slog.Value {
	attrs := []slog.Attr{slog.String("client", addressOf(conn.RemoteAddr())), slog.String("listener", addressOf(conn.LocalAddr()))}
	if c.Live() {
		s := c.State()
		attrs = append(attrs, slog.String("protocol", s.Protocol), slog.String("vhost", s.VirtualHost), slog.String("user", s.User), slog.String("clientID", s.ClientID))
	}
	return slog.GroupValue(attrs...)
}

func addressOf(a net.Addr) string {
	if a == nil {
		return ""
	}
	return a.String()
}
