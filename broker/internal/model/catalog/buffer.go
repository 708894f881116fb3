package catalog

import (
	"cmp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// A buffer is a queue of object.LinkOwner in which messages gather for a link or a rule. It is deleted in the command that ends its use:
// a later deletion could hit messages that have arrived in between, or the buffer of the next link with that name.

// Reads reports whether a link moves messages in a direction.
func Reads(s *object.LinkSpec, d object.LinkDirection) bool {
	if len(s.Topics) > 0 {
		return s.Goes(d)
	}
	return d == object.LinkForward || s.Mode == object.LinkFollowConsumers
}

// BufferOf returns the buffer of a direction; the zero key if it has none.
func BufferOf(link object.Key, s *object.LinkSpec, d object.LinkDirection) object.Key {
	from, prefix := &s.Source, "link:"
	if d == object.LinkReverse {
		from, prefix = &s.Target, "link-reverse:"
	}
	if !Reads(s, d) || from.Speaks() != object.LinkLocal || from.Queue != "" {
		return object.Key{}
	}
	if link.Kind == object.KindRule {
		return object.Key{Kind: object.KindQueue, VirtualHost: link.VirtualHost, Name: object.RuleQueuePrefix + link.Name}
	}
	const maxPlainName = 200
	vhost, name := cmp.Or(from.VirtualHost, link.VirtualHost), link.Name
	if vhost != link.VirtualHost || len(name) > maxPlainName {
		name = link.Sum().String()
	}
	return object.Key{Kind: object.KindQueue, VirtualHost: vhost, Name: prefix + name}
}

// HasBuffers reports whether objects of a kind can have buffers.
func HasBuffers(k object.Kind) bool { return k == object.KindLink || k == object.KindRule }

// BuffersOf returns the buffers that an object needs, which may be nil.
func BuffersOf(o *object.Object) (buffers []object.Key) {
	if o == nil || !HasBuffers(o.Kind) {
		return nil
	}
	var s object.LinkSpec
	if o.Kind == object.KindLink {
		s = Stored[object.LinkSpec](o)
	} else {
		s.Source.Queue = Stored[object.RuleSpec](o).Queue
	}
	for _, d := range []object.LinkDirection{object.LinkForward, object.LinkReverse} {
		if k := BufferOf(o.Key, &s, d); k.Name != "" {
			buffers = append(buffers, k)
		}
	}
	return buffers
}

// formerBuffers returns the existing buffers of an object that it no longer needs in the draft.
func (d *Draft) formerBuffers(before *object.Object) []object.Key {
	return slices.DeleteFunc(BuffersOf(before), func(k object.Key) bool {
		o := d.get(k)
		return o == nil || o.Owner != object.LinkOwner || slices.Contains(BuffersOf(d.get(before.Key)), k)
	})
}

// removeBuffers follows the change or the deletion of an object.
func (d *Draft) removeBuffers(before *object.Object) {
	for _, k := range d.formerBuffers(before) {
		d.cascade(k)
	}
}

// unbindBuffers follows every deletion. The deletion of a virtual host says nothing about the messages that its links have gathered in
// other virtual hosts, so those buffers stay, and only stop growing.
func (d *Draft) unbindBuffers(deleted *object.Object) {
	for _, k := range d.formerBuffers(deleted) {
		d.removeChildren(k)
	}
}
