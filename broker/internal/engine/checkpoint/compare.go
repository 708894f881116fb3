package checkpoint

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// partNames has the names of the kinds of parts in a digest.
var partNames = map[byte]string{
	digestSession: "session", digestItem: "item", digestRetained: "retained", digestPart: "part", digestEnqueued: "enqueued in part",
	digestSettled: "settled in part", digestDecided: "decided", digestDedup: "dedup", digestDelayed: "delayed", digestDueInPart: "due in part",
	digestDelayedInPart: "delayed in part", digestWill: "will", digestProducer: "producer", digestAnnotations: "annotations",
	digestOwner: "owner", digestDead: "dead letter", digestLevel: "feature level", digestAborted: "aborted",
	digestWatermarks: "watermarks", digestInUse: "in use", digestClaim: "claim", digestRejection: "rejected in part",
	digestRetry: "retry", digestGroupState: "group state", digestSeen: "seen", digestDocument: "document",
	digestCount: "count", digestCountInPart: "count in part",
}

// Len returns how many parts the digest of a captured state has, and how many queues.
func (s *State) Len() int {
	n := len(s.Queues)
	s.eachPart(func([]byte) { n++ })
	return n
}

// Without describes the parts of a captured state that another one lacks: each by its kind and the numbers of its digest.
func (s *State) Without(other *State) (parts []string) {
	has := make(map[string]int)
	other.eachPart(func(part []byte) { has[string(part)]++ })
	s.eachPart(func(part []byte) {
		if has[string(part)]--; has[string(part)] < 0 {
			parts = append(parts, describe(part))
		}
	})
	slices.Sort(parts)
	return parts
}

func describe(part []byte) string {
	var numbers []uint64
	for rest := part[1:]; len(rest) > 0; {
		n, width := binary.Uvarint(rest)
		numbers, rest = append(numbers, n), rest[max(width, 1):]
	}
	return fmt.Sprint(partNames[part[0]], numbers)
}

// Pack gives the queues of a captured state their Blocks, so that it can be restored like a state of Read.
func (s *State) Pack() *State {
	s.eachQueue(func(q *Queue) { q.Items.Blocks(func(block []byte) { q.Blocks = append(q.Blocks, block) }) })
	return s
}

// PackInSteps is Pack that calls a function after each block. It drops the captured items, so the result serves only to restore.
func (s *State) PackInSteps(step func()) *State {
	s.eachQueue(func(q *Queue) {
		q.Items.Blocks(func(block []byte) {
			q.Blocks = append(q.Blocks, block)
			step()
		})
		q.Items = nil
	})
	return s
}

func (s *State) eachQueue(fn func(*Queue)) {
	for _, queues := range [...][]Queue{s.Queues, s.DeadLetters} {
		for i := range queues {
			fn(&queues[i])
		}
	}
}

// AddItems adds the items of another captured state, with their annotations, whose IDs are wanted: the function reports
// whether one from first to last is. It also adds which of the queues are in use, their counts, the states of their groups, and the IDs that they have seen.
func (s *State) AddItems(from *State, wanted func(first, last uint64) bool) {
	for _, q := range from.Queues {
		s.Queues = append(s.Queues, Queue{ID: q.ID, Next: q.Next, Items: q.Items.Select(wanted)})
	}
	s.InUse, s.GroupStates, s.Seen = append(s.InUse, from.InUse...), append(s.GroupStates, from.GroupStates...), append(s.Seen, from.Seen...)
	s.Counts = append(s.Counts, from.Counts...)
	for _, r := range from.Retries {
		r.Items = slices.DeleteFunc(r.Items, func(it queue.Aside) bool { return !wanted(it.ID, it.ID) })
		s.Retries = append(s.Retries, r)
	}
	for _, q := range from.DeadLetters {
		s.DeadLetters = append(s.DeadLetters, Queue{ID: q.ID, Items: q.Items.Select(wanted)})
	}
	for _, a := range from.Annotations {
		if wanted(a.Item, a.Item) {
			s.Annotations = append(s.Annotations, a)
		}
	}
}
