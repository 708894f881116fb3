package command

// ProducerInfo creates a producer.
type ProducerInfo struct {
	Producer    ID
	Destination Destination // null if each message names its own
	// Window is how many bytes of messages without a response the producer sends before it waits for a ProducerAck; zero is no limit.
	Window int32
}

// Decode reads the fields.
func (i *ProducerInfo) Decode(fields []byte, v Version) error {
	c := cursor{src: fields, version: v}
	i.Producer, i.Destination = c.id(), c.destination()
	c.skipIDs()
	c.bool() // a hint for the broker's threads
	i.Window = c.int32()
	return c.err
}

// Append writes the command.
func (i *ProducerInfo) Append(dst []byte, _ Version) []byte {
	dst, at := begin(dst, TypeProducerInfo)
	return end(appendInt32(append(i.Destination.append(i.Producer.append(dst)), 0, 0), i.Window), at)
}

// AppendProducerAck writes the command that returns a message's Message.WindowSize to its producer's window.
func AppendProducerAck(dst []byte, producer *ID, size int32) []byte {
	dst, at := begin(dst, TypeProducerAck)
	return end(appendInt32(producer.append(dst), size), at)
}
