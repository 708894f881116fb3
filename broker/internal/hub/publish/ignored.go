package publish

import (
	"github.com/turnstone-mq/turnstone/broker/internal/model/ignored"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
)

// noteIgnored tells the queues of a message about its headers that have no effect. Only the first queue logs them: there may be thousands.
func (p *Publisher) noteIgnored(r *Route, a router.Attributes) {
	names := ignored.InHeaders(a.Header)
	if p.host.ActiveMQ {
		names &^= ignored.Schedules
	}
	if names == 0 || len(r.to) == 0 {
		return
	}
	r.to[0].Queue.NoteIgnored(names)
	for k := range r.to[1:] {
		r.to[1+k].Queue.MarkIgnored(names)
	}
}
