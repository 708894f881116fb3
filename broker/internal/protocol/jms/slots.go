package jms

// slots are the subscriptions of a client, by Subscription.Slot. Most clients have one, for which a map would take ten times the memory.
type slots struct {
	taken []*Subscription // nil where it is free
	free  []uint32
}

func (t *slots) len() int { return len(t.taken) - len(t.free) }

func (t *slots) add(s *Subscription) {
	if n := len(t.free); n > 0 {
		s.Slot, t.free = t.free[n-1], t.free[:n-1]
		t.taken[s.Slot] = s
		return
	}
	s.Slot, t.taken = uint32(len(t.taken)), append(t.taken, s)
}

func (t *slots) remove(s *Subscription) {
	if t.taken[s.Slot], t.free = nil, append(t.free, s.Slot); t.len() == 0 {
		*t = slots{}
	}
}

// all yields the subscriptions. The caller may remove any meanwhile.
func (t *slots) all(yield func(*Subscription) bool) {
	for _, s := range t.taken {
		if s != nil && !yield(s) {
			return
		}
	}
}

// InSlot returns the subscription that has a slot; nil for none.
func (c *Client) InSlot(slot uint32) *Subscription {
	if int64(slot) >= int64(len(c.subscriptions.taken)) {
		return nil
	}
	return c.subscriptions.taken[slot]
}
