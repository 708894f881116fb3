// Package stomp is the smallest client of STOMP 1.2 that a load needs: send with receipts, subscribe and acknowledge. Like the client of
// AMQP it handles all frames of a read at once, and writes many with one call.
package stomp

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/turnstone-mq/turnstone/test/bench/wire"
)

// Client is one connection, with at most one subscription.
type Client struct {
	conn   net.Conn
	reader *wire.Reader // nil until the first read, so that an idle client has no buffer
	out    []byte
}

const (
	requestTimeout = 30 * time.Second
	maxResponse    = 1024
	maxBody        = 1 << 20
)

// Dial connects, without heart-beats.
func Dial(address, user, password, vhost string) (*Client, error) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	c := &Client{conn: conn}
	if err := c.request("CONNECTED", "CONNECT\naccept-version:1.2\nhost:%s\nlogin:%s\npasscode:%s", vhost, user, password); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return c, nil
}

// request sends a frame without a body, and awaits a frame with the wanted command. No messages may be under way.
func (c *Client) request(want, format string, args ...any) error {
	c.out = fmt.Appendf(c.out, format+"\n\n\x00", args...)
	if err := errors.Join(c.Flush(), c.conn.SetReadDeadline(time.Now().Add(requestTimeout))); err != nil {
		return err
	}
	response := make([]byte, 0, maxResponse)
	for len(response) < maxResponse && bytes.IndexByte(response, 0) < 0 {
		n, err := c.conn.Read(response[len(response):maxResponse])
		if err != nil {
			return fmt.Errorf("await %s: %w", want, err)
		}
		response = response[:len(response)+n]
	}
	if !bytes.HasPrefix(bytes.TrimLeft(response, "\n"), []byte(want)) {
		return fmt.Errorf("refused by the broker: %q", response)
	}
	return c.conn.SetReadDeadline(time.Time{})
}

// Subscribe begins to receive with the mode client-individual. RabbitMQ and ActiveMQ each have their own header for the prefetch.
func (c *Client) Subscribe(destination string, prefetch int) error {
	return c.request("RECEIPT", "SUBSCRIBE\nid:0\ndestination:%s\nack:client-individual\nprefetch-count:%d\nactivemq.prefetchSize:%[2]d\nreceipt:0",
		destination, prefetch)
}

// Send buffers a persistent message for Flush, and asks for a receipt with its number.
func (c *Client) Send(destination string, body []byte, number uint64) {
	c.out = append(append(c.out, "SEND\npersistent:true\ndestination:"...), destination...)
	c.out = strconv.AppendUint(append(c.out, "\nreceipt:"...), number, 10)
	c.out = strconv.AppendInt(append(c.out, "\ncontent-length:"...), int64(len(body)), 10)
	c.out = append(append(append(c.out, "\n\n"...), body...), 0)
}

// Flush writes the buffered messages or acknowledgements with one write.
func (c *Client) Flush() error {
	_, err := c.conn.Write(c.out)
	c.out = c.out[:0]
	return err
}

// Confirmed waits for bytes and returns how many receipts they bring.
func (c *Client) Confirmed() (n int, err error) {
	err = c.read("RECEIPT", func(_, _ []byte) { n++ })
	return n, err
}

// Receive waits for bytes and calls fn for each message that they bring. It buffers an ACK for each, for Flush.
func (c *Client) Receive(fn func(body []byte)) error {
	return c.read("MESSAGE", func(head, body []byte) {
		c.out = append(append(append(c.out, "ACK\nid:"...), header(head, "\nack:")...), "\n\n\x00"...)
		fn(body)
	})
}

// read waits for bytes and calls fn for each frame that they bring. Any command but the wanted one is an error.
func (c *Client) read(want string, fn func(head, body []byte)) error {
	if c.reader == nil {
		c.reader = wire.NewReader(c.conn, cut)
	}
	return c.reader.Read(func(frame []byte) error {
		if frame[0] == '\n' {
			return nil
		}
		if !bytes.HasPrefix(frame, []byte(want)) {
			return fmt.Errorf("refused by the broker: %q", frame)
		}
		head, body, _ := bytes.Cut(frame[:len(frame)-1], endOfHead)
		fn(head, body)
		return nil
	})
}

// Disconnect asks to end the connection, and returns an error unless the broker responds. Close must still be called.
func (c *Client) Disconnect() error { return c.request("RECEIPT", "DISCONNECT\nreceipt:0") }

// Interrupt makes the Receive or Confirmed that waits, and later ones, end with os.ErrDeadlineExceeded.
func (c *Client) Interrupt() error { return c.conn.SetReadDeadline(time.Unix(1, 0)) }

// Close ends the connection.
func (c *Client) Close() error { return c.conn.Close() }

var endOfHead = []byte("\n\n")

// header returns a header's value with its escapes. The prefix is a line feed, the name and a colon.
func header(head []byte, prefix string) []byte {
	_, rest, _ := bytes.Cut(head, []byte(prefix))
	value, _, _ := bytes.Cut(rest, []byte("\n"))
	return value
}

// cut returns the length of a frame, or of a line feed between frames.
func cut(src []byte) (int, error) {
	if len(src) > 0 && src[0] == '\n' {
		return 1, nil
	}
	head, rest, whole := bytes.Cut(src, endOfHead)
	if !whole {
		return 0, nil
	}
	size := bytes.IndexByte(rest, 0)
	if length := header(head, "\ncontent-length:"); len(length) > 0 {
		var err error
		if size, err = strconv.Atoi(string(length)); err != nil || size < 0 || size > maxBody {
			return 0, fmt.Errorf("frame without a valid content-length: %q", head)
		}
	}
	if size < 0 || size >= len(rest) {
		return 0, nil
	}
	return len(head) + len(endOfHead) + size + 1, nil
}
