package command

// ConsumerInfo creates a consumer or a browser.
type ConsumerInfo struct {
	Consumer     ID
	Browser      bool
	Destination  Destination
	Prefetch     int32 // zero means that the client pulls each message
	Selector     []byte
	Subscription []byte // the name of a durable subscription
	NoLocal      bool
	Exclusive    bool
	Retroactive  bool
	// OptimizedAcknowledge means that the client acknowledges only after about two thirds of its prefetch.
	OptimizedAcknowledge bool
	Priority             int8
}

// Decode reads the fields.
func (i *ConsumerInfo) Decode(fields []byte, v Version) error {
	c := cursor{src: fields, version: v}
	i.Consumer, i.Browser, i.Destination, i.Prefetch = c.id(), c.bool(), c.destination(), c.int32()
	c.take(5) // hints for the broker's buffers and threads
	if i.Selector = c.text(); v >= 10 {
		c.text() // the connection's client id
	}
	i.Subscription, i.NoLocal, i.Exclusive, i.Retroactive, i.Priority = c.text(), c.bool(), c.bool(), c.bool(), int8(c.byte())
	c.skipIDs()
	c.null("filter")
	c.take(1) // whether the subscription belongs to a network
	i.OptimizedAcknowledge = c.bool()
	return c.err
}

// Append writes the command.
func (i *ConsumerInfo) Append(dst []byte, v Version) []byte {
	dst, at := begin(dst, TypeConsumerInfo)
	dst = appendInt32(i.Destination.append(appendBool(i.Consumer.append(dst), i.Browser)), i.Prefetch)
	if dst = appendText(append(dst, 0, 0, 0, 0, 0), i.Selector); v >= 10 {
		dst = appendText(dst, nil)
	}
	dst = appendBool(appendBool(appendBool(appendText(dst, i.Subscription), i.NoLocal), i.Exclusive), i.Retroactive)
	dst = appendBool(append(dst, byte(i.Priority), 0, 0, 0), i.OptimizedAcknowledge) // nothing of networks
	return end(append(dst, 0, 0), at)
}

// ConsumerControl changes a consumer's prefetch when a client sends it, and closes the consumer when a broker sends it.
type ConsumerControl struct {
	Close    bool
	Consumer ID
	Prefetch int32
}

// Decode reads the fields.
func (i *ConsumerControl) Decode(fields []byte, v Version) error {
	c := cursor{src: fields, version: v}
	c.destination()
	i.Close, i.Consumer, i.Prefetch = c.bool(), c.id(), c.int32()
	return c.err
}

// Append writes the command.
func (i *ConsumerControl) Append(dst []byte, _ Version) []byte {
	dst, at := begin(dst, TypeConsumerControl)
	dst = appendInt32(i.Consumer.append(appendBool(appendNested(dst, 0), i.Close)), i.Prefetch)
	return end(append(dst, 0, 0, 0), at) // no flush, start or stop
}

// MessagePull asks for one message of a consumer without prefetch. A dispatch without a message says that there is none.
type MessagePull struct {
	Consumer ID
	Timeout  int64 // in milliseconds; zero is for ever, and a negative one does not wait
}

// Decode reads the fields.
func (p *MessagePull) Decode(fields []byte, v Version) error {
	c := cursor{src: fields, version: v}
	p.Consumer = c.id()
	c.destination()
	p.Timeout = c.int64()
	return c.err
}

// Append writes the command.
func (p *MessagePull) Append(dst []byte, _ Version) []byte {
	dst, at := begin(dst, TypeMessagePull)
	return end(append(appendInt64(appendNested(p.Consumer.append(dst), 0), p.Timeout), 0, 0), at)
}

// An AckType says what has happened to messages.
type AckType uint8

// The types of acknowledgements.
const (
	Delivered   AckType = iota // the application has them, so they leave the client's prefetch
	Poison                     // the application has failed too often
	Consumed                   // they are done
	Redelivered                // the client gives them to the application again
	Individual                 // the last one is done
	Unmatched                  // the consumer does not want them
	Expired
)

// MessageAck acknowledges the messages from First to Last, in the order of their dispatch. Without First it begins with the oldest.
type MessageAck struct {
	Transaction TransactionID
	Consumer    ID
	Type        AckType
	First, Last MessageID
	Count       int32
	Cause       Exception // of Poison
}

// Decode reads the fields.
func (a *MessageAck) Decode(fields []byte, v Version) error {
	c := cursor{src: fields, version: v}
	c.destination()
	a.Transaction, a.Consumer, a.Type = c.transactionID(), c.id(), AckType(c.byte())
	if a.First, a.Last, a.Count, a.Cause = c.messageID(), c.messageID(), c.int32(), (Exception{}); v >= 7 {
		a.Cause = c.exception()
	}
	return c.err
}

// Append writes the command.
func (a *MessageAck) Append(dst []byte, v Version) []byte {
	dst, at := begin(dst, TypeMessageAck)
	dst = append(a.Consumer.append(a.Transaction.append(appendNested(dst, 0))), byte(a.Type))
	if dst = appendInt32(a.Last.append(a.First.append(dst, v), v), a.Count); v >= 7 {
		dst = a.Cause.append(dst)
	}
	return end(dst, at)
}

// RemoveSubscriptionInfo deletes a durable subscription of the connection's client id.
type RemoveSubscriptionInfo struct{ Subscription []byte }

// Decode reads the fields.
func (i *RemoveSubscriptionInfo) Decode(fields []byte, v Version) error {
	c := cursor{src: fields, version: v}
	c.id()
	i.Subscription = c.text()
	return c.err
}

// Append writes the command.
func (i *RemoveSubscriptionInfo) Append(dst []byte, _ Version) []byte {
	dst, at := begin(dst, TypeRemoveSubscriptionInfo)
	return end(appendText(appendText(appendNested(dst, 0), i.Subscription), nil), at)
}
