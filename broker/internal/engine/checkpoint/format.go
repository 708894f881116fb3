package checkpoint

import (
	"bytes"
	"cmp"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/keyindex"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// A section writes or reads one part of a checkpoint.
type section func(*coder)

// requiredSections is the number of sections that every checkpoint has. Older ones end before one of the others.
const requiredSections = 7

// sectionsAt has the number of sections at each feature level. A version refuses a file with more than its own level has.
var sectionsAt = [feature.Supported + 1]int{
	feature.Oldest: 28,
	feature.Fates:  30,
}

// sections returns the sections in the order of the file, each with its elements, their fields and their order. A new
// section goes to the end.
func (s *State) sections() []section {
	return []section{
		func(c *coder) { number(c, &s.LastID) },
		sorted(&s.Sessions, (*coder).session, compareSessions),
		sorted(&s.Queues, (*coder).queue, compareQueues),
		sorted(&s.UnnamedRetained, (*coder).unnamedRetained, compareRetained),
		sorted(&s.Parts, (*coder).part, func(a, b Part) int { return a.ID.Compare(b.ID) }),
		sorted(&s.Decided, (*coder).transaction, record.TransactionID.Compare),
		sorted(&s.Packets, (*coder).packet, compareDedup),

		func(c *coder) { list(c, &s.Delayed, (*coder).delayed) },
		sorted(&s.DueInParts, (*coder).partMessages, comparePartMessages),
		sorted(&s.Wills, (*coder).will, func(a, b Will) int { return cmp.Compare(a.Queue, b.Queue) }),
		sorted(&s.Producers, (*coder).producer, func(a, b record.Producer) int { return cmp.Compare(a.ID, b.ID) }),
		sorted(&s.Tags, (*coder).tag, compareDedup),
		sorted(&s.DelayedInParts, (*coder).partMessages, comparePartMessages),
		sorted(&s.Annotations, (*coder).annotations, compareAnnotations),
		sorted(&s.Retained, (*coder).retained, compareRetained),
		sorted(&s.Owners, (*coder).owner, func(a, b record.Owner) int { return cmp.Compare(a.ID, b.ID) }),
		sorted(&s.DeadLetters, (*coder).deadLetters, compareQueues),
		sorted(&s.Shares, (*coder).share, compareShares),

		func(c *coder) { c.level(&s.Level) },
		sorted(&s.Aborted, (*coder).transaction, record.TransactionID.Compare),

		func(c *coder) { c.watermarks(&s.Watermarks) },
		sorted(&s.InUse, func(c *coder, id *uint64) { number(c, id) }, cmp.Compare[uint64]),

		sorted(&s.Claims, (*coder).claim, compareClaims),
		sorted(&s.Rejections, (*coder).rejection, compareRejections),

		sorted(&s.Retries, (*coder).retries, func(a, b record.SetAside) int { return cmp.Compare(a.Queue, b.Queue) }),
		sorted(&s.GroupStates, (*coder).groupState, compareGroupStates),
		sorted(&s.Seen, (*coder).seen, func(a, b record.Seen) int { return cmp.Or(cmp.Compare(a.Queue, b.Queue), cmp.Compare(a.Item, b.Item)) }),

		sorted(&s.Documents, (*coder).documents, func(a, b Documents) int { return cmp.Compare(a.VirtualHost, b.VirtualHost) }),

		sorted(&s.Counts, (*coder).count, compareCounts),
		sorted(&s.CountsInParts, (*coder).partCount, func(a, b PartCount) int { return cmp.Or(a.ID.Compare(b.ID), compareCounts(a.Count, b.Count)) }),
	}
}

func (c *coder) count(v *record.Count) {
	number(c, &v.Queue)
	number(c, &v.Fate)
	number(c, &v.Messages)
	if v.Fate >= fate.Number {
		c.invalid = cmp.Or(c.invalid, feature.ErrNewer)
	}
}

func (c *coder) partCount(v *PartCount) {
	c.transaction(&v.ID)
	c.count(&v.Count)
}

func compareCounts(a, b record.Count) int {
	return cmp.Or(cmp.Compare(a.Queue, b.Queue), cmp.Compare(a.Fate, b.Fate), cmp.Compare(a.Messages, b.Messages))
}

func (c *coder) session(v *Session) {
	text(c, &v.VirtualHost)
	c.block(&v.State)
}

func (c *coder) queue(v *Queue) {
	number(c, &v.ID, &v.Next)
	c.blocks(v)
}

func (c *coder) unnamedRetained(v *Retained) {
	text(c, &v.VirtualHost)
	c.ref(&v.Ref)
}

func (c *coder) part(v *Part) {
	c.transaction(&v.ID)
	number(c, &v.Coordinator)
	list(c, &v.Queues, (*coder).partItems)
}

func (c *coder) partItems(v *PartItems) {
	number(c, &v.Queue)
	c.items(&v.Enqueued)
	c.items(&v.Settled)
}

func (c *coder) rejection(v *Rejection) {
	c.transaction(&v.ID)
	number(c, &v.Queue, &v.Item)
}

func compareRejections(a, b Rejection) int {
	return cmp.Or(cmp.Compare(a.Queue, b.Queue), cmp.Compare(a.Item, b.Item))
}

func (c *coder) packet(v *record.Dedup) {
	number(c, &v.Producer)
	number(c, &v.Packet)
}

func (c *coder) delayed(v *Delayed) {
	text(c, &v.VirtualHost)
	number(c, &v.Due)
	c.ref(&v.Ref)
}

func (c *coder) partMessages(v *PartMessages) {
	c.transaction(&v.ID)
	list(c, &v.Messages, (*coder).delayed)
}

func (c *coder) will(v *Will) {
	number(c, &v.Queue)
	number(c, &v.Delay, &v.Wait, &v.Lifetime, &v.Due)
	c.ref(&v.Ref)
}

func (c *coder) producer(v *record.Producer) {
	text(c, &v.VirtualHost)
	number(c, &v.ID)
	number(c, &v.Expiry)
	text(c, &v.Name)
}

func (c *coder) tag(v *record.Dedup) {
	number(c, &v.Producer)
	number(c, &v.Shards)
	text(c, &v.Tag)
}

func (c *coder) share(v *record.DedupShare) {
	number(c, &v.Producer)
	number(c, &v.Packet)
	text(c, &v.Tag)
	number(c, &v.Share)
}

func (c *coder) annotations(v *Annotations) {
	number(c, &v.Queue, &v.Item)
	c.block(&v.Text)
}

func (c *coder) retained(v *Retained) {
	text(c, &v.VirtualHost)
	text(c, &v.Topic)
	c.ref(&v.Ref)
}

func (c *coder) owner(v *record.Owner) {
	number(c, &v.ID)
	text(c, &v.Identity)
}

func (c *coder) claim(v *record.Claim) {
	text(c, &v.VirtualHost)
	text(c, &v.Name)
	number(c, &v.Member, &v.Lease, &v.Token, &v.Origin)
	var serves uint64
	if v.Serves {
		serves = 1
	}
	number(c, &serves)
	v.Serves = serves != 0
}

func (c *coder) retries(v *record.SetAside) {
	number(c, &v.Queue)
	list(c, &v.Items, func(c *coder, it *queue.Aside) {
		number(c, &it.ID)
		number(c, &it.Due)
	})
}

func (c *coder) groupState(v *record.GroupState) {
	number(c, &v.Queue)
	number(c, &v.At)
	text(c, &v.Name)
	if c.block(&v.Data); v.Data == nil {
		v.Data = []byte{}
	}
}

func compareGroupStates(a, b record.GroupState) int {
	return cmp.Or(cmp.Compare(a.Queue, b.Queue), cmp.Compare(a.Name, b.Name))
}

func (c *coder) seen(v *record.Seen) {
	number(c, &v.Queue, &v.Item)
	c.array(v.Hash[:])
	number(c, &v.Until)
}

func (c *coder) documents(v *Documents) {
	if text(c, &v.VirtualHost); c.w != nil {
		for block := range v.Index.Blocks {
			c.w.Text(block)
		}
		c.w.Uvarint(0) // an empty block ends them
		return
	}
	v.Index = keyindex.New()
	for block := c.r.Block(); len(block) > 0 && c.invalid == nil; block = c.r.Block() {
		c.invalid = v.Index.AppendBlock(string(block))
	}
}

func (c *coder) deadLetters(v *Queue) {
	number(c, &v.ID)
	c.blocks(v)
}

func (c *coder) ref(v *queue.Ref) {
	number(c, &v.Index)
	number(c, &v.At, &v.Share)
}

func compareQueues(a, b Queue) int { return cmp.Compare(a.ID, b.ID) }

func comparePartMessages(a, b PartMessages) int { return a.ID.Compare(b.ID) }

func compareSessions(a, b Session) int {
	return cmp.Or(cmp.Compare(a.VirtualHost, b.VirtualHost), bytes.Compare(a.State, b.State))
}

func compareRetained(a, b Retained) int {
	return cmp.Or(cmp.Compare(a.Ref.Index, b.Ref.Index), cmp.Compare(a.Ref.At, b.Ref.At))
}

func compareDedup(a, b record.Dedup) int { return compareKeys(a.DedupKey, b.DedupKey) }

func compareShares(a, b record.DedupShare) int {
	return cmp.Or(compareKeys(a.DedupKey, b.DedupKey), cmp.Compare(a.Share, b.Share))
}

func compareKeys(a, b record.DedupKey) int {
	return cmp.Or(cmp.Compare(a.Producer, b.Producer), cmp.Compare(a.Packet, b.Packet), cmp.Compare(a.Tag, b.Tag))
}

func compareAnnotations(a, b Annotations) int {
	return cmp.Or(cmp.Compare(a.Queue, b.Queue), cmp.Compare(a.Item, b.Item))
}

func compareClaims(a, b record.Claim) int {
	return cmp.Or(cmp.Compare(a.VirtualHost, b.VirtualHost), cmp.Compare(a.Name, b.Name))
}
