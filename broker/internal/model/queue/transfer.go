package queue

// Bounds of one call of Transferable.
const (
	maxTransferWork  = 1 << 14 // items that it examines
	maxTransferItems = 1 << 10
	maxTransferBytes = 1 << 20 // after which it adds no further item
)

// Transferable returns the first items from an ID on that can go to another client, in the order of their IDs, and the ID from which
// another call continues. That is NextID if there are no more. It is for a queue without priorities.
func (q *Queue) Transferable(from uint64) (items []Item, next uint64) {
	next = q.next
	work, bytes := 0, 0
	q.levels.of(&q.options, 0).sift(from, func(it *Item) verdict {
		work++
		if work > maxTransferWork || len(items) == maxTransferItems || bytes >= maxTransferBytes {
			next = it.ID
			return stop
		}
		if it.IsTransferable() {
			items = append(items, *it)
			bytes += int(it.Size)
		}
		return leave
	})
	q.eachDelivered(func(it *Item) {
		if it.ID >= from && it.ID < next && it.IsTransferable() {
			items = append(items, *it)
		}
	})
	sortByID(items)
	return items, next
}
