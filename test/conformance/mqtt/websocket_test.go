package mqtt

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

func (b *broker) webSocket(t *testing.T) *websocket.Conn {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	t.Cleanup(cancel)
	ws, _, err := websocket.Dial(ctx, b.url("ws"), &websocket.DialOptions{Subprotocols: []string{"other", "mqtt"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ws.CloseNow() }) //nolint:errcheck // done with it
	return ws
}

// TestWebSocketFrames: a frame is no packet. One packet comes in as many frames as it has bytes, and then one frame has
// one and a half. A frame of text ends the connection. [MQTT-6.0.0-1], [MQTT-6.0.0-2], [MQTT-6.0.0-4]
func TestWebSocketFrames(t *testing.T) {
	b := start(t)
	ws := b.webSocket(t)
	if p := ws.Subprotocol(); p != "mqtt" {
		t.Errorf("subprotocol %q", p)
	}
	conn := websocket.NetConn(t.Context(), ws, websocket.MessageBinary)
	write := func(frame []byte) {
		t.Helper()
		if _, err := conn.Write(frame); err != nil {
			t.Fatal(err)
		}
	}
	for _, octet := range bytesOf(t, connectPacket) {
		write([]byte{octet})
	}
	write(bytesOf(t, "c0 00 82 06 0001 00"))
	write(bytesOf(t, "01 61 00 c0 00"))
	want := bytesOf(t, connackPacket+"d0 00 90 03 0001 00 d0 00")
	got := make([]byte, len(want))
	if _, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got % x, %v, want % x", got, err, want)
	}
	text := b.webSocket(t)
	if err := text.Write(t.Context(), websocket.MessageText, bytesOf(t, connectPacket)); err != nil {
		t.Fatal(err)
	}
	if _, _, err := text.Read(t.Context()); websocket.CloseStatus(err) != websocket.StatusUnsupportedData {
		t.Errorf("after a frame of text: %v", err)
	}
}

// Every reason for the end of a connection reaches its client, and then a close frame does.
func TestWebSocketLearnsWhyItEnds(t *testing.T) {
	for name, c := range map[string]struct {
		keepAlive uint16
		end       func(*broker, *observer)
		want      string
	}{
		"takeover": {0, func(b *broker, _ *observer) {
			site{b.t, "tcp", b.Address("mqtt")}.client(packet.V5, "c")
		}, "DISCONNECT 0x8e"},
		"silence":        {1, func(*broker, *observer) {}, "DISCONNECT 0x8d"},
		"protocol error": {0, func(_ *broker, o *observer) { o.send(&packet.Connect{Version: packet.V5}) }, "DISCONNECT 0x82"},
		"shutdown":       {0, func(b *broker, _ *observer) { b.stop() }, "DISCONNECT 0x8b"},
	} {
		t.Run(name, func(t *testing.T) {
			b := start(t)
			conn := websocket.NetConn(t.Context(), b.webSocket(t), websocket.MessageBinary)
			o := observe(t, conn, packet.Connect{Version: packet.V5, ClientID: "c", CleanStart: true, KeepAlive: c.keepAlive})
			c.end(b, o)
			if got := o.next(); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
			if _, err := o.in.ReadByte(); err != io.EOF { // which stands for a normal closure
				t.Errorf("got %v instead of a close frame", err)
			}
		})
	}
}

// A client that answers the close frame with the mere beginning of a frame does not keep its socket.
func TestWebSocketEndsWithoutTheClientsHelp(t *testing.T) {
	b := start(t)
	for _, protocol := range []string{"mqtt", "other"} {
		conn := process.Must(net.Dial("tcp", b.Address("ws")))
		t.Cleanup(func() { conn.Close() }) //nolint:errcheck // the broker has closed it
		process.Check(t, conn.SetDeadline(time.Now().Add(waitTimeout)))
		process.Must(fmt.Fprintf(conn, "GET /mqtt HTTP/1.1\r\nHost: broker\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"+
			"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Protocol: %s\r\n\r\n", protocol))
		in := bufio.NewReader(conn)
		process.Check(t, process.Must(http.ReadResponse(in, nil)).Body.Close())
		process.Must(conn.Write(bytesOf(t, "82 82 00000000 c000"))) // PINGREQ instead of CONNECT
		process.Must(in.ReadBytes(0x88))                            // the close frame
		process.Must(conn.Write(bytesOf(t, "82 e4 00000000")))
		if _, err := io.Copy(io.Discard, in); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("subprotocol %s: the socket stays open", protocol)
		}
	}
}
