package amqp091

import (
	"bytes"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
)

// Estimates of memory, in bytes.
const (
	channelBytes    = 4608 // with its publisher and a route
	consumerBytes   = 1 << 10
	settlementBytes = 24
	// keptScratch is the largest buffer that a channel keeps for its next delivery.
	keptScratch = 1 << 10
	// keptRanges is for how many ranges of settlements a consumer keeps room. Its consumerBytes cover them.
	keptRanges = 8
)

// takeMemory counts memory that the channel holds until it calls releaseMemory, or ends.
func (ch *channel) takeMemory(n int64, what string) error {
	err := ch.conn.Account().Take(n, what)
	if err == nil {
		ch.counted += n
	}
	return err
}

func (ch *channel) releaseMemory(n int64) {
	if !ch.closed { // the reader writes it
		ch.conn.Account().Add(-n)
		ch.counted -= n
	}
}

// reserveContent takes the memory for a message that does not arrive whole, or whose body has several frames.
func (in *incoming) reserveContent() error {
	c := &in.content
	if c.reserved > 0 {
		return nil
	}
	n := int64(c.size) + int64(len(c.properties))
	if !in.conn.Account().TryTakePartial(n) {
		in.conn.flush() // acknowledgements and messages before it do not wait, and may free memory
		if err := in.conn.Reserve(n, "a message"); err != nil {
			return &Error{Code: frame.ContentTooLarge, Text: err.Error(), Method: frame.BasicPublishID}
		}
	}
	c.reserved = n
	return nil
}

// submitBeforeWait precedes a message; see hub.Publisher.MustWait.
func (in *incoming) submitBeforeWait() {
	if !in.batching && in.publisher.MustWait() {
		in.conn.submit()
	}
}

// endContent forgets the message that was arriving. Its memory is released when the batch that may have it is submitted.
func (in *incoming) endContent() {
	in.conn.completed += in.content.reserved
	in.content = content{listed: in.content.listed}
}

// detachContent makes the received parts of a message independent of the read buffer.
func (in *incoming) detachContent() {
	c := &in.content
	if c.listed = false; c.step == body && !c.detached {
		c.properties, c.detached = bytes.Clone(c.properties), true
	}
}

// forgetMessage drops the references of the channel to its last message, and so to the buffer in which that came.
func (in *incoming) forgetMessage() {
	in.message, in.attributes = message.Message{}, mapping.AttributesAMQP091{}
}

// Account returns the account in which deliveries are counted.
func (s *consumer) Account() *budget.Account { return s.channel.conn.Account() }

// awaitPromise promises the memory for a fetched delivery, and waits for room. It returns false if the connection ends first.
func (c *connection) awaitPromise(n int64) bool {
	if c.Account().MayDeliver(n) {
		c.Account().Promise(n)
		return true
	}
	c.flush() // acknowledgements and messages before it do not wait, and may free memory
	return c.Account().AwaitPromise(n, c.End.Done())
}
