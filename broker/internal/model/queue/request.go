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
func (c *Consumer) Handle(now int64, r Request, annotate func(old, added []byte) []byte) (left bool) {
	switch r := r.(type) {
	case Settle:
		for _, tags := range r.Ranges {
			c.Settle(tags.From, tags.To, r.Outcome)
		}
	case SettleAnnotated:
		c.SettleAnnotated(r.From, r.To, r.Outcome, func(old []byte) []byte { return annotate(old, r.Annotations) })
	case GrantCredit:
		c.Grant(r.UpTo, r.Drain, r.Ask)
	case SetPrefetch:
		c.SetLimit(r.Limit)
	case Redeliver:
		c.Redeliver(r.Tags, r.Only)
	case CountLost:
		c.CountLost(r.Tags)
	case ResumeConsumer:
		c.Pause(false)
	case StopConsumer:
		left = true
		c.Stop()
	case SuspendConsumer:
		left = true
		c.Suspend()
	case RemoveConsumer:
		left = c.Active()
		c.Remove(r.Outcome)
	case JoinFlow:
		c.SetFlow(r.Flow)
		return false // it allows no delivery
	case Claim:
		c.Claim(r.IDs)
		return false // likewise
	}
	c.queue.Pump(now)
	return left
}

// HandleLater is Handle for an owner that has other work. It leaves the deliveries to DeliverMore or Yield, and returns false if it does
// not take such a request.
func (c *Consumer) HandleLater(r Request) bool {
	switch r := r.(type) {
	case Settle:
		for _, tags := range r.Ranges {
			c.Settle(tags.From, tags.To, r.Outcome)
		}
	case GrantCredit:
		c.Grant(r.UpTo, r.Drain, r.Ask)
	case ResumeConsumer:
		c.Pause(false)
	default:
		return false
	}
	c.queue.more = true
	return true
}
