package amqp091

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/stream"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// dial returns a connection that has logged in.
func (e *End) dial(ctx context.Context, h handler) (c *conn, err error) {
	err = e.Dialer.Dial(ctx, "amqp", func(_ context.Context, socket net.Conn, u *url.URL) error {
		c = &conn{Conn: stream.New(socket, e.Logger), frameMax: maxFrame}
		return e.handshake(c, u)
	})
	if err != nil {
		return nil, err
	}
	e.peer.Store(&c.peer)
	c.start(h, e.End.Heartbeat())
	return c, nil
}

// handshake logs in, and opens the virtual host. §2.2.4
func (e *End) handshake(c *conn, u *url.URL) error {
	c.peer = peer{location: u.Scheme + "://" + u.Host, vhost: cmp.Or(e.End.VirtualHost, object.DefaultVirtualHost)}
	if strings.HasPrefix(u.Scheme, "amqp") && len(u.Path) > 1 {
		c.peer.location, c.peer.vhost = c.peer.location+u.EscapedPath(), u.Path[1:]
	}
	greeting, err := exchange[*frame.ConnectionStart](c, []byte(frame.ProtocolHeader))
	if err != nil {
		return err
	}
	if name, ok := greeting.ServerProperties.Lookup("cluster_name"); ok && name.Kind == frame.LongString {
		c.peer.cluster = frame.Shorten(string(name.Raw))
	}
	tune, err := exchange[*frame.ConnectionTune](c, frame.AppendMethod(nil, 0, e.login()))
	if err != nil && e.End.Username == "" && e.End.TLS.Certificate == "" {
		return fmt.Errorf("the link has no username, and has tried guest: %w", err)
	} else if err != nil {
		return err
	}
	if tune.FrameMax != 0 {
		c.frameMax = int(min(max(tune.FrameMax, frame.MinMax), maxFrame))
	}
	tuned := frame.AppendMethod(nil, 0, &frame.ConnectionTuneOk{ChannelMax: channel, FrameMax: uint32(c.frameMax), Heartbeat: uint16(e.End.Heartbeat() / time.Second)})
	_, err = exchange[*frame.ConnectionOpenOk](c, frame.AppendMethod(tuned, 0, &frame.ConnectionOpen{VirtualHost: c.peer.vhost}))
	return err
}

// exchange is one step of the handshake: it writes bytes, and reads their answer of type M.
func exchange[M frame.Method](c *conn, request []byte) (m M, err error) {
	if err := c.Write(request); err != nil {
		return m, err
	}
	for {
		src, err := c.Next(frameSize)
		if err != nil {
			return m, err
		}
		id, f, err := readFrame(src)
		if err != nil {
			return m, err
		}
		if f.Type == frame.TypeHeartbeat {
			continue
		}
		answer, err := readMethod(id, f)
		m, ok := answer.(M)
		if err == nil && !ok {
			err = fmt.Errorf("the broker has answered with an unexpected %v", id)
		}
		return m, err
	}
}

func (e *End) login() *frame.ConnectionStartOk {
	m := &frame.ConnectionStartOk{Locale: "en_US", Mechanism: "EXTERNAL", ClientProperties: frame.NewTable(map[string]any{
		"product": "Turnstone", "connection_name": e.Name(),
		"capabilities": map[string]any{"authentication_failure_close": true, "basic.nack": true, "consumer_cancel_notify": true, "publisher_confirms": true},
	})}
	if user, password := e.End.Username, e.End.Password; user != "" || e.End.TLS.Certificate == "" {
		if user == "" {
			user, password = "guest", cmp.Or(password, "guest") // the defaults of an AMQP URI
		}
		m.Mechanism, m.Response = "PLAIN", []byte("\x00"+user+"\x00"+password)
	}
	return m
}
