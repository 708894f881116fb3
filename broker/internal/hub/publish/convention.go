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

// What Host.Conventions change for publishers.

// takesByDefault reports whether the default dead-letter queue takes messages that have died for a reason. It would defeat a limit of
// the length, and what a link or a rule sets aside must stay where it can be returned.
func takesByDefault(why queue.DeathReason) bool { return why != queue.MaxLen && why != queue.Failed }

// dropsByDefault reports whether a dead letter is dropped because it is transient and has expired or was rejected, and only
// the default dead-letter queue would get it.
func (d *deadLetter) dropsByDefault(l *deadletter.Letter, m *message.Message) bool {
	return !m.Durable && (l.Reason == queue.Expired || l.Reason == queue.Rejected) && d.byDefault
}

// MaySendTo returns why a client may not send to a queue through the default exchange. With the convention WritesByQueue,
// the write permission on the queue's name is enough.
func (h *Host) MaySendTo(access *auth.Access, name string) error {
	err := access.Write(auth.OnExchange, "")
	if h.Conventions.WritesByQueue && errcode.CodeOf(err) == errcode.Refused {
		return access.Write(auth.OnQueue, name)
	}
	return err
}

// schedule delays the next message as its headers say.
func (p *Publisher) schedule(m *message.Message, a router.Attributes) {
	header := func(name string) int64 {
		v, _ := a.Header(name)
		return milliseconds(v)
	}
	p.delayBy(m, max(header(known.ScheduledDelay), max(header(known.ScheduledDelivery), 0)-p.host.Node.Now()))
}
