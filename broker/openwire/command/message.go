package command

// A Message is a message of any of the types. A client sends it as a command, and a broker nests it in a Dispatch.
type Message struct {
	Type                Type
	Destination         Destination
	Transaction         TransactionID
	OriginalDestination Destination
	ID                  MessageID // its producer is the message's
	Group               []byte
	GroupSequence       int32
	CorrelationID       []byte
	Persistent          bool
	Expiration          int64 // in milliseconds since 1970, like Timestamp; zero is never
	Priority            uint8
	ReplyTo             Destination
	Timestamp           int64
	Subject             []byte // JMSType
	// Content is the body, or nil. A text has its length as an i32 before it, and maps and streams consist of values.
	Content    []byte
	Properties []byte           // a map, or nil
	Advisory   *DestinationInfo // only brokers send it
	// Compressed means that Content is a stream of zlib. A bytes message has the original length as an i32 before that.
	Compressed   bool
	Redeliveries int32
	UserID       []byte
}

// Decode reads the fields of a message whose Type is set.
func (m *Message) Decode(fields []byte, v Version) error {
	c := cursor{src: fields, version: v}
	m.read(&c)
	return c.err
}

func (m *Message) read(c *cursor) {
	c.id()
	m.Destination, m.Transaction, m.OriginalDestination, m.ID = c.destination(), c.transactionID(), c.destination(), c.messageID()
	c.transactionID()
	m.Group, m.GroupSequence, m.CorrelationID, m.Persistent = c.text(), c.int32(), c.text(), c.bool()
	m.Expiration, m.Priority, m.ReplyTo, m.Timestamp = c.int64(), c.byte(), c.destination(), c.int64()
	m.Subject, m.Content, m.Properties, m.Advisory = c.text(), c.bytes(), c.bytes(), nil
	if c.nested(TypeDestinationInfo, TypeDestinationInfo) != 0 {
		c.take(5) // its command id
		m.Advisory = &DestinationInfo{Connection: c.id(), Destination: c.destination(), Remove: c.bool()}
		c.int64()
		c.skipIDs()
	}
	c.id() // the consumer, in a network
	m.Compressed, m.Redeliveries = c.bool(), c.int32()
	c.skipIDs()
	c.int64() // the time of arrival
	m.UserID = c.text()
	c.take(2) // flags of networks
	c.skipIDs()
	if c.take(16); c.version >= 10 { // times in the broker
		c.bool() // the message is the first of its group
	}
}

// WindowSize returns how many bytes a client counts in its producer's window for the message.
func (m *Message) WindowSize() int32 {
	const overhead = 1024
	return int32(overhead + len(m.Content) + len(m.Properties))
}

// Append writes the message as a client does.
func (m *Message) Append(dst []byte, v Version) []byte {
	dst, at := begin(dst, m.Type)
	return end(m.appendFields(dst, v, m), at)
}

// A Body writes the two large fields of a message, so that they need not be encoded elsewhere first. Each method reports false, and
// appends nothing, for null.
type Body interface {
	AppendContent(dst []byte) ([]byte, bool)
	AppendProperties(dst []byte) ([]byte, bool)
}

// AppendContent implements Body.
func (m *Message) AppendContent(dst []byte) ([]byte, bool) {
	return append(dst, m.Content...), m.Content != nil
}

// AppendProperties implements Body.
func (m *Message) AppendProperties(dst []byte) ([]byte, bool) {
	return append(dst, m.Properties...), m.Properties != nil
}

func (m *Message) appendFields(dst []byte, v Version, body Body) []byte {
	dst = m.Transaction.append(m.Destination.append(m.ID.Producer.append(dst)))
	dst = appendNested(m.ID.append(m.OriginalDestination.append(dst), v), 0)
	dst = appendBool(appendText(appendInt32(appendText(dst, m.Group), m.GroupSequence), m.CorrelationID), m.Persistent)
	dst = appendInt64(m.ReplyTo.append(append(appendInt64(dst, m.Expiration), m.Priority)), m.Timestamp)
	dst = appendText(dst, m.Subject)
	dst = appendField(appendField(dst, body, Body.AppendContent), body, Body.AppendProperties)
	if m.Advisory == nil {
		dst = appendNested(dst, 0)
	} else {
		dst = m.Advisory.appendFields(append(appendNested(dst, TypeDestinationInfo), 0, 0, 0, 0, 0))
	}
	dst = appendInt32(appendBool(appendNested(dst, 0), m.Compressed), m.Redeliveries)
	dst = append(appendText(appendInt64(append(dst, 0), 0), m.UserID), 0, 0, 0)
	if dst = appendInt64(appendInt64(dst, 0), 0); v >= 10 {
		dst = appendBool(dst, false)
	}
	return dst
}

// appendField writes an array of bytes whose size is known afterwards.
func appendField(dst []byte, body Body, fill func(Body, []byte) ([]byte, bool)) []byte {
	at := len(dst)
	dst, present := fill(body, append(dst, 1, 0, 0, 0, 0))
	if !present {
		return append(dst[:at], 0)
	}
	return end(dst, at+1)
}

// A Dispatch gives a message to a consumer. Without a message it ends a pull, or a browser's messages.
type Dispatch struct {
	Consumer ID
	Message  Message // its Type is zero for none
	Body     Body    // replaces the message's Content and Properties unless it is nil
}

// Decode reads the fields.
func (d *Dispatch) Decode(fields []byte, v Version) error {
	c := cursor{src: fields, version: v}
	*d = Dispatch{Consumer: c.id()}
	c.destination()
	if d.Message.Type = c.nested(TypeMessage, TypeTextMessage); d.Message.Type != 0 {
		c.take(5) // its command id
		d.Message.read(&c)
	}
	c.int32()
	return c.err
}

// Append writes the command.
func (d *Dispatch) Append(dst []byte, v Version) []byte {
	m, body := &d.Message, d.Body
	if body == nil {
		body = m
	}
	dst, at := begin(dst, TypeMessageDispatch)
	if dst = appendNested(m.Destination.append(d.Consumer.append(dst)), m.Type); m.Type != 0 {
		dst = m.appendFields(append(dst, 0, 0, 0, 0, 0), v, body)
	}
	return end(appendInt32(dst, m.Redeliveries), at)
}
