package queue

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// A page has some items of one level of a backlog, packed: bodies that are in the log are not in the page. It is immutable,
// so a checkpoint shares it. Its data are, for each item in the order of IDs (docs/development/formats/checkpoint.md):
//
//	flags u8 | ID since the one before | index since the one before | at | sizes | share | expiry since the one before
//	| QoS u8 | priority u8 | count | as the flags say
//
// Numbers are LEB128, the expiry's signed. An item that follows another in the same entry takes three bytes or four.
type page struct {
	first, last uint64 // IDs
	entries     span   // that have its durable items
	n           int
	data        []byte
	items       []Item // instead of data when only memory has some of them
	transient   bool   // some of its items are not durable
}

// A span is a range of entries of the log. Positions mostly rise with IDs, but not for transient items that a stop has written.
type span struct{ first, last uint64 }

// spanOf returns the smallest span with the durable ones of some items.
func spanOf(items []Item) span {
	s := span{first: math.MaxUint64}
	for i := range items {
		if it := &items[i]; it.Durable {
			s = span{min(s.first, it.Ref.Index), max(s.last, it.Ref.Index)}
		}
	}
	return s
}

// pageItems is how many items a full page has.
const pageItems = 512

// Flags of an item in a page.
const (
	pagedGap      = 1 << iota // the ID is not the next one: its difference less two follows
	pagedEntry                // another entry than the item before: the difference of indexes follows, and at is absolute
	pagedSize                 // other sizes than the item before
	pagedShare                // the share is not the size
	pagedExpiry               // there is an expiry
	pagedExtra                // QoS, priority and count follow
	pagedRetained             // with pagedExtra
	pagedReturned             // with pagedExtra
)

// Flags that are added to the QoS: the item was received, it is scheduled, its key follows as eight bytes, and three of its Flags.
const (
	pagedScheduled = 0x80
	pagedReceived  = 0x40
	pagedKey       = 0x10
	pagedFlags     = Shared | Closes | Deferred
)

// packer has the fields of the previous item.
type packer struct {
	id     uint64
	index  uint64
	at     uint32
	sizes  uint64
	expiry int64
}

// headShift puts the Head of an item above its Size, in one number. Versions without Head read only the lower bits.
const headShift = 32

func (p *packer) append(dst []byte, it *Item) []byte {
	flags, sizes := byte(0), uint64(it.Head)<<headShift|uint64(it.Size)
	set := func(flag byte, when bool) {
		if when {
			flags |= flag
		}
	}
	set(pagedGap, it.ID != p.id+1)
	set(pagedEntry, it.Ref.Index != p.index)
	set(pagedSize, sizes != p.sizes)
	set(pagedShare, it.Ref.Share != it.Size)
	set(pagedExpiry, it.Expiry != 0)
	set(pagedExtra, it.QoS != 0 || it.Priority != 0 || it.Count != 0 || it.Key != 0 || it.Flags != 0 || it.Returned || it.Received)
	set(pagedRetained, it.Has(Retained))
	set(pagedReturned, it.Returned)
	dst = append(dst, flags)
	if flags&pagedGap != 0 {
		dst = binary.AppendUvarint(dst, it.ID-p.id-2)
	}
	if flags&pagedEntry != 0 {
		dst = binary.AppendUvarint(dst, it.Ref.Index-p.index)
		p.at = 0
	}
	dst = binary.AppendUvarint(dst, uint64(it.Ref.At-p.at))
	if flags&pagedSize != 0 {
		dst = binary.AppendUvarint(dst, sizes)
	}
	if flags&pagedShare != 0 {
		dst = binary.AppendUvarint(dst, uint64(it.Ref.Share))
	}
	if flags&pagedExpiry != 0 {
		dst = binary.AppendVarint(dst, it.Expiry-p.expiry)
		p.expiry = it.Expiry
	}
	if flags&pagedExtra != 0 {
		qos := it.QoS | uint8(it.Flags&pagedFlags)
		if it.Received {
			qos |= pagedReceived
		}
		if it.Has(Scheduled) {
			qos |= pagedScheduled
		}
		if it.Key != 0 {
			qos |= pagedKey
		}
		dst = append(dst, qos, it.Priority)
		dst = binary.AppendUvarint(dst, uint64(it.Count))
		if it.Key != 0 {
			dst = binary.LittleEndian.AppendUint64(dst, it.Key)
		}
	}
	p.id, p.index, p.at, p.sizes = it.ID, it.Ref.Index, it.Ref.At, sizes
	return dst
}

// pack makes a page of items in the order of their IDs, which are not zero, and returns how many bytes of bodies it dropped.
func pack(items []Item) (pg *page, freed int64) {
	pg = &page{first: items[0].ID, last: items[len(items)-1].ID, entries: spanOf(items), n: len(items)}
	stored := true
	for i := range items {
		stored = stored && items[i].IsStored()
		pg.transient = pg.transient || !items[i].Durable
		if items[i].Durable && items[i].Message != nil {
			freed += int64(items[i].Size)
		}
	}
	if !stored {
		pg.items = slices.Clone(items)
		for i := range pg.items {
			if pg.items[i].Durable {
				pg.items[i].Message = nil
			}
		}
		return pg, freed
	}
	pg.data = encode(items)
	return pg, freed
}

// EncodeItems packs durable items in the order of their IDs, in the format of checkpoints; DecodeItems is the reverse.
func EncodeItems(items []Item) []byte {
	sortByID(items)
	return encode(items)
}

// DecodeItems reads the items that EncodeItems wrote.
func DecodeItems(data []byte) ([]Item, error) { return unpack(nil, data) }

// encode packs stored items.
func encode(items []Item) []byte {
	var p packer
	data := make([]byte, 0, 4*len(items)+16)
	for i := range items {
		data = p.append(data, &items[i])
	}
	return slices.Clip(append([]byte(nil), data...))
}

var errPage = errors.New("a page of items is damaged")

// unpack appends the items of a page to dst; if it cannot decode the page, it returns an error, and dst is unchanged.
func unpack(dst []Item, data []byte) ([]Item, error) {
	start := len(dst)
	c := codec.NewReader(data, errPage)
	var p packer
	for c.More() {
		var it Item
		flags := c.Byte()
		it.ID = p.id + 1
		if flags&pagedGap != 0 {
			it.ID = p.id + 2 + c.Uvarint()
		}
		it.Ref.Index = p.index
		if flags&pagedEntry != 0 {
			it.Ref.Index += c.Uvarint()
			p.at = 0
		}
		it.Durable = !it.IsSpilled()
		it.Ref.At = p.at + uint32(c.Uvarint())
		if flags&pagedSize != 0 {
			p.sizes = c.Uvarint()
		}
		it.Size, it.Head = uint32(p.sizes), uint16(p.sizes>>headShift)
		if it.Ref.Share = it.Size; flags&pagedShare != 0 {
			it.Ref.Share = uint32(c.Uvarint())
		}
		if flags&pagedExpiry != 0 {
			it.Expiry = p.expiry + c.Varint()
			p.expiry = it.Expiry
		}
		if flags&pagedExtra != 0 {
			it.QoS, it.Priority = c.Byte(), c.Byte()
			kind := it.QoS
			it.Received, it.Flags = kind&pagedReceived != 0, Flags(kind)&pagedFlags
			it.SetFlag(Scheduled, kind&pagedScheduled != 0)
			it.QoS &^= pagedScheduled | pagedReceived | pagedKey | uint8(pagedFlags)
			it.Count = uint32(c.Uvarint())
			if kind&pagedKey != 0 {
				it.Key = c.Uint64()
			}
			it.SetFlag(Retained, flags&pagedRetained != 0)
			it.Returned = flags&pagedReturned != 0
		}
		if c.Err() != nil || it.ID <= p.id || uint32(it.Head) > it.Size {
			return dst[:start], errPage
		}
		p.id, p.index, p.at = it.ID, it.Ref.Index, it.Ref.At
		dst = append(dst, it)
	}
	return dst, nil
}

// unpacked returns the items of a page that this package packed or verified. The caller must not change them.
func (p *page) unpacked() []Item {
	if p.items != nil {
		return p.items
	}
	return p.appendItems(make([]Item, 0, p.n))
}

func (p *page) appendItems(dst []Item) []Item {
	if p.items != nil {
		return append(dst, p.items...)
	}
	items, err := unpack(dst, p.data)
	if err != nil {
		panic("queue: " + err.Error())
	}
	return items
}

// each calls fn for every item; fn must not change it.
func (p *page) each(fn func(*Item)) {
	items := p.unpacked()
	for i := range items {
		fn(&items[i])
	}
}
