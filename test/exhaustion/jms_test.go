package exhaustion

import (
	"bytes"
	"compress/zlib"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/openwire/command"
)

var jmsBehaviours = []behaviour{
	{"stomp-connections", 0, func(e *episode) {
		e.stomp(3000, func(s *stompConn) { s.frame("SUBSCRIBE\nid:1\ndestination:/topic/%s", e.unique()) })
	}},
	{"stomp-subscriptions", 0, func(e *episode) {
		e.stomp(30, func(s *stompConn) {
			s.repeat(5000, func(i int) {
				s.frame("SUBSCRIBE\nid:%d\ndestination:/queue/%s\nselector:%sa=2", i, e.id, strings.Repeat("a=1 OR ", 100))
				s.frame("SUBSCRIBE\nid:t%d\ndestination:/temp-queue/%[1]d", i)
			})
		})
	}},
	{"stomp-incomplete", 0, func(e *episode) {
		e.stomp(100, func(s *stompConn) {
			s.write([]byte("SEND\ndestination:/topic/t\n\n"))
			s.write(filler[:large])
		})
	}},
	{"stomp-transactions", 0, func(e *episode) {
		e.stomp(8, func(s *stompConn) {
			s.repeat(2000, func(i int) {
				s.frame("BEGIN\ntransaction:%d", i)
				s.send(fmt.Sprintf("destination:/queue/%s\ntransaction:%d", e.id, i), mib)
			})
		})
	}},
	{"stomp-backlog", 0, func(e *episode) {
		e.stomp(20, func(s *stompConn) { s.flood(func(int) { s.send("destination:/queue/"+e.id, large) }) })
	}},
	{"openwire-consumers", 0, func(e *episode) {
		e.openWire(60, func(o *openWireConn) {
			o.repeat(10_000, func(i int) {
				id := command.ID{Type: command.TypeConsumerID, Connection: filler[:500], Session: int64(i % 2000), Value: int64(i)}
				o.command(&command.ConsumerInfo{Consumer: id, Destination: o.queue, Prefetch: 1000})
			})
		})
	}},
	{"openwire-backlog", 0, func(e *episode) {
		e.openWire(20, func(o *openWireConn) {
			encoded := (&command.Message{Type: command.TypeBytesMessage, Destination: o.queue, Content: filler[:mib]}).Append(nil, command.NewestVersion)
			o.flood(func(int) { o.write(encoded) })
		})
	}},
	{"openwire-compressed", 0, func(e *episode) {
		var packed bytes.Buffer
		w := zlib.NewWriter(&packed)
		w.Write(filler[:large]) //nolint:errcheck // a buffer takes everything
		w.Close()               //nolint:errcheck // likewise
		e.openWire(20, func(o *openWireConn) {
			m := &command.Message{Type: command.TypeObjectMessage, Destination: o.queue, Compressed: true, Content: packed.Bytes()}
			o.flood(func(int) { o.command(m) })
		})
	}},
}

// activeMQConfiguration gives the first virtual host the destinations of ActiveMQ.
func activeMQConfiguration() []byte {
	return fmt.Appendf(nil, "activemq:\n  virtualHosts: [%s]\n", hostName(0))
}

func (c *conn) recordText(text string) {
	if strings.Contains(text, "limits.") {
		c.record(refusal, "%s", text)
	} else {
		c.record(other, "%s", text)
	}
}

type stompConn struct{ *conn }

func (e *episode) stomp(n int, act func(*stompConn)) {
	spawn(e, n, "stomp", func(c *conn) (*stompConn, error) {
		s := &stompConn{c}
		s.frame("CONNECT\naccept-version:1.2\nhost:%s\nlogin:%s\npasscode:%s", hostName(e.host), userName(e.user), password)
		s.flush()
		err := s.read()
		if err == nil {
			s.listen(s.read)
		}
		return s, err
	}, act)
}

func (s *stompConn) read() error {
	text, err := s.in.ReadString(0)
	if head, body, _ := strings.Cut(text, "\n\n"); strings.HasPrefix(head, "ERROR") {
		s.recordText(strings.TrimSuffix(body, "\x00"))
		return io.EOF
	}
	return err
}

func (s *stompConn) frame(format string, args ...any) {
	s.write(fmt.Appendf(nil, format+"\n\n\x00", args...))
}

func (s *stompConn) send(headers string, size int) {
	s.write(fmt.Appendf(nil, "SEND\n%s\ncontent-length:%d\n\n", headers, size))
	s.write(filler[:size])
	s.write([]byte{0})
}

type openWireConn struct {
	*conn
	queue command.Destination // of the episode
}

func (e *episode) openWire(n int, act func(*openWireConn)) {
	spawn(e, n, "openwire", func(c *conn) (*openWireConn, error) {
		o := &openWireConn{c, command.Destination{Type: command.TypeQueue, Name: []byte(e.id)}}
		o.write((&command.WireFormatInfo{Version: command.NewestVersion}).Append(nil))
		o.command(&command.ConnectionInfo{User: []byte(hostName(e.host) + ":" + userName(e.user)), Password: []byte(password)})
		o.flush()
		o.listen(o.read)
		return o, nil
	}, act)
}

func (o *openWireConn) command(c interface {
	Append([]byte, command.Version) []byte
}) {
	o.write(c.Append(nil, command.NewestVersion))
}

func (o *openWireConn) read() error {
	const sizeBytes = 4
	head, err := o.in.Peek(sizeBytes)
	if err != nil {
		return err
	}
	encoded := make([]byte, command.Size(head))
	if _, err = io.ReadFull(o.in, encoded); err != nil {
		return err
	}
	cmd, _, err := command.Read(encoded, math.MaxInt32)
	if cmd.Type == command.TypeConnectionError {
		o.recordText(strings.Map(func(r rune) rune { return max(r, ' ') }, strings.ToValidUTF8(string(cmd.Fields), "")))
		return io.EOF
	}
	return err
}
