package stomp_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/jms/jmstest"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/stomp"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/broker/stomp/frame"
	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
)

// A client speaks in frames.
type client struct {
	testing.TB
	conn     *net.TCPConn
	decoder  frame.Decoder
	in       []byte
	messages []frame.Frame // that it has read
}

func (c *client) write(text string) {
	c.Helper()
	_, err := io.WriteString(c.conn, text)
	jmstest.Check(c, err)
}

// next reads a frame; its command is nil when the connection has ended.
func (c *client) next() (f frame.Frame) {
	c.Helper()
	for chunk := make([]byte, 64<<10); ; {
		c.in = c.in[frame.SkipHeartbeats(c.in):]
		n, err := c.decoder.Read(c.in, frame.Limits{HeadBytes: 1 << 20, Headers: 100, BodyBytes: 1 << 24}, &f)
		if jmstest.Check(c, err); n > 0 {
			c.in = c.in[n:]
			return f
		}
		if n, err = c.conn.Read(chunk); err == io.EOF {
			return frame.Frame{}
		}
		jmstest.Check(c, err)
		c.in = append(c.in, chunk[:n]...)
	}
}

// request sends frames, of which the last asks for a receipt, and returns the commands of the frames before that receipt.
func (c *client) request(frames string) (before []string) {
	c.Helper()
	c.write(frames)
	for f := c.next(); string(f.Command) != "RECEIPT"; f = c.next() {
		if string(f.Command) != "MESSAGE" {
			c.Fatalf("got %q", f)
		}
		before = append(before, string(f.Get("ack")))
	}
	return before
}

func connect(t testing.TB, b *jmstest.Broker) *client {
	c := &client{TB: t, conn: b.Dial(t)}
	c.write("CONNECT\naccept-version:1.2\nlogin:ann\npasscode:secret\n\n\x00")
	if f := c.next(); string(f.Command) != "CONNECTED" {
		t.Fatalf("got %q", f)
	}
	c.decoder.Version = frame.V12
	return c
}

// varying matches what differs between two runs.
var varying = regexp.MustCompile(`T_\w+\.|session-\d+|\b1\d{12}\b|turnstone-[A-Z2-7]{12}-\w+|ID(:|\\c)[A-Z2-7]{26}`)

// reference matches a header of an earlier message.
var reference = regexp.MustCompile(`\$(\d+)\.([a-z-]+)`)

// TestScenarios runs testdata/*.txt. The commands are:
//
//	apply KIND VHOST NAME JSON       declares an object; the virtual host - is none
//	CLIENT COMMAND name:value… | BODY  sends a frame; the first one connects. ~ is a space, and $2.ack a header of the client's second message
//	CLIENT read N                    prints the next frames as they are on the wire, or that the connection has ended
func TestScenarios(t *testing.T) {
	golden.Scenarios(t, func(t *testing.T) func(string) string {
		b, clients := jmstest.Start(t, stomp.Protocol, jmstest.Config()), make(map[string]*client)
		return func(commands string) (out string) {
			for _, line := range golden.Lines(commands) {
				head, body, _ := strings.Cut(line, " | ")
				switch words := strings.Fields(head); {
				case words[0] == "apply":
					hubtest.Put(t, b.Hub, object.Kind(words[1]), strings.TrimPrefix(words[2], "-"), words[3], json.RawMessage(strings.Join(words[4:], " ")))
				case words[1] == "read":
					out += clients[words[0]].print(words[0], words[2])
				default:
					if clients[words[0]] == nil {
						clients[words[0]] = &client{TB: t, conn: b.Dial(t)}
					}
					clients[words[0]].send(words[1:], body)
				}
			}
			return varying.ReplaceAllString(out, "…")
		}
	})
}

func (c *client) send(lines []string, body string) {
	head := strings.ReplaceAll(strings.Join(lines, "\n"), "~", " ")
	c.write(reference.ReplaceAllStringFunc(head, func(text string) string {
		parts := reference.FindStringSubmatch(text)
		i, _ := strconv.Atoi(parts[1])
		return string(c.messages[i-1].Get(parts[2]))
	}) + "\n\n" + body + "\x00")
}

func (c *client) print(name, count string) (out string) {
	n, _ := strconv.Atoi(count)
	for range n {
		f := c.next()
		if f.Command == nil {
			return out + name + " is disconnected\n"
		}
		if out += fmt.Sprintf("%s %s", name, f.Command); string(f.Command) == "MESSAGE" {
			c.messages = append(c.messages, f)
		}
		for _, h := range f.Headers {
			if string(f.Command) != "ERROR" || string(h.Name) == "receipt-id" || string(h.Name) == "version" {
				out += fmt.Sprintf(" %s:%s", h.Name, h.Value)
			}
		}
		if len(f.Body) > 0 {
			out += " | " + string(f.Body)
		}
		out += "\n"
	}
	return out
}

func TestMemoryIsCountedAndReturned(t *testing.T) {
	b := jmstest.Start(t, stomp.Protocol, jmstest.Config())
	c := connect(t, b)
	const consumers, slack = 500, 100 << 10 // buffers come and go
	var subscribe, unsubscribe strings.Builder
	for i := range consumers {
		fmt.Fprintf(&subscribe, "SUBSCRIBE\nid:%d\ndestination:/queue/q\nack:client\nselector:a = %d\n\n\x00BEGIN\ntransaction:%[1]d\n\n\x00", i, i)
		fmt.Fprintf(&subscribe, "SEND\ndestination:/queue/q\ntransaction:%d\n\n\x00", i)
		fmt.Fprintf(&unsubscribe, "UNSUBSCRIBE\nid:%d\n\n\x00ABORT\ntransaction:%[1]d\n\n\x00", i)
	}
	const last = "SEND\ndestination:/topic/t\nreceipt:r\n\n\x00"
	for range 3 {
		if c.request(subscribe.String() + last); b.ConnectionBytes() < consumers*5<<10 {
			t.Fatalf("%d bytes are counted for %d consumers and transactions", b.ConnectionBytes(), consumers)
		}
		if c.request(unsubscribe.String() + last); b.ConnectionBytes() > slack {
			t.Fatalf("%d bytes stay counted", b.ConnectionBytes())
		}
	}
}

func TestMessagesAreNotAllocated(t *testing.T) {
	c := connect(t, jmstest.Start(t, stomp.Protocol, jmstest.Config()))
	const n = 2000
	c.request("SUBSCRIBE\nid:1\ndestination:/topic/t\nselector:FALSE\nreceipt:r\n\n\x00")
	batch := strings.Repeat("SEND\ndestination:/topic/u\ncolor:red\npersistent:true\n\nbody\x00", n) + "SEND\ndestination:/topic/u\nreceipt:r\n\n\x00"
	if allocs := testing.AllocsPerRun(5, func() { c.request(batch) }); allocs > n/10 {
		t.Errorf("%.0f allocations for %d messages", allocs, n)
	}
}

// FuzzConnection sends anything over a connection that holds a message. The broker must end the connection or go on, without a panic.
func FuzzConnection(f *testing.F) {
	for _, frames := range []string{
		"SEND\ndestination:/queue/a,/topic/b\nreply-to:/temp-queue/r\nexpires:1\nAMQ_SCHEDULED_DELAY:1\ncontent-length:1\n\n\x00\x00",
		"SUBSCRIBE\nid:2\ndestination:/queue/>\nbrowser:true\nselector:a > 1\n\n\x00UNSUBSCRIBE\nid:2\n\n\x00",
		"BEGIN\ntransaction:t\n\n\x00NACK\nid:T_1.1.1\ntransaction:t\n\n\x00COMMIT\ntransaction:t\nreceipt:r\n\n\x00DISCONNECT\n\n\x00",
	} {
		f.Add(frames)
	}
	b := jmstest.Start(f, stomp.Protocol, jmstest.Config())
	f.Fuzz(func(t *testing.T, input string) {
		c := connect(t, b)
		c.write("SEND\ndestination:/temp-queue/q\n\n\x00SUBSCRIBE\nid:1\ndestination:/temp-queue/q\nack:client\n\n\x00")
		io.WriteString(c.conn, input) //nolint:errcheck // the broker may have ended the connection
		c.conn.CloseWrite()           //nolint:errcheck // likewise
		if answers, _ := io.ReadAll(c.conn); strings.Contains(string(answers), "internal error") && !strings.Contains(input, "internal error") {
			t.Errorf("got %q", answers)
		}
	})
}
