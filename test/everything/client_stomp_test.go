package everything

import (
	"bufio"
	"fmt"
	"net"
	"strings"
)

func init() {
	protocols["stomp"] = protocol{"stomp", func(socket net.Conn, l login) (client, error) { return openSTOMP(socket, l) }}
	protocols["stomp-tx"] = protocol{"stomp", func(socket net.Conn, l login) (client, error) {
		c, err := openSTOMP(socket, l)
		if err != nil {
			return nil, err
		}
		c.transaction = "transaction:t\n"
		return committing{c}, c.begin()
	}}
}

// A clientSTOMP speaks STOMP 1.2. The bodies of this test have no NUL.
type clientSTOMP struct {
	socket      net.Conn
	in          *bufio.Reader
	transaction string   // the line of that header; empty without transactions
	early       []string // messages that came before an awaited frame
}

func openSTOMP(socket net.Conn, l login) (*clientSTOMP, error) {
	c := &clientSTOMP{socket: socket, in: bufio.NewReader(socket)}
	return c, c.ask("CONNECTED", "CONNECT\naccept-version:1.2\nhost:/\nlogin:%s\npasscode:%s\n\n", l.user, l.password)
}

func (c *clientSTOMP) write(format string, args ...any) error {
	_, err := fmt.Fprintf(c.socket, format+"\x00", args...)
	return err
}

func (c *clientSTOMP) expect(command string) (string, error) {
	for {
		frame, err := c.in.ReadString(0)
		switch frame = strings.Trim(frame, "\n\x00"); {
		case err != nil:
			return "", err
		case strings.HasPrefix(frame, command):
			return frame, nil
		case !strings.HasPrefix(frame, "MESSAGE"):
			return "", fmt.Errorf("got %q, want %s", frame, command)
		}
		c.early = append(c.early, frame)
	}
}

// ask sends a frame, and awaits the command of its response.
func (c *clientSTOMP) ask(response, format string, args ...any) error {
	if err := c.write(format, args...); err != nil {
		return err
	}
	_, err := c.expect(response)
	return err
}

func (c *clientSTOMP) begin() error    { return c.write("BEGIN\n%s\n", c.transaction) }
func (c *clientSTOMP) commit() error   { return c.end("COMMIT") }
func (c *clientSTOMP) rollBack() error { return c.end("ABORT") }

// end ends the transaction, and begins the next.
func (c *clientSTOMP) end(command string) error {
	if err := c.ask("RECEIPT", "%s\n%sreceipt:0\n\n", command, c.transaction); err != nil {
		return err
	}
	return c.begin()
}

func (c *clientSTOMP) send(m message) error {
	prefix := "/topic/"
	if m.toQueue {
		prefix = "/amq/queue/"
	}
	return c.ask("RECEIPT", "SEND\n%sdestination:%s\npersistent:%t\nreceipt:0\ncontent-length:%d\n\n%s", c.transaction, prefix+m.key, !m.transient, len(m.body), m.body)
}

func (c *clientSTOMP) subscribe(queue string) error {
	return c.write("SUBSCRIBE\nid:0\ndestination:/amq/queue/%s\nack:client-individual\nprefetch-count:%d\n\n", queue, prefetch)
}

func (c *clientSTOMP) receive() (delivery, error) {
	if len(c.early) == 0 {
		frame, err := c.expect("MESSAGE")
		if err != nil {
			return delivery{}, err
		}
		c.early = append(c.early, frame)
	}
	head, body, _ := strings.Cut(c.early[0], "\n\n")
	c.early = c.early[1:]
	_, id, _ := strings.Cut(head, "\nack:")
	id, _, _ = strings.Cut(id, "\n")
	return delivery{body: body, accept: func() error { return c.write("ACK\n%sid:%s\n\n", c.transaction, id) }}, nil
}
