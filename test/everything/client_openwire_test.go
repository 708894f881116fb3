package everything

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"fmt"
	"net"

	"github.com/turnstone-mq/turnstone/broker/openwire/command"
)

func init() { protocols["openwire"] = protocol{"openwire", openOpenWire} }

const openWireVersion = command.NewestVersion

// A clientOpenWire uses the codec alone, since the real client needs Java.
type clientOpenWire struct {
	socket   net.Conn
	commands *bufio.Scanner
	name     []byte
	sequence int64
}

type encodable interface {
	Append([]byte, command.Version) []byte
}

func splitCommands(data []byte, _ bool) (int, []byte, error) {
	if size := command.Size(data); size <= len(data) {
		return size, data[:size], nil
	}
	return 0, nil, nil
}

func openOpenWire(socket net.Conn, l login) (client, error) {
	c := &clientOpenWire{socket: socket, commands: bufio.NewScanner(socket), name: []byte("ID:" + rand.Text())}
	c.commands.Split(splitCommands)
	if _, err := socket.Write((&command.WireFormatInfo{Version: openWireVersion}).Append(nil)); err != nil {
		return nil, err
	}
	id := command.ID{Type: command.TypeConnectionID, Connection: c.name}
	return c, c.ask(&command.ConnectionInfo{Connection: id, ClientID: c.name, User: []byte(l.user), Password: []byte(l.password)})
}

func (c *clientOpenWire) id(of command.Type) command.ID {
	return command.ID{Type: of, Connection: c.name, Session: 1, Value: 1}
}

// request sends a command that needs a response.
func (c *clientOpenWire) request(cmd encodable) error {
	encoded := cmd.Append(nil, openWireVersion)
	command.RequireResponse(encoded, 1)
	_, err := c.socket.Write(encoded)
	return err
}

func (c *clientOpenWire) ask(cmd encodable) error {
	if err := c.request(cmd); err != nil {
		return err
	}
	_, err := c.expect(command.TypeResponse)
	return err
}

// expect returns the fields of the next command of a type. An exception is an error.
func (c *clientOpenWire) expect(want command.Type) ([]byte, error) {
	for c.commands.Scan() {
		cmd, _, err := command.Read(bytes.Clone(c.commands.Bytes()), bufio.MaxScanTokenSize)
		if err != nil || cmd.Type == want {
			return cmd.Fields, err
		}
		if cmd.Type == command.TypeExceptionResponse || cmd.Type == command.TypeConnectionError {
			return nil, fmt.Errorf("got the exception %q", cmd.Fields)
		}
	}
	return nil, fmt.Errorf("the connection has ended: %v", c.commands.Err())
}

func (c *clientOpenWire) send(m message) error {
	to := command.Destination{Type: command.TypeTopic, Name: []byte(m.key)}
	if m.toQueue {
		to.Type = command.TypeQueue
	}
	c.sequence++
	id := command.MessageID{Producer: c.id(command.TypeProducerID), Sequence: c.sequence}
	return c.ask(&command.Message{Type: command.TypeBytesMessage, Destination: to, ID: id, Persistent: !m.transient, Content: []byte(m.body)})
}

func (c *clientOpenWire) subscribe(queue string) error {
	from := command.Destination{Type: command.TypeQueue, Name: []byte(queue)}
	return c.request(&command.ConsumerInfo{Consumer: c.id(command.TypeConsumerID), Destination: from, Prefetch: prefetch})
}

func (c *clientOpenWire) receive() (delivery, error) {
	var d command.Dispatch
	fields, err := c.expect(command.TypeMessageDispatch)
	if err == nil {
		err = d.Decode(fields, openWireVersion)
	}
	body := d.Message.Content
	if d.Message.Type == command.TypeTextMessage {
		body = body[min(len(body), 4):] // behind its length
	}
	ack := &command.MessageAck{Consumer: d.Consumer, Type: command.Individual, First: d.Message.ID, Last: d.Message.ID, Count: 1}
	return delivery{body: string(body), accept: func() error { return c.request(ack) }}, err
}
