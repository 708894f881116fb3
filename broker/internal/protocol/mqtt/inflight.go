package mqtt

import "maps"

// maxPacketIDs is how many packet identifiers there are.
const maxPacketIDs = 1<<16 - 1

// inflight is the deliveries that are not complete, by packet identifier.
//
// The identifier of a delivery is the number of its item in the session's queue modulo 65535, plus 1. So a delivery that
// is repeated, on another connection or after a restart, has the identifier that it had [MQTT-4.4.0-1], without its
// being stored. When an old delivery that was never acknowledged still has it, the next free one is taken.
//
// Waiting deliveries mostly have a dense window of identifiers, so they lie in a small table by their low bits; the few
// whose place is taken are in a map.
type inflight struct {
	table           []flight                 // its length is a power of two
	apart           map[uint16]flight        // those without a place
	queueDeliveries map[uint16]queueDelivery // deliveries of queues, which have identifiers that are free
	lastPacketID    uint16                   // the last one of those
}

// flight is a delivery that waits; its tag is zero when the place is free.
type flight struct {
	tag   uint64
	id    uint16
	state flightState
}

// flightState is the acknowledgement for which a delivery waits.
type flightState uint8

const (
	awaitsPuback  flightState = iota // [MQTT5-4.3.2-3]
	awaitsPubrec                     // [MQTT5-4.3.3-3]
	awaitsPubcomp                    // [MQTT5-4.3.3-5]
)

const (
	firstTable = 16
	maxTable   = 1024
)

func (f *inflight) add(item, tag uint64, state flightState) uint16 {
	id := uint16((item-1)%maxPacketIDs) + 1 // [MQTT-2.3.1-1], [MQTT5-4.3.2-1], [MQTT5-4.3.3-1]
	if len(f.table) > 0 && len(f.apart)+len(f.queueDeliveries) == 0 {
		if s := f.slot(id); s.tag == 0 { // the commonest case
			s.tag, s.id, s.state = tag, id, state
			return id
		}
	}
	for f.waits(id) { // [MQTT-2.3.1-4]
		if id++; id == 0 {
			id = 1
		}
	}
	f.place(flight{tag: tag, id: id, state: state})
	return id
}

func (f *inflight) slot(id uint16) *flight { return &f.table[int(id)&(len(f.table)-1)] }

// placed returns the delivery with an identifier if it is in the table; nil otherwise.
func (f *inflight) placed(id uint16) *flight {
	if len(f.table) > 0 {
		if s := f.slot(id); s.tag != 0 && s.id == id {
			return s
		}
	}
	return nil
}

func (f *inflight) waits(id uint16) bool {
	if len(f.queueDeliveries) > 0 {
		if _, ok := f.queueDeliveries[id]; ok {
			return true
		}
	}
	return f.placed(id) != nil || len(f.apart) > 0 && f.apart[id].tag != 0
}

func (f *inflight) place(w flight) {
	for len(f.table) == 0 || f.slot(w.id).tag != 0 && len(f.table) < maxTable {
		f.grow()
	}
	if s := f.slot(w.id); s.tag == 0 {
		*s = w
		return
	}
	if f.apart == nil {
		f.apart = make(map[uint16]flight)
	}
	f.apart[w.id] = w
}

func (f *inflight) grow() {
	old := f.table
	f.table = make([]flight, max(firstTable, 2*len(old)))
	for _, s := range old {
		if s.tag != 0 {
			*f.slot(s.id) = s // two of them differ in the bits of the old table already
		}
	}
}

// find returns the delivery with an identifier; its tag is zero when there is none.
func (f *inflight) find(id uint16) flight {
	if s := f.placed(id); s != nil {
		return *s
	}
	return f.apart[id]
}

// take removes the delivery with an identifier and returns its tag; zero when there is none.
func (f *inflight) take(id uint16) (tag uint64) {
	if s := f.placed(id); s != nil {
		tag, s.tag = s.tag, 0
		return tag
	}
	tag = f.apart[id].tag
	delete(f.apart, id)
	return tag
}

// received records that the client has a delivery of QoS 2, which waits for PUBCOMP from now on.
func (f *inflight) received(id uint16) {
	if s := f.placed(id); s != nil {
		s.state = awaitsPubcomp
		return
	}
	w := f.apart[id]
	w.state = awaitsPubcomp
	f.apart[id] = w
}

// addQueueDelivery gives a delivery of a queue an identifier. There are fewer deliveries than identifiers.
func (f *inflight) addQueueDelivery(l queueDelivery) uint16 {
	for {
		if f.lastPacketID--; f.lastPacketID != 0 && !f.waits(f.lastPacketID) { // from the other end than sessions begin at
			break
		}
	}
	if f.queueDeliveries == nil {
		f.queueDeliveries = make(map[uint16]queueDelivery)
	}
	f.queueDeliveries[f.lastPacketID] = l
	return f.lastPacketID
}

// takeQueueDelivery takes out the delivery of a queue that has an identifier.
func (f *inflight) takeQueueDelivery(id uint16) (l queueDelivery, ok bool) {
	l, ok = f.queueDeliveries[id]
	delete(f.queueDeliveries, id)
	return l, ok
}

// forget removes all deliveries of a queue, and returns how many there were.
func (f *inflight) forget(from *queueConsumer) int {
	before := len(f.queueDeliveries)
	maps.DeleteFunc(f.queueDeliveries, func(_ uint16, l queueDelivery) bool { return l.from == from })
	return before - len(f.queueDeliveries)
}
