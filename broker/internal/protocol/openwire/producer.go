package openwire

import (
	"bytes"
	"cmp"
	"errors"
	"math"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/collector"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/destination"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/jms"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/openwire/command"
)

// A target is the destination of the last message, which the next one mostly has too.
type target struct {
	*jms.Target
	kind command.Type
	name string
}

// maxKeptTarget is the length of the longest name that a target keeps.
const maxKeptTarget = 512

// prepare returns the prepared destinations of a message or a producer.
func (c *connection) prepare(d command.Destination) (*jms.Target, error) {
	t := c.lastTarget.Target
	if t == nil || c.lastTarget.kind != d.Type || c.lastTarget.name != string(d.Name) {
		all, err := c.destinations(d)
		if err == nil {
			t, err = c.NewTarget(all)
		}
		if err != nil {
			return nil, asInvalidDestination(err)
		}
		if len(d.Name) <= maxKeptTarget {
			c.lastTarget = target{t, d.Type, string(d.Name)}
		}
	}
	return t, c.Prepare(t, nil)
}

func (c *connection) addProducer(i *command.ProducerInfo) error {
	if i.Destination.Type == 0 {
		c.announceAll()
		return c.openWindow(i)
	}
	_, err := c.prepare(i.Destination)
	if err != nil && !c.Reconnected { // a client keeps a restored producer whatever the response is
		return err
	}
	if d := (destination.Destination{Kind: kindOf(i.Destination.Type), Name: text(i.Destination.Name)}); d.IsTemporary() && err == nil {
		c.announce(d)
	}
	return cmp.Or(c.openWindow(i), err)
}

func (c *connection) openWindow(i *command.ProducerInfo) error {
	if i.Window <= 0 || c.hasWindow(i.Producer) {
		return nil
	}
	s, err := c.session(i.Producer.Session)
	if err != nil {
		return err
	}
	defer c.dropIfEmpty(i.Producer.Session)
	if err := c.Account().Take(windowBytes, "a producer"); err != nil {
		return err
	}
	s.windows[i.Producer.Value] = struct{}{}
	return nil
}

func (c *connection) hasWindow(producer command.ID) bool {
	s := c.sessions[producer.Session]
	if s == nil {
		return false
	}
	_, has := s.windows[producer.Value]
	return has
}

func (c *connection) removeProducer(id command.ID) {
	if c.hasWindow(id) {
		delete(c.sessions[id.Session].windows, id.Value)
		c.Account().Add(-windowBytes)
		c.dropIfEmpty(id.Session)
	}
}

var errBlob = errors.New("a BlobMessage is not supported: send its bytes in a BytesMessage, or its URL in a TextMessage")

// send handles a message. Unless it returns an error, the command is answered.
func (c *connection) send(w *workspace, cmd command.Command) error {
	m := &w.wire
	m.Type = cmd.Type
	if err := m.Decode(cmd.Fields, c.version); err != nil {
		return err
	}
	if w.answer = w.answer[:0]; cmd.ResponseRequired {
		w.answer = (&command.Response{Command: cmd.ID}).Append(w.answer, c.version)
	} else if c.hasWindow(m.ID.Producer) {
		w.answer = command.AppendProducerAck(w.answer, &m.ID.Producer, m.WindowSize())
	}
	in, err := c.transactionOf(m.Transaction)
	if err == nil {
		err = c.publish(w, in)
	}
	if err == nil || cmd.ResponseRequired || c.mustReconnect(err) {
		return err
	}
	if c.Answer(w.answer); in == nil {
		return err
	}
	c.CountError(err)
	in.Fail(err)
	return nil
}

func (c *connection) publish(w *workspace, in *transaction) error {
	if w.wire.Type == command.TypeBlobMessage {
		return errBlob
	}
	to, err := c.prepare(w.wire.Destination)
	if err != nil {
		return err
	}
	if err := c.convert(w); err != nil {
		if errcode.CodeOf(err) == 0 {
			err = exception{messageFormat, errors.New("message cannot be read: " + err.Error())} // it is whole, so the connection can go on
		}
		return err
	}
	w.message.Sequencing = c.sequencingOf(&w.wire, in)
	if w.attributes.Message = &w.scan; in == nil {
		return c.Send(to, &w.message, &w.attributes, nil, w.answer)
	}
	return c.Send(to, &w.message, &w.attributes, in.Transaction, w.answer)
}

// sequencingOf returns what the id of a message is worth. After a failover a client repeats the sends that have had no response. It
// repeats the sends of a transaction too, but those have ended with their connection.
func (c *connection) sequencingOf(m *command.Message, in *transaction) message.Sequencing {
	switch {
	case m.ID.Producer.Type == 0 || m.ID.Text != nil:
		return message.Unsequenced
	case c.faultTolerant && m.Persistent && in == nil:
		return message.Repeatable
	}
	return message.Sequenced
}

// largeContent is the size from which a body gets memory of its own, which its queues then keep.
const largeContent = 16 << 10

// convert gives the workspace's message the encoding of AMQP 1.0.
func (c *connection) convert(w *workspace) (err error) {
	wire, m, limits := &w.wire, &w.message, &c.Config.Limits
	switch {
	case int64(len(wire.Content)) > limits.MessageBytes:
		return errcode.Errorf(errcode.TooMany, "message has %d bytes, and limits.messageBytes is %d", len(wire.Content), limits.MessageBytes)
	case len(wire.Properties) > maxHeadBytes:
		return errcode.Errorf(errcode.TooMany, "the properties of a message may have %d bytes", maxHeadBytes)
	}
	nests := wire.Type == command.TypeMapMessage || wire.Type == command.TypeStreamMessage
	if err := c.unpack(w, nests); err != nil {
		return err
	}
	*m = message.Message{Durable: wire.Persistent, Priority: wire.Priority, Expiry: max(wire.Expiration, 0), Owned: len(wire.Content) >= largeContent}
	if m.Durable {
		m.QoS = 1
	}
	var replyTo []byte
	if d := wire.ReplyTo; d.Type != 0 {
		replyTo = []byte(c.Space().Address(destination.Destination{Kind: kindOf(d.Type), Name: text(d.Name)}))
	}
	from, scratch := mapping.FromOpenWire{User: c.Access.User(), Depth: limits.TableDepth}, c.Scratch()
	if *scratch, m.Properties, err = from.AppendProperties(*scratch, wire, replyTo); err != nil {
		return err
	}
	if at := len(*scratch); m.Owned {
		const head = 16
		m.Properties = bytes.Clone(m.Properties)
		if m.Payload, err = from.AppendBody(collector.Bytes(head+len(wire.Content)), wire); nests {
			m.Payload = bytes.Clone(m.Payload)
		}
	} else {
		*scratch, err = from.AppendBody(*scratch, wire)
		m.Payload = (*scratch)[at:]
	}
	if err == nil && nests {
		err = w.scan.Scan(m.Payload, frame.Limits{Depth: limits.TableDepth + 1, Elements: math.MaxInt})
	}
	if err != nil {
		return err
	}
	return w.scan.Scan(m.Properties, frame.Limits{Depth: limits.TableDepth + 1, Elements: 2 * limits.TableEntries})
}

// unpack reserves the memory for the conversion of a message, all at once. It replaces compressed content, so that consumers of all
// protocols can read it.
func (c *connection) unpack(w *workspace, nests bool) (err error) {
	wire := &w.wire
	size, inflated := len(wire.Content), 0
	if wire.Compressed = wire.Compressed && size > 0; wire.Compressed {
		if size, err = w.inflater.measure(wire, c.Config.Limits.MessageBytes); err != nil {
			return err
		}
		inflated = size
		c.In.Yield()
	}
	if size += len(wire.Properties); size >= largeContent {
		if nests {
			size *= 4 // their values grow, and are copied into their section
		}
		if err := c.Reserve(inflated + size); err != nil {
			return err
		}
	}
	if wire.Compressed {
		return w.inflater.inflate(wire, inflated)
	}
	return nil
}
