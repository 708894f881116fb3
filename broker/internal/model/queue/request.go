package queue

// A Request is a change that a connection asks of its consumer. It is data, so that it can travel to the queue's owner.
type Request interface{ isRequest() }

// Range is a range of delivery tags, both ends included.
type Range struct{ From, To uint64 }

// The requests. Handle names the method that describes each.
type (
	ResumeConsumer  struct{}
	StopConsumer    struct{}
	SuspendConsumer struct{}
	RemoveConsumer  struct{ Outcome Outcome }
	SetPrefetch     struct{ Limit int }
	JoinFlow        struct{ Flow *Flow }
	Claim           struct{ IDs []uint64 }
	CountLost       struct{ Tags []uint64 }

	GrantCredit struct {
		UpTo       uint32
		Drain, Ask bool
	}
	Settle struct {
		Outcome Outcome
		Ranges  []Range
	}
	SettleAnnotated struct {
		Outcome Outcome
		Range
		Annotations []byte // to add to those of the items
	}
	Redeliver struct {
		Tags []uint64
		Only bool
	}
)

func (ResumeConsumer) isRequest()  {}
func (StopConsumer) isRequest()    {}
func (SuspendConsumer) isRequest() {}
func (RemoveConsumer) isRequest()  {}
func (SetPrefetch) isRequest()     {}
func (JoinFlow) isRequest()        {}
func (Claim) isRequest()           {}
func (CountLost) isRequest()       {}
func (GrantCredit) isRequest()     {}
func (Settle) isRequest()          {}
func (SettleAnnotated) isRequest() {}
func (Redeliver) isRequest()       {}

// Handle carries out a request and makes the deliveries that it allows. It reports whether the consumer's use of the queue
// has ended with it. Annotate returns the annotations of an item with those of SettleAnnotated added.
func (q *Queue) Handle(now int64, c *Consumer, r Request, annotate func(old, added []byte) []byte) (left bool) {
	switch r := r.(type) {
	case Settle:
		for _, tags := range r.Ranges {
			q.Settle(c, tags.From, tags.To, r.Outcome)
		}
	case SettleAnnotated:
		q.SettleAnnotated(c, r.From, r.To, r.Outcome, func(old []byte) []byte { return annotate(old, r.Annotations) })
	case GrantCredit:
		q.Grant(c, r.UpTo, r.Drain, r.Ask)
	case SetPrefetch:
		c.SetLimit(r.Limit)
	case Redeliver:
		q.Redeliver(c, r.Tags, r.Only)
	case CountLost:
		q.CountLost(c, r.Tags)
	case ResumeConsumer:
		c.Pause(false)
	case StopConsumer:
		left = true
		q.Stop(c)
	case SuspendConsumer:
		left = true
		q.Suspend(c)
	case RemoveConsumer:
		left = c.Active()
		q.RemoveConsumer(c, r.Outcome)
	case JoinFlow:
		c.SetFlow(r.Flow)
		return false // it allows no delivery
	case Claim:
		q.Claim(c, r.IDs)
		return false // likewise
	}
	q.Pump(now)
	return left
}
