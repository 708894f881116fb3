package publish

import (
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/deadletter"
	"github.com/turnstone-mq/turnstone/broker/internal/model/known"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// What differs for publishers where Host.ActiveMQ is set.

// DeadLetterQueue gets the dead letters of the durable queues that name no other place for them.
const DeadLetterQueue = "ActiveMQ.DLQ"

var defaultTarget = &target{key: DeadLetterQueue, hasKey: true}

// takesByDefault reports whether DeadLetterQueue takes messages that have died for a reason. It would defeat a limit of the length, and
// what a link or a rule sets aside must stay where it can be returned.
func takesByDefault(why queue.DeathReason) bool { return why != queue.MaxLen && why != queue.Failed }

// dropsByDefault reports whether a dead letter is dropped because it is transient and has expired or was rejected, and only
// DeadLetterQueue would get it.
func (d *deadLetter) dropsByDefault(l *deadletter.Letter, m *message.Message) bool {
	return !m.Durable && (l.Reason == queue.Expired || l.Reason == queue.Rejected) && d.targetFor(l.Reason) == defaultTarget
}

// MaySendTo returns why a client may not send to a queue through the default exchange. ActiveMQ grants that for each queue, so there
// the write permission on the queue's name is enough.
func (h *Host) MaySendTo(access *auth.Access, name string) error {
	err := access.Write(auth.OnExchange, "")
	if h.ActiveMQ && errcode.CodeOf(err) == errcode.Refused {
		return access.Write(auth.OnQueue, name)
	}
	return err
}

// schedule delays the next message as the headers of ActiveMQ and Artemis say.
func (p *Publisher) schedule(m *message.Message, a router.Attributes) {
	header := func(name string) int64 {
		v, _ := a.Header(name)
		return milliseconds(v)
	}
	p.delayBy(m, max(header(known.ScheduledDelay), max(header(known.ScheduledDelivery), 0)-p.host.Node.Now()))
}
