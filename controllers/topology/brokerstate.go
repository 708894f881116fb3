package topology

import (
	"cmp"
	"slices"
	"time"
	"unique"

	"k8s.io/apimachinery/pkg/types"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// brokerState is the known state of one broker and of the objects that name it. The index's lock guards it, except for the
// part of the reconcile: there is never more than one reconcile of a broker at a time.
type brokerState struct {
	// overtaken has the revisions at which the secrets of taken records have changed in the broker. It is guarded by the index.
	overtaken map[*record]uint64

	// The records and the broker's resources, with their indexes.

	key     types.NamespacedName
	records []int // number of records by kind
	byKey   map[object.Sum]*record
	// orphans are the operator's resources in the broker for which there is no object.
	orphans map[object.Sum]orphan
	// unexamined are the kinds of the orphans whose refs are not known yet, and leftovers the orphans with a mark.
	unexamined map[object.Sum]uint8
	leftovers  map[object.Sum]*leftover
	// departed are the policies of deleted objects that may have leftovers.
	departed map[departureKey]departure
	// total is the sum of the operator's resources in the broker, by kind.
	total []digestSum
	// living counts the records by vhostNamespace.
	living map[vhostNamespace]int
	// namespaces counts them by namespace; verdicts has the permissions of each.
	namespaces map[unique.Handle[string]]int
	verdicts   map[string]verdict
	// users are the records of Users by their userKey.
	users map[object.Sum]*record
	// referring are permissions and links by their granteeOf; refers is the reverse.
	referring map[object.Sum]map[*record]struct{}
	refers    map[*record]object.Sum

	// Work for later reconciles.

	dirty   []map[*record]uint64 // by kind, so that dependents come later; each with its turn
	turns   uint64
	retries map[*record]retry
	// waiting are records by the key that must exist first in the broker; waits is the reverse.
	waiting map[object.Sum]map[*record]struct{}
	waits   map[*record][]object.Sum
	// found are the broker's objects for keys whose drift must be reported, as far as they are known; at most maxFound.
	found  map[object.Sum]object.Object
	depths map[*record]*depth
	// measuring means that the queues of the broker are being read, queueStats that the result was not handled yet.
	measuring, queueStats bool

	// The state of synchronization with the broker.

	arrived     time.Time // when the newest object was added
	verified    bool      // have is right for every record, and the stream delivers changes
	incarnation string    // of the broker's data; empty until the first call
	newest      uint64    // the highest revision of that data that was seen
	fingerprint string    // of its MessageBroker
	urgent      bool      // a change may let it answer: it is called again without delay

	// Owned by the broker's reconcile.

	reconcileState
}

// reconcileState is the part of a brokerState that belongs to the broker's reconcile, except for state, which the index reads under its lock.
type reconcileState struct {
	state       reachability
	proven      *admin.Client        // the last one that got a response of a broker
	since       time.Time            // when the broker stopped answering
	failures    int                  // in a row
	next        time.Time            // when it is called again
	err         error                // the error of the last call
	errorClass  string               // the reported form of that error, see errorClass
	verifyAt    time.Time            // when the digests are compared again
	depthsAt    time.Time            // when the queues are read again
	changing    []*record            // queues whose statistics must be written, those that changed most first
	lacks       map[object.Kind]bool // the kinds that its version does not have
	linksAt     time.Time            // when the links are read or written again
	links       []linkReading        // those that are not written yet
	leftoversAt time.Time            // when a leftover is due; zero for never
	swept       bool                 // its leftovers were looked for since its fingerprint changed
	release     loginRelease
}

// reachability is the result of the last attempt to reach a broker.
type reachability uint8

const (
	unknown reachability = iota
	reachable
	unreachable // it has not answered for silentAfter
	absent      // there is no MessageBroker
)

// vhostNamespace is a virtual host with the namespace of objects in it.
type vhostNamespace struct {
	vhost     string
	namespace unique.Handle[string]
}

type digestSum struct {
	count int
	sum   object.Sum
}

type orphan struct {
	kind uint8
	have object.Sum
	at   uint64
}

type retry struct {
	at       time.Time
	failures int
}

func newBrokerState(key types.NamespacedName) *brokerState {
	m := &brokerState{
		key: key, records: make([]int, len(kinds)), byKey: make(map[object.Sum]*record), orphans: make(map[object.Sum]orphan), total: make([]digestSum, len(kinds)),
		living: make(map[vhostNamespace]int), namespaces: make(map[unique.Handle[string]]int), verdicts: make(map[string]verdict),
		referring: make(map[object.Sum]map[*record]struct{}), refers: make(map[*record]object.Sum), dirty: make([]map[*record]uint64, len(kinds)), retries: make(map[*record]retry),
		waiting: make(map[object.Sum]map[*record]struct{}), waits: make(map[*record][]object.Sum),
		found: make(map[object.Sum]object.Object), depths: make(map[*record]*depth),
		users: make(map[object.Sum]*record), unexamined: make(map[object.Sum]uint8), leftovers: make(map[object.Sum]*leftover), departed: make(map[departureKey]departure),
	}
	for i := range m.dirty {
		m.dirty[i] = make(map[*record]uint64)
	}
	return m
}

// count returns how many objects name the broker.
func (m *brokerState) count() (n int) {
	for _, of := range m.records {
		n += of
	}
	return n
}

// join adds a record under its key, part removes it.
func (m *brokerState) join(r *record) {
	m.living[vhostNamespace{r.vhost(), r.namespace}]++
	if r.key == (object.Sum{}) {
		return
	}
	first := m.byKey[r.key]
	if first != nil {
		r.next, first.next = first.next, r
		m.touch(first)
		m.touch(r)
		return
	}
	m.byKey[r.key] = r
	if s, ok := m.orphans[r.key]; ok {
		m.dropOrphan(r.key)
		r.have, r.at = s.have, s.at
	}
}

func (m *brokerState) part(r *record) {
	in := vhostNamespace{r.vhost(), r.namespace}
	if m.living[in]--; m.living[in] == 0 {
		delete(m.living, in)
		m.emptied(in.vhost)
	}
	if r.key == (object.Sum{}) {
		return
	}
	first := m.byKey[r.key]
	switch {
	case first != r:
		before := first
		for before.next != r {
			before = before.next
		}
		before.next = r.next
		m.touch(first)
	case r.next != nil:
		r.next.have, r.next.at = r.have, r.at
		m.byKey[r.key] = r.next
		m.touch(r.next)
	default:
		delete(m.byKey, r.key)
		if r.have != (object.Sum{}) {
			m.putOrphan(r.key, orphan{r.id.kind, r.have, r.at})
		}
	}
	r.next, r.have, r.at = nil, object.Sum{}, 0
}

// have returns the operator's resource that the broker has under a record's key.
func (m *brokerState) have(r *record) object.Sum {
	if first := m.byKey[r.key]; first != nil {
		return first.have
	}
	return object.Sum{}
}

// learn records the broker's state of a key as of a revision; it ignores older states than the known one.
func (m *brokerState) learn(kind int, key, have object.Sum, at uint64) {
	first := m.byKey[key]
	var before orphan
	if first != nil {
		before = orphan{have: first.have, at: first.at}
	} else {
		before = m.orphans[key]
	}
	if at < before.at {
		return
	}
	m.newest = max(m.newest, at)
	t, none := &m.total[kind], object.Sum{}
	if before.have != none {
		t.count, t.sum = t.count-1, t.sum.Sub(before.have)
	}
	if have != none {
		t.count, t.sum = t.count+1, t.sum.Add(have)
	}
	switch {
	case first != nil:
		first.have, first.at = have, at
	case have != none:
		m.putOrphan(key, orphan{uint8(kind), have, at})
	default:
		m.dropOrphan(key)
	}
}

func (m *brokerState) putOrphan(key object.Sum, o orphan) {
	if m.orphans[key].have != o.have {
		delete(m.leftovers, key)
		m.unexamined[key] = o.kind
	}
	m.orphans[key] = o
}

func (m *brokerState) dropOrphan(key object.Sum) {
	delete(m.orphans, key)
	delete(m.unexamined, key)
	delete(m.leftovers, key)
}

// touch marks a record as dirty, and others with the same key.
func (m *brokerState) touch(r *record) {
	m.enqueue(r)
	if r.key == (object.Sum{}) {
		return
	}
	for o := m.byKey[r.key]; o != nil; o = o.next {
		m.enqueue(o)
	}
}

// enqueue gives a record the next turn, unless it has one.
func (m *brokerState) enqueue(r *record) {
	if dirty := m.dirty[r.id.kind]; dirty[r] == 0 {
		m.turns++
		dirty[r] = m.turns
	}
}

// forget removes a record from the sets for reconciles.
func (m *brokerState) forget(r *record) {
	delete(m.dirty[r.id.kind], r)
	delete(m.retries, r)
	delete(m.depths, r)
	m.awaitNothing(r)
}

// await marks a record as dirty once the broker has one of some keys.
func (m *brokerState) await(r *record, keys []object.Sum) {
	m.awaitNothing(r)
	for _, k := range keys {
		if m.waiting[k] == nil {
			m.waiting[k] = make(map[*record]struct{})
		}
		m.waiting[k][r] = struct{}{}
	}
	if len(keys) > 0 {
		m.waits[r] = keys
	}
}

func (m *brokerState) awaitNothing(r *record) {
	for _, k := range m.waits[r] {
		if delete(m.waiting[k], r); len(m.waiting[k]) == 0 {
			delete(m.waiting, k)
		}
	}
	delete(m.waits, r)
}

// appeared marks the records as dirty that wait for a key.
func (m *brokerState) appeared(key object.Sum) {
	for r := range m.waiting[key] {
		delete(m.retries, r)
		m.touch(r)
	}
}

// emptied reconciles a virtual host again whose deletion may have waited for the objects in it.
func (m *brokerState) emptied(vhost string) {
	first := m.byKey[object.Key{Kind: object.KindVirtualHost, Name: vhost}.Sum()]
	if first != nil && !first.settled {
		delete(m.retries, first)
		m.touch(first)
	}
}

// refer records the user that a permission names, zero for none.
func (m *brokerState) refer(r *record, user object.Sum) {
	was, none := m.refers[r], object.Sum{}
	if was == user {
		return
	}
	m.grantsChanged(r, was)
	m.grantsChanged(r, user)
	if delete(m.referring[was], r); len(m.referring[was]) == 0 {
		delete(m.referring, was)
	}
	delete(m.refers, r)
	if user == none {
		return
	}
	if m.referring[user] == nil {
		m.referring[user] = make(map[*record]struct{})
	}
	m.referring[user][r], m.refers[r] = struct{}{}, user
}

// userChanged reconciles the permissions again that name a user, which was created, changed or deleted.
func (m *brokerState) userChanged(user object.Sum) {
	for r := range m.referring[user] {
		delete(m.retries, r)
		m.touch(r)
	}
}

// touchAll marks every record as dirty for which chosen returns true.
func (m *brokerState) touchAll(x *index, chosen func(*record) bool) {
	for r := range x.records.all {
		if r.brokerState == m && chosen(r) {
			m.touch(r)
		}
	}
}

// maxAtOnce is how many objects a reconcile handles; the others follow in the next one, at once.
const maxAtOnce = 1000

// take returns the records for a reconcile, in order of dependency and of age, and marks them as clean. Those with the same key come together.
func (x *index) take(m *brokerState, now time.Time) []*record {
	x.mu.Lock()
	defer x.mu.Unlock()
	for r, t := range m.retries {
		if !t.at.After(now) {
			m.touch(r)
		}
	}
	var taken []*record
	for _, dirty := range m.dirty {
		for _, r := range inTurn(dirty) {
			if len(taken) >= maxAtOnce {
				return taken
			}
			if dirty[r] == 0 { // it came with its group
				continue
			}
			for o := range m.group(r) {
				delete(dirty, o)
				o.taken = true
				taken = append(taken, o)
			}
		}
	}
	return taken
}

// inTurn returns dirty records, the longest waiting first.
func inTurn(dirty map[*record]uint64) []*record {
	type waiting struct {
		turn   uint64
		record *record
	}
	all := make([]waiting, 0, len(dirty))
	for r, turn := range dirty {
		all = append(all, waiting{turn, r})
	}
	slices.SortFunc(all, func(a, b waiting) int { return cmp.Compare(a.turn, b.turn) })
	records := make([]*record, len(all))
	for i, w := range all {
		records[i] = w.record
	}
	return records
}

// group returns the records with the same key as r.
func (m *brokerState) group(r *record) func(yield func(*record) bool) {
	return func(yield func(*record) bool) {
		first := m.byKey[r.key]
		if r.key == (object.Sum{}) || first == nil {
			yield(r)
			return
		}
		for o := first; o != nil; o = o.next {
			if !yield(o) {
				return
			}
		}
	}
}

// Records with errors are reconciled again, each time later.
const (
	firstRetry = time.Second
	lastRetry  = 10 * time.Second
)

// later puts a record off, each time for longer.
func (m *brokerState) later(r *record, now time.Time) {
	n := m.retries[r].failures + 1
	m.again(r, now.Add(backoff(n)), n)
}

// again sets when a record is reconciled again: at the end of a second, so that all due records of a broker come
// together, and the broker is called for them once a second at most, however many there are.
func (m *brokerState) again(r *record, at time.Time, failures int) {
	m.retries[r] = retry{at.Truncate(time.Second).Add(time.Second), failures}
}

// backoff returns how long to wait after a number of failures in a row.
func backoff(failures int) time.Duration {
	return min(firstRetry<<min(failures-1, 10), lastRetry)
}

// backlog reports whether there are records that no reconcile has handled yet.
func (m *brokerState) backlog() bool {
	return slices.ContainsFunc(m.dirty, func(d map[*record]uint64) bool { return len(d) > 0 })
}

// due returns the time until the next reconcile: zero for never.
func (x *index) due(m *brokerState, now time.Time) time.Duration {
	x.mu.Lock()
	defer x.mu.Unlock()
	const atOnce = time.Millisecond
	if m.backlog() && (m.failures == 0 || m.state == unreachable) {
		return atOnce // also while the broker does not answer: statuses must be written
	}
	var next []time.Time
	for _, t := range m.retries {
		next = append(next, t.at)
	}
	if m.failures > 0 {
		next = append(next, m.next)
	} else if m.state == reachable {
		next = append(next, m.verifyAt, m.depthsAt)
		if !m.leftoversAt.IsZero() {
			next = append(next, m.leftoversAt)
		}
		if !m.release.retry.IsZero() {
			next = append(next, m.release.retry)
		}
		if m.records[linkKind]+m.records[ruleKind] > 0 {
			next = append(next, m.linksAt)
		}
	}
	if len(next) == 0 {
		return 0
	}
	soonest := slices.MinFunc(next, func(a, b time.Time) int { return cmp.Compare(a.UnixNano(), b.UnixNano()) })
	return max(soonest.Sub(now), atOnce)
}
