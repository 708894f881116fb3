package dedup

import "github.com/turnstone-mq/turnstone/broker/internal/engine/record"

// byID is a map by message ID. Packet identifiers have a map of their own, since an integer key is several times quicker to find
// than a struct with a string. The zero value is empty.
type byID[V any] struct{ *idMaps[V] }

// idMaps is apart, because most sessions never need it.
type idMaps[V any] struct {
	packets map[uint32]V
	tagged  map[record.MessageID]V
}

func (m *byID[V]) get(id record.MessageID) (v V, ok bool) {
	switch {
	case m.idMaps == nil:
	case id.Tag == "":
		v, ok = m.packets[uint32(id.Packet)]
	default:
		v, ok = m.tagged[id]
	}
	return v, ok
}

func (m *byID[V]) put(id record.MessageID, v V) {
	if m.idMaps == nil {
		m.idMaps = &idMaps[V]{packets: make(map[uint32]V), tagged: make(map[record.MessageID]V)}
	}
	if id.Tag == "" {
		m.packets[uint32(id.Packet)] = v
	} else {
		m.tagged[id] = v
	}
}

func (m *byID[V]) delete(id record.MessageID) {
	switch {
	case m.idMaps == nil:
	case id.Tag == "":
		delete(m.packets, uint32(id.Packet))
	default:
		delete(m.tagged, id)
	}
}

func (m *byID[V]) len() int {
	if m.idMaps == nil {
		return 0
	}
	return len(m.packets) + len(m.tagged)
}

// all iterates over the map, in no order.
func (m *byID[V]) all(yield func(record.MessageID, V) bool) {
	if m.idMaps == nil {
		return
	}
	for packet, v := range m.packets {
		if !yield(record.MessageID{Packet: uint16(packet)}, v) {
			return
		}
	}
	for id, v := range m.tagged {
		if !yield(id, v) {
			return
		}
	}
}
