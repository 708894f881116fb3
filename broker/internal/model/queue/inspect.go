package queue

// ConsumerState describes a consumer.
type ConsumerState struct {
	NoAck     bool
	Standby   bool // it waits behind the single active consumer
	Credited  bool
	Credit    uint32
	Limit     int
	Priority  int
	Unsettled int
}

// Inspect calls fn for every consumer that gets messages without Get. It changes nothing.
func (q *Queue) Inspect(fn func(*Consumer, ConsumerState)) {
	sole := q.Consumers.single
	if sole == nil || !sole.takesItems() {
		sole = q.Consumers.firstWith(taking)
	}
	for c := range q.Consumers.all() {
		if c.Active() {
			fn(c, ConsumerState{
				NoAck: c.noAck, Standby: q.hasSingleActive() && c.takesItems() && c != sole, Credited: c.credit.counted, Credit: c.credit.left,
				Limit: c.limit, Priority: c.priority, Unsettled: c.held.live,
			})
		}
	}
}
