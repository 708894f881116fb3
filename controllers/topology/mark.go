package topology

import (
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A mark is the ref of a resource in a broker, such as "shop/orders in shop/broker, deletionPolicy Delete". It names the resource's
// object, and says what is to happen once that object is gone. It is part of the broker's data, so it outlasts the operator's
// restarts, and comes back with a backup.
//
// A ref with only the object's name is unmarked. The operator never deletes such a resource unless its object says so.
type mark struct {
	object, broker string // NAMESPACE/NAME
	deletion       v1.DeletionPolicy
	hasKey         bool // the access keys of the user are the operator's
}

const (
	markFormat = "%s in %s deletionPolicy %s"
	markOfKey  = " with accessKey"
)

func markOf(o v1.Topology) mark {
	u, isUser := o.(*v1.User)
	return mark{o.GetNamespace() + "/" + o.GetName(), brokerOf(o).String(), o.Deletion(), isUser && u.Spec.AccessKey != nil}
}

func (m mark) String() string {
	text := fmt.Sprintf(markFormat, m.object, m.broker+",", m.deletion)
	if m.hasKey {
		text += markOfKey
	}
	return text
}

// parseMark returns the mark in a ref; ok is false for an unmarked one.
func parseMark(ref string) (m mark, ok bool) {
	_, err := fmt.Sscanf(ref, markFormat, &m.object, &m.broker, &m.deletion)
	m.broker, m.hasKey = strings.TrimSuffix(m.broker, ","), strings.HasSuffix(ref, markOfKey)
	return m, err == nil
}

// ObjectOf returns NAMESPACE/NAME of the object for which a resource of the operator stands.
func ObjectOf(ref string) string {
	name, _, _ := strings.Cut(ref, " ")
	return name
}

// isFor reports whether a resource was declared for a broker, and not for one whose data this one has copied.
func (m mark) isFor(broker types.NamespacedName) bool { return m.broker == broker.String() }

// lacksOnlyMark reports whether the broker has the wanted resource of an entry, but unmarked.
func (e *entry) lacksOnlyMark(have object.Sum) bool {
	if have == (object.Sum{}) {
		return false
	}
	unmarked := e.wanted
	unmarked.Ref = e.ref()
	if e.link != nil {
		unmarked.Spec = e.link
	}
	sum, err := unmarked.Sum()
	return err == nil && sum == have
}

// hasStaleMark reports whether a deleted object and the mark of its resource disagree on whether that resource is retained.
func (e *entry) hasStaleMark() bool {
	a := e.object.Common().Applied
	return e.deleting && a != nil && a.DeletionPolicy != "" && (a.DeletionPolicy == v1.DeletionRetain) != (e.object.Deletion() == v1.DeletionRetain)
}
