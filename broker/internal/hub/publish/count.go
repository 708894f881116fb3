package publish

// counts are the messages that a publisher has not added to the totals yet; see counters.Messages.
type counts struct {
	published, copies    uint64
	unroutable, returned uint32 // the latter are among the former
}

// add counts a message that went to a number of queues.
func (c *counts) add(routed int) {
	c.published++
	if routed == 0 {
		c.unroutable++
	} else {
		c.copies += uint64(routed - 1)
	}
}

// CountReturn records that the last message, which went to no queue, is returned to its client.
func (p *Publisher) CountReturn() { p.counts.returned++ }

// count adds the messages published since the last call to the totals.
func (p *Publisher) count() {
	c := p.counts
	if c.published == 0 {
		return
	}
	p.counts = counts{}
	totals := p.host.Node.Stats()
	totals.Messages.Unroutable.AddAny(uint64(c.unroutable - c.returned))
	totals.Messages.Returned.AddAny(uint64(c.returned))
	totals.Messages.Copies.AddAny(c.copies)
	totals.Published.Add(c.published)
}
