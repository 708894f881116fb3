package stomp

// byID has the subscriptions that the client has not ended. Most clients have one, which needs no map.
type byID struct {
	first  *subscription
	others map[string]*subscription
}

func (b *byID) get(id string) *subscription {
	if b.first != nil && b.first.id == id {
		return b.first
	}
	return b.others[id]
}

func (b *byID) add(s *subscription) {
	switch {
	case b.first == nil:
		b.first = s
	case b.others == nil:
		b.others = map[string]*subscription{s.id: s}
	default:
		b.others[s.id] = s
	}
}

func (b *byID) remove(s *subscription) {
	if b.first == s {
		b.first = nil
	} else if b.others[s.id] == s {
		delete(b.others, s.id)
	}
}

// to returns a subscription with a header destination; nil for none.
func (b *byID) to(header string) *subscription {
	if b.first != nil && b.first.header == header {
		return b.first
	}
	for _, s := range b.others {
		if s.header == header {
			return s
		}
	}
	return nil
}
