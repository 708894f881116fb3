package shardrpc

import (
	"cmp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/capacity"
)

// holdings are the unsettled deliveries of a consumer.
type holdings struct {
	list []holding // by tag; settled ones stay until they are many
	live int
}

type holding struct {
	tag, id uint64
	count   uint32
	settled bool
}

func (h *holding) run() queue.Run { return queue.Run{Tag: h.tag, ID: h.id, Length: 1, Count: h.count} }

// add adds a delivery with a higher tag than all others.
func (hs *holdings) add(tag, id uint64, count uint32) {
	hs.list = append(hs.list, holding{tag: tag, id: id, count: count})
	hs.live++
}

// within returns the entries of a range.
func (hs *holdings) within(r queue.Range) []holding {
	from, _ := slices.BinarySearchFunc(hs.list, r.From, func(h holding, tag uint64) int { return cmp.Compare(h.tag, tag) })
	to := from
	for to < len(hs.list) && hs.list[to].tag <= r.To {
		to++
	}
	return hs.list[from:to]
}

// runs returns the deliveries in ranges.
func (hs *holdings) runs(ranges ...queue.Range) (runs []queue.Run) {
	for _, r := range ranges {
		for _, h := range hs.within(r) {
			if !h.settled {
				runs = queue.AppendRun(runs, h.run())
			}
		}
	}
	return runs
}

// take is runs, and removes the deliveries.
func (hs *holdings) take(ranges ...queue.Range) (runs []queue.Run) {
	for _, r := range ranges {
		within := hs.within(r)
		for i := range within {
			if h := &within[i]; !h.settled {
				runs, h.settled = queue.AppendRun(runs, h.run()), true
				hs.live--
			}
		}
	}
	hs.compact()
	return runs
}

// maxIdleHoldings is how many entries a consumer without deliveries keeps room for.
const maxIdleHoldings = 1024

func (hs *holdings) compact() {
	if hs.live < len(hs.list)/2 || hs.live == 0 {
		hs.list = capacity.Trim(slices.DeleteFunc(hs.list, func(h holding) bool { return h.settled }), maxIdleHoldings)
	}
}

// replace makes runs, in the order of their tags, the only deliveries.
func (hs *holdings) replace(runs []queue.Run) {
	*hs = holdings{}
	for _, r := range runs {
		for i := range uint64(r.Length) {
			hs.add(r.Tag+i, r.ID+i, r.Count)
		}
	}
}

func lengthOf(runs []queue.Run) (n uint64) {
	for _, r := range runs {
		n += uint64(r.Length)
	}
	return n
}
