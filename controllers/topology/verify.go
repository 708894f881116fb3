package topology

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// maxFound is how many objects of a broker are kept to report differences.
const maxFound = 4096

// bucketsAtOnce is how many buckets of a kind are listed in one call: a list of all would not be small.
const bucketsAtOnce = 32

// verify compares the broker's state with the known one: a single call if they are equal.
func (r *Reconciler) verify(ctx context.Context, s *scope) error {
	m := s.brokerState
	if r.index.verified(m) && time.Now().Before(m.verifyAt) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	newest := r.index.newestRevision(m)
	digests, err := s.admin.Digest(ctx, s.owner)
	if err != nil {
		return err
	}
	if digests.Incarnation != "" {
		m.proven = s.admin
	}
	s.revision = digests.Revision
	m.lacks = map[object.Kind]bool{}
	for _, k := range laterKinds {
		if _, known := digests.Kinds[k]; !known {
			m.lacks[k] = true
		}
	}
	r.index.begin(m, digests.Incarnation, digests.Revision < newest)
	s.incarnation = digests.Incarnation
	for i, d := range r.index.differing(m, digests) {
		if !d {
			continue
		}
		if err := r.compareBuckets(ctx, s, i, digests.Kinds[kinds[i].name]); err != nil {
			return err
		}
	}
	m.verifyAt = time.Now().Add(r.options.Refresh)
	r.index.mu.Lock()
	defer r.index.mu.Unlock()
	wasWatched := m.verified
	m.verified = true
	m.release.stored = digests.Kinds[object.KindGlobalParameter].Digest
	if !wasWatched {
		m.release.turn = 0
	}
	// Digests include neither secrets nor their bindings.
	m.touchAll(r.index, func(u *record) bool {
		isUnseen := !wasWatched && hasSecrets(int(u.id.kind))
		u.resend = u.resend || isUnseen
		return !u.taken && (isUnseen || int(u.id.kind) == userKind || isRefreshed(int(u.id.kind)))
	})
	return nil
}

func (x *index) verified(m *brokerState) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return m.verified
}

func (x *index) newestRevision(m *brokerState) uint64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	return m.newest
}

// begin starts with a broker's data directory. The known state is dropped if it is of another directory, or if the directory was
// rewound, as by a volume snapshot. The broker is then assumed to have the objects as their statuses say, and nothing else, until a
// difference is found.
func (x *index) begin(m *brokerState, incarnation string, rewound bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if m.incarnation == incarnation && !rewound {
		return
	}
	m.incarnation, m.verified, m.newest = incarnation, false, 0
	clear(m.orphans)
	clear(m.unexamined)
	clear(m.leftovers)
	clear(m.found)
	clear(m.total)
	for r := range x.records.all {
		if r.brokerState != m {
			continue
		}
		r.have, r.at = object.Sum{}, 0
		given := r.traits.Value().incarnation
		if m.byKey[r.key] == r && r.next == nil && r.settled && (given == incarnation || given == "") {
			m.learn(int(r.id.kind), r.key, r.wanted, 0)
		} else {
			m.touch(r)
		}
	}
}

// differing returns the kinds for which the broker's state differs from the known one.
func (x *index) differing(m *brokerState, d admin.Digests) []bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	out := make([]bool, len(kinds))
	for i, t := range m.total {
		out[i] = d.Kinds[kinds[i].name] != admin.Digest{Count: t.count, Digest: t.sum.String()}
	}
	return out
}

// compareBuckets finds the broker's objects of a kind, without listing those that are known already.
func (r *Reconciler) compareBuckets(ctx context.Context, s *scope, kind int, d admin.Digest) error {
	if d.Count == 0 {
		r.index.listed(s.brokerState, kind, nil, admin.ObjectList{Revision: s.revision})
		return nil
	}
	digests, err := s.admin.BucketDigests(ctx, s.owner, kinds[kind].name)
	if err != nil {
		return err
	}
	if len(digests.Buckets) != object.Buckets {
		return fmt.Errorf("broker answered %d buckets of %s objects, there are %d: it is of another version", len(digests.Buckets), kinds[kind].name, object.Buckets)
	}
	buckets := r.index.buckets(s.brokerState, kind)
	var differing []int
	for i, t := range buckets {
		if digests.Buckets[i] != (admin.Digest{Count: t.count, Digest: t.sum.String()}) {
			differing = append(differing, i)
		}
	}
	for some := range slices.Chunk(differing, bucketsAtOnce) {
		list, err := s.admin.ObjectsIn(ctx, s.owner, kinds[kind].name, some)
		if err != nil {
			return err
		}
		if list.Incarnation != s.incarnation {
			return fmt.Errorf("the broker's data directory was replaced during verification")
		}
		r.index.listed(s.brokerState, kind, some, list)
	}
	return nil
}

// buckets returns the sums of the known objects of a kind.
func (x *index) buckets(m *brokerState, kind int) []digestSum {
	x.mu.Lock()
	defer x.mu.Unlock()
	out := make([]digestSum, object.Buckets)
	add := func(key, have object.Sum) {
		if have != (object.Sum{}) {
			t := &out[key.Bucket()]
			t.count, t.sum = t.count+1, t.sum.Add(have)
		}
	}
	for key, r := range m.byKey {
		if int(r.id.kind) == kind {
			add(key, r.have)
		}
	}
	for key, s := range m.orphans {
		if int(s.kind) == kind {
			add(key, s.have)
		}
	}
	return out
}

// listed handles a list of the objects in some buckets of a kind; no buckets are all.
func (x *index) listed(m *brokerState, kind int, buckets []int, list admin.ObjectList) {
	in := make([]bool, object.Buckets)
	for i := range in {
		in[i] = buckets == nil
	}
	for _, b := range buckets {
		in[b] = true
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	there := make(map[object.Sum]bool, len(list.Objects))
	for _, o := range list.Objects {
		sum, err := o.Sum()
		if err != nil {
			continue // of a newer broker: it stays different
		}
		key := o.Key.Sum()
		there[key] = true
		x.saw(m, kind, key, sum, list.Revision, &o)
	}
	var missing []object.Sum
	for key, r := range m.byKey {
		if int(r.id.kind) == kind && in[key.Bucket()] && !there[key] {
			missing = append(missing, key)
		}
	}
	for key, s := range m.orphans {
		if int(s.kind) == kind && in[key.Bucket()] && !there[key] {
			missing = append(missing, key)
		}
	}
	for _, key := range missing {
		x.saw(m, kind, key, object.Sum{}, list.Revision, nil)
	}
}

// saw records the broker's state of a key, and marks records as dirty whose spec differs. The object is nil when
// there is none; have is zero then, and when it is not the operator's.
func (x *index) saw(m *brokerState, kind int, key, have object.Sum, at uint64, o *object.Object) {
	first := m.byKey[key]
	if first != nil && at < first.at {
		return // older than the known state
	}
	known := first != nil && first.have == have
	m.learn(kind, key, have, at)
	if first == nil || have == first.wanted && (known || first.taken) {
		return // nothing new, or the state that the current reconcile has just applied
	}
	delete(m.found, key)
	if have != first.wanted && o != nil && len(m.found) < maxFound {
		kept := *o
		kept.Spec = append([]byte(nil), o.Spec...)
		m.found[key] = kept
	}
	asWished := have == first.wanted && first.next == nil && first.settled
	ignored := first.next == nil && first.settled && first.traits.Value().drift == v1.DriftIgnore
	if !asWished && !ignored {
		m.touch(first)
	}
}

// observe handles a change of a broker's metadata.
func (x *index) observe(m *brokerState, e admin.Event) {
	o := e.Object
	kind := kindIndex(o.Kind)
	if kind < 0 {
		return
	}
	if isRunner(kind) && x.onLinkChange != nil {
		x.onLinkChange(m.key)
	}
	key := o.Key.Sum()
	var have object.Sum
	if !e.Deleted && o.Owner == x.owner {
		var err error
		if have, err = o.Sum(); err != nil {
			return
		}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if !e.Deleted {
		m.appeared(key)
	} else {
		o = nil
	}
	if first := m.byKey[key]; first != nil && hasSecrets(kind) && e.Revision > first.at && have == first.have && have == first.wanted {
		m.secretsChanged(first, e.Revision)
	}
	x.saw(m, kind, key, have, e.Revision, o)
	if m.backlog() || len(m.unexamined) > 0 {
		x.wakeNow(m)
	}
}

// secretsChanged has the secrets of a record sent again. During a reconcile the change may be that reconcile's own, which its result shows.
func (m *brokerState) secretsChanged(r *record, revision uint64) {
	if !r.taken {
		r.resend = true
		m.touch(r)
		return
	}
	if m.overtaken == nil {
		m.overtaken = make(map[*record]uint64)
	}
	m.overtaken[r] = revision
}

// result handles the result of an applied change.
func (x *index) result(m *brokerState, e *entry, result object.Result, revision uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	at := result.Revision
	have := e.sum
	switch result.Outcome {
	case object.Created, object.Updated:
		m.appeared(e.wanted.Key.Sum())
	case object.Unchanged:
		if e.deleting || e.expired {
			have, at = object.Sum{}, revision
		}
	case object.Deleted:
		have = object.Sum{}
	default:
		return
	}
	e.revision, e.isRemoved = at, have == (object.Sum{})
	if at >= m.overtaken[e.record] {
		delete(m.overtaken, e.record)
	}
	m.learn(int(e.record.id.kind), e.wanted.Key.Sum(), have, at)
	delete(m.found, e.wanted.Key.Sum())
}

// userKind is the index of users in kinds.
var userKind = kindIndex(object.KindUser)

// hasSecrets reports whether the objects of a kind have secrets, which digests do not include.
func hasSecrets(kind int) bool { return kind == userKind || kind == deviceKind || isRunner(kind) }

// needs returns the keys of the objects that must exist in the broker before an object.
func needs(o object.Object) []object.Sum {
	var out []object.Sum
	for _, k := range needsInFleet(o) {
		out = append(out, k.Sum())
	}
	add := func(k object.Kind, vhost, name string) {
		out = append(out, object.Key{Kind: k, VirtualHost: vhost, Name: name}.Sum())
	}
	if o.VirtualHost != "" {
		add(object.KindVirtualHost, "", o.VirtualHost)
	}
	switch o.Kind {
	case object.KindPermission:
		add(object.KindUser, "", o.Name)
	case object.KindBinding:
		b, err := object.Decode[object.BindingSpec](o)
		if err != nil {
			return out
		}
		add(object.KindExchange, o.VirtualHost, b.Source)
		if b.DestinationType == object.DestinationExchange {
			add(object.KindExchange, o.VirtualHost, b.Destination)
		} else {
			add(object.KindQueue, o.VirtualHost, b.Destination)
		}
	}
	return out
}

// namesIn shortens a list of differences to a readable length.
func namesIn(parts []string) string {
	const limit = 8
	if len(parts) > limit {
		parts = append(parts[:limit:limit], fmt.Sprintf("and %d more", len(parts)-limit))
	}
	return strings.Join(parts, "; ")
}
