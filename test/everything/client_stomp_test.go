package everything

import (
	"bufio"
	"fmt"
	"net"
	"strings"
)

func init() { protocols["stomp"] = protocol{"stomp", openSTOMP} }

// A clientSTOMP speaks STOMP 1.2. The bodies of this test have no NUL.
type clientSTOMP struct {
	socket net.Conn
	in     *bufio.Reader
}

func openSTOMP(socket net.Conn, l login) (client, error) {
	c := &clientSTOMP{socket, bufio.NewReader(socket)}
	if err := c.write("CONNECT\naccept-version:1.2\nhost:/\nlogin:%s\npasscode:%s\n\n", l.user, l.password); err != nil {
		return nil, err
	}
	_, err := c.expect("CONNECTED")
	return c, err
}

func (c *clientSTOMP) write(format string, args ...any) error {
	_, err := fmt.Fprintf(c.socket, format+"\x00", args...)
	return err
}

func (c *clientSTOMP) expect(command string) (frame string, err error) {
	if frame, err = c.in.ReadString(0); err != nil {
		return "", err
	}
	if frame = strings.Trim(frame, "\n\x00"); !strings.HasPrefix(frame, command) {
		return "", fmt.Errorf("got %q, want %s", frame, command)
	}
	return frame, nil
}

func (c *clientSTOMP) send(m message) error {
	prefix := "/topic/"
	if m.toQueue {
		prefix = "/amq/queue/"
	}
	if err := c.write("SEND\ndestination:%s\npersistent:%t\nreceipt:0\ncontent-length:%d\n\n%s", prefix+m.key, !m.transient, len(m.body), m.body); err != nil {
		return err
	}
	_, err := c.expect("RECEIPT")
	return err
}

func (c *clientSTOMP) subscribe(queue string) error {
	return c.write("SUBSCRIBE\nid:0\ndestination:/amq/queue/%s\nack:client-individual\nprefetch-count:%d\n\n", queue, prefetch)
}

func (c *clientSTOMP) receive() (delivery, error) {
	frame, err := c.expect("MESSAGE")
	head, body, _ := strings.Cut(frame, "\n\n")
	_, id, _ := strings.Cut(head, "\nack:")
	id, _, _ = strings.Cut(id, "\n")
	return delivery{body: body, accept: func() error { return c.write("ACK\nid:%s\n\n", id) }}, err
}
