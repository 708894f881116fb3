package amqp10_test

import (
	"testing"

	"github.com/Azure/go-amqp"
)

// The sender has no limit of its own, so only the lack of credit stops it.
func TestReceiverThatFeedsAFullBacklogIsServed(t *testing.T) {
	c := defaults()
	c.Limits.BacklogBytes = 100_000
	b := start(t, c)
	b.queue("work", nil)
	b.queue("full", nil)
	_, other := b.client()
	large := &amqp.Message{Header: &amqp.MessageHeader{Durable: true}, Data: [][]byte{make([]byte, 200_000)}}
	check(t, must(other.NewSender(soon(t), "/queues/full", nil)).Send(soon(t), large, nil))
	b.holds("full", 1)
	jobs := must(other.NewSender(soon(t), "/queues/work", nil))

	_, s := b.client()
	receiver := must(s.NewReceiver(soon(t), "/queues/work", &amqp.ReceiverOptions{Credit: 1}))
	sender := must(s.NewSender(soon(t), "/queues/full", &amqp.SenderOptions{SettlementMode: amqp.SenderSettleModeSettled.Ptr()}))
	const credit = 1000
	small := &amqp.Message{Header: large.Header, Data: [][]byte{{1}}}
	for range credit {
		check(t, sender.Send(soon(t), small, nil))
	}
	sent := make(chan error, 1)
	go func() { sent <- sender.Send(t.Context(), small, nil) }() // ends with the test
	for range 10 {
		check(t, jobs.Send(soon(t), amqp.NewMessage(nil), nil))
		check(t, receiver.AcceptMessage(soon(t), must(receiver.Receive(soon(t), nil))))
	}
	b.holds("full", 1+credit)
	must(must(other.NewReceiver(soon(t), "/queues/full", &amqp.ReceiverOptions{RequestedSenderSettleMode: amqp.SenderSettleModeSettled.Ptr()})).Receive(soon(t), nil))
	select {
	case err := <-sent:
		check(t, err)
	case <-soon(t).Done():
		t.Error("the sender has got no further credit")
	}
}
