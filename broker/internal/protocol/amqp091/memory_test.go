package amqp091_test

import (
	"errors"
	"fmt"
	"math"
	"runtime"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

const smallBudget = 8 << 20

func startSmall(t *testing.T) *broker {
	c := defaults()
	c.Limits.MemoryBudgetBytes = smallBudget
	return start(t, c)
}

func (b *broker) held(kind budget.Kind) int64 { return b.hub.Budget().Kinds()[kind].Bytes }

func TestIncompleteBodiesAreCounted(t *testing.T) {
	b := startSmall(t)
	p := b.open()
	for channel := uint16(2); channel < 8; channel++ {
		p.send(channel, &frame.ChannelOpen{})
		expect[*frame.ChannelOpenOk](p)
		whole := frame.AppendContent(method(channel, &frame.BasicPublish{}), channel, frame.Properties{0, 0}, make([]byte, 1<<20), 4096)
		n := 0
		for range 3 { // the method, the header and the first part of the body
			_, size, err := frame.Read(whole[n:], 1<<20)
			check(t, err)
			n += size
		}
		p.write(whole[:n])
		p.send(1, &frame.BasicQos{})
		if _, m := p.method(); m.ID() == frame.ChannelCloseID {
			if refusal := m.(*frame.ChannelClose); refusal.ReplyCode != uint16(frame.ContentTooLarge) || channel != 5 {
				t.Errorf("channel %d is closed with %+v", channel, refusal)
			}
			return
		}
	}
	t.Error("six bodies of 1 MiB are taken in a budget of 8 MiB")
}

func TestLargeTransactionNamesItsLimit(t *testing.T) {
	_, ch := startSmall(t).client()
	must(ch.QueueDeclare("q", true, false, false, false, nil))
	closed := ch.NotifyClose(make(chan *amqp.Error, 1))
	check(t, ch.Tx())
	for range 2 {
		check(t, ch.Publish("", "q", false, false, amqp.Publishing{Body: make([]byte, 600<<10)}))
	}
	if err := ch.TxCommit(); err == nil {
		t.Fatal("the transaction was committed")
	}
	if refusal := <-closed; !strings.Contains(refusal.Reason, "raise limits.messageBytes") {
		t.Error(refusal)
	}
}

func TestTransactionsShareTheMemoryOfTheirConnection(t *testing.T) {
	b := startSmall(t)
	conn, first := b.client()
	must(first.QueueDeclare("q", true, false, false, false, nil))
	var open []*amqp.Channel
	for range 50 {
		ch := must(conn.Channel())
		check(t, ch.Tx())
		check(t, ch.Publish("", "q", false, false, amqp.Publishing{Body: make([]byte, 100<<10)}))
		open = append(open, ch)
	}
	check(t, first.Qos(0, 0, false))
	if held := b.held(budget.Connections); held < smallBudget/4 || held > smallBudget*6/10 {
		t.Errorf("the connection holds %d bytes", held)
	}
	check(t, open[0].TxCommit())
	var refusal *amqp.Error
	if err := open[len(open)-1].TxCommit(); !errors.As(err, &refusal) || !strings.Contains(refusal.Reason, "no memory for a transaction") {
		t.Errorf("the last commit: %v", err)
	}
	for _, ch := range open {
		ch.Close() //nolint:errcheck // the broker has closed one
	}
	check(t, first.Qos(0, 0, false))
	if held := b.held(budget.Connections); held > 200<<10 {
		t.Errorf("%d bytes are left", held)
	}
}

func TestConsumersAndChannelsAreCounted(t *testing.T) {
	b := startSmall(t)
	p := b.open()
	p.send(1, &frame.QueueDeclare{Queue: "q"})
	expect[*frame.QueueDeclareOk](p)
	var many []byte
	for i := range 10_000 {
		many = append(many, method(1, &frame.BasicConsume{Queue: "q", ConsumerTag: fmt.Sprint(i), NoWait: true})...)
	}
	p.write(many)
	if refusal := expect[*frame.ChannelClose](p); !strings.Contains(refusal.ReplyText, "no memory for a consumer") {
		t.Errorf("got %+v", refusal)
	}
	if held := b.held(budget.Connections); held > 200<<10 {
		t.Errorf("%d bytes are left after the channel", held)
	}
	many = nil
	for channel := range uint16(2000) {
		many = append(many, method(2+channel, &frame.ChannelOpen{})...)
	}
	p.write(many)
	for {
		if _, m := p.method(); m.ID() != frame.ChannelOpenOkID {
			if refusal, ok := m.(*frame.ConnectionClose); !ok || refusal.ReplyCode != uint16(frame.ResourceError) {
				t.Errorf("got %+v", m)
			}
			return
		}
	}
}

// TestConsumersOfDeletedQueuesAreDropped: a client need not cancel them, and each would hold its queue.
func TestConsumersOfDeletedQueuesAreDropped(t *testing.T) {
	b := start(t, defaults())
	_, ch := b.client()
	cycle := func() int64 {
		must(ch.QueueDeclare("q", false, false, true, false, nil))
		must(ch.Consume("q", "", true, false, false, false, nil))
		must(ch.QueueDelete("q", false, false, false))
		return b.held(budget.Connections)
	}
	first, least := cycle(), int64(math.MaxInt64)
	for i := range 100 {
		if held := cycle(); i >= 90 { // the read buffer comes and goes
			least = min(least, held)
		}
	}
	if first = min(first, cycle()); least > first+10<<10 {
		t.Errorf("the connection has grown from %d to %d bytes", first, least)
	}
}

// TestBacklogBlocksItsPublishers: the client is told, and goes on when consumers have made room.
func TestBacklogBlocksItsPublishers(t *testing.T) {
	c := defaults()
	c.Limits.BacklogBytes = 100_000
	b := start(t, c)
	conn, ch := b.client()
	blocked := conn.NotifyBlocked(make(chan amqp.Blocking, 2))
	const queues, messages = 20, 500
	for i := range queues {
		must(ch.QueueDeclare(fmt.Sprint(i), true, false, false, false, nil))
		check(t, ch.QueueBind(fmt.Sprint(i), "", "amq.fanout", false, nil))
	}
	check(t, ch.Confirm(false))
	confirms := ch.NotifyPublish(make(chan amqp.Confirmation, messages+1))
	publish := func() {
		check(t, ch.Publish("amq.fanout", "", false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: make([]byte, 1000)}))
	}
	go func() { // ends with the last confirm
		for range messages {
			publish()
			<-confirms
		}
		publish()
	}()
	if got := receive(t, "connection.blocked", blocked); !got.Active || !strings.Contains(got.Reason, "backlog") {
		t.Fatalf("got %+v", got)
	}
	_, other := b.client()
	last := must(other.Consume("0", "", true, false, false, false, nil))
	for i := 1; i < queues; i++ {
		must(other.QueueDelete(fmt.Sprint(i), false, false, false))
	}
	for range messages + 1 {
		receive(t, "a message", last)
	}
}

// TestAcknowledgementBeforeABlockedMessageCounts: it came with the same read, and frees the memory for which the message waits.
func TestAcknowledgementBeforeABlockedMessageCounts(t *testing.T) {
	b := startSmall(t)
	worker := b.open()
	_, ch := b.client()
	const queues = 20
	for i := range queues {
		must(ch.QueueDeclare(fmt.Sprint(i), false, false, false, false, nil))
		check(t, ch.QueueBind(fmt.Sprint(i), "", "amq.fanout", false, nil))
		worker.send(1, &frame.BasicConsume{Queue: fmt.Sprint(i)})
		expect[*frame.BasicConsumeOk](worker)
	}
	b.hub.Budget().Open(budget.Objects, "/").Add(smallBudget * 78 / 100)
	check(t, ch.Publish("amq.fanout", "", false, false, amqp.Publishing{Body: make([]byte, 15<<10)}))
	for bodies := 0; bodies < queues; {
		if must(worker.next()).Type == frame.TypeBody {
			bodies++
		}
	}
	worker.write(join(
		method(1, &frame.BasicAck{Multiple: true}),
		frame.AppendContent(method(1, &frame.BasicPublish{}), 1, frame.Properties{0, 0}, nil, 4096),
		method(1, &frame.BasicQos{}),
	))
	expect[*frame.BasicQosOk](worker)
}

func TestLargeDeliveriesWaitForMemory(t *testing.T) {
	for _, durable := range []bool{false, true} {
		b := startSmall(t)
		_, ch := b.client()
		check(t, ch.Confirm(false))
		must(ch.QueueDeclare("q", durable, false, false, false, nil))
		sizes := []int{10 << 10, 10 << 10, 10 << 10, 1 << 20, 1}
		for _, size := range sizes {
			must(ch.PublishWithDeferredConfirm("", "q", false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: make([]byte, size)})).Wait()
		}
		memory := b.hub.Budget()
		ballast := memory.Open(budget.Objects, "other")
		ballast.Add(memory.Limit() - memory.Used() - 300<<10)
		deliveries := must(ch.Consume("q", "", !durable, false, false, false, nil))
		for _, size := range sizes {
			if size == 1<<20 {
				if q := must(ch.QueueDeclarePassive("q", durable, false, false, false, nil)); q.Messages != 2 {
					t.Fatalf("durable %v: %d messages wait, want the large one and the next", durable, q.Messages)
				}
				ballast.Close()
			}
			if got := len(receive(t, "a delivery", deliveries).Body); got != size {
				t.Fatalf("durable %v: got %d bytes, want %d", durable, got, size)
			}
		}
	}
}

func TestGetWaitsForMemory(t *testing.T) {
	b := startSmall(t)
	_, ch := b.client()
	must(ch.QueueDeclare("q", true, false, false, false, nil))
	check(t, ch.Confirm(false))
	must(ch.PublishWithDeferredConfirm("", "q", false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: make([]byte, 900<<10)})).Wait()
	other := b.hub.Budget().Open(budget.Objects, "other")
	other.Add(smallBudget - b.hub.Budget().Used() - 512<<10)
	got := make(chan error, 1)
	go func() {
		d, _, err := ch.Get("q", true)
		if err == nil && (len(d.Body) != 900<<10 || d.Redelivered) {
			err = fmt.Errorf("got %d bytes, redelivered: %v", len(d.Body), d.Redelivered)
		}
		got <- err
	}()
	for b.hub.Budget().Kinds()[budget.Connections].Refused == 0 && len(got) == 0 {
		runtime.Gosched()
	}
	other.Close()
	check(t, receive(t, "the message", got))
}

func TestBlockedClientThatIsGoneReturnsItsDeliveries(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux shows the end of a connection that is not read")
	}
	c := defaults()
	c.Limits.BacklogBytes = 100_000
	b := start(t, c)
	_, healthy := b.client()
	for _, name := range []string{"work", "full"} {
		must(healthy.QueueDeclare(name, true, false, false, false, nil))
	}
	check(t, healthy.Publish("", "work", false, false, amqp.Publishing{}))
	socket := b.dial().conn
	conn := must(amqp.Open(socket, amqp.Config{SASL: []amqp.Authentication{&amqp.PlainAuth{Username: "guest", Password: "guest"}}, Vhost: "/"}))
	blocked, ch := conn.NotifyBlocked(make(chan amqp.Blocking, 2)), must(conn.Channel())
	receive(t, "the job", must(ch.Consume("work", "", false, false, false, false, nil)))
	check(t, ch.Confirm(false))
	go func() { // ends with the socket
		for {
			confirm, err := ch.PublishWithDeferredConfirm("", "full", false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: make([]byte, 10_000)})
			if err != nil || !confirm.Wait() {
				return
			}
		}
	}()
	receive(t, "connection.blocked", blocked)
	check(t, socket.Close())
	receive(t, "the job again", must(healthy.Consume("work", "", true, false, false, false, nil)))
}

func TestConsumerThatFeedsAFullBacklogIsServed(t *testing.T) {
	c := defaults()
	c.Limits.BacklogBytes = 100_000
	b := start(t, c)
	_, other := b.client()
	for _, name := range []string{"work", "full"} {
		must(other.QueueDeclare(name, true, false, false, false, nil))
	}
	const jobs = 10
	for range jobs {
		check(t, other.Publish("", "work", false, false, amqp.Publishing{}))
	}
	check(t, other.Confirm(false))
	must(other.PublishWithDeferredConfirm("", "full", false, false, amqp.Publishing{Body: make([]byte, 200_000), DeliveryMode: amqp.Persistent})).Wait()
	must(other.QueueDeclarePassive("full", true, false, false, false, nil)) // the queue has counted the message by then

	conn, ch := b.client()
	blocked := conn.NotifyBlocked(make(chan amqp.Blocking, 2))
	check(t, ch.Qos(1, 0, false))
	check(t, ch.Confirm(false))
	deliveries := must(ch.Consume("work", "", false, false, false, false, nil))
	confirm := must(ch.PublishWithDeferredConfirm("", "full", false, false, amqp.Publishing{}))
	receive(t, "connection.blocked", blocked)
	for range jobs {
		check(t, receive(t, "a job", deliveries).Ack(false))
	}
	if confirm.Acked() {
		t.Error("the message for the full queue is confirmed")
	}
	must(other.QueuePurge("full", false))
	if got := receive(t, "connection.unblocked", blocked); got.Active || !confirm.Wait() {
		t.Errorf("got %+v, and the message is confirmed: %v", got, confirm.Acked())
	}
}

func TestChannelsThatFeedAFullBacklogAreBounded(t *testing.T) {
	c := defaults()
	c.Limits.BacklogBytes = 100_000
	b := start(t, c)
	conn, ch := b.client()
	for _, name := range []string{"work", "full"} {
		must(ch.QueueDeclare(name, true, false, false, false, nil))
	}
	check(t, ch.Confirm(false))
	must(ch.PublishWithDeferredConfirm("", "full", false, false, amqp.Publishing{Body: make([]byte, 200_000), DeliveryMode: amqp.Persistent})).Wait()
	must(ch.Consume("work", "", false, false, false, false, nil))
	must(ch.QueueDeclarePassive("full", true, false, false, false, nil)) // the queue has counted the message by then
	blocked, done := conn.NotifyBlocked(make(chan amqp.Blocking, 100)), make(chan struct{})
	go func() { // ends after the purge
		defer close(done)
		for range 200 {
			one := must(conn.Channel())
			check(t, one.Publish("", "full", false, false, amqp.Publishing{DeliveryMode: amqp.Persistent}))
			check(t, one.Close())
		}
	}()
	receive(t, "connection.blocked", blocked)
	_, other := b.client()
	if n := must(other.QueuePurge("full", false)); n > 1+64 {
		t.Errorf("the full queue has taken %d messages", n)
	}
	<-done
}
