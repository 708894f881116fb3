package topology

import (
	"hash/maphash"
	"maps"
	"sync"
	"time"
	"unique"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/connection"
	"github.com/turnstone-mq/turnstone/controllers/metrics"
)

// index has all objects, by broker, with the known state of their resources in each broker, so that a reconcile
// handles only changed objects:
//
//   - An object that changed in Kubernetes is dirty until a reconcile has handled it.
//   - The broker's state (record.have) is known from the results of applying, from the change stream, and from
//     lists. An object is dirty when that state differs from the wanted one.
//   - The sum of the known state is compared with the broker's own digest (verify.go). When they are equal, all of it
//     is known, whatever is wanted: a difference that a driftPolicy leaves as it is costs nothing.
//
// The state of a key (have, at) is kept by the first of its records; records with the same key are reconciled
// together, since the choice of the owner (claim.go) depends on all of them.
//
// An object also becomes dirty when something else changes on which it depends: the User that a Permission names,
// the Secrets of a User, the verdict on its namespace, and resources in the broker for which it waits.
type index struct {
	owner  string // the owner of the operator's objects in brokers
	gather time.Duration
	// onLinkChange is Options.OnLinkChange.
	onLinkChange func(types.NamespacedName)

	mu      sync.Mutex // guards everything below, and all records and broker states
	queue   workqueue.TypedRateLimitingInterface[reconcile.Request]
	records recordSet
	brokers map[types.NamespacedName]*brokerState
	// readers are the users and links that read a Secret, or whose binding it is; reads is the reverse.
	readers map[types.NamespacedName]map[*record]struct{}
	reads   map[*record][]types.NamespacedName
	// unknown marks the kinds whose objects could not be listed.
	unknown []bool
	// standing counts records by their state.
	standing map[metrics.Standing]int
}

// id identifies an object in Kubernetes. Namespaces are few: each is one text in memory.
type id struct {
	kind      uint8 // in kinds
	namespace unique.Handle[string]
	name      string
}

// record is one object. It is kept small: there may be hundreds of thousands.
type record struct {
	id
	brokerState *brokerState
	packed      string
	key         object.Sum // of its resource in the broker; zero when that is unknown
	wanted      object.Sum
	next        *record // the next record with the same key

	have object.Sum // the operator's resource that the broker has under the key; zero for none
	at   uint64     // the revision of the broker at which have was read

	version        uint64 // resourceVersion
	signature      uint64 // see signatureOf
	traits         unique.Handle[traits]
	epoch          uint8 // of the newest list that had it
	settled        bool  // its status records that the broker has this generation
	resend         bool  // its resource may have other secrets in the broker
	outageReported bool  // its status reports that the broker does not exist, is unreachable or is paused
	taken          bool  // a reconcile is handling it
	deleting       bool  // it has a deletionTimestamp
	planned        bool  // it is under plan
	leaving        bool  // the operator has asked to remove its finalizer, so it may be gone before the watch says so
}

// traits are values that many records share, and that are in memory once.
type traits struct {
	vhost       string
	incarnation string // of the broker's data to which it was sent
	standing    metrics.Standing
	drift       v1.DriftPolicy
}

func (r *record) vhost() string { return r.traits.Value().vhost }

// moveTo sets the virtual host of a record.
func (r *record) moveTo(vhost string) {
	t := r.traits.Value()
	t.vhost = vhost
	r.traits = unique.Make(t)
}

func newIndex(owner string, gather time.Duration) *index {
	return &index{
		owner: owner, gather: gather, records: newRecordSet(), brokers: make(map[types.NamespacedName]*brokerState),
		readers: make(map[types.NamespacedName]map[*record]struct{}), reads: make(map[*record][]types.NamespacedName),
		standing: make(map[metrics.Standing]int), unknown: make([]bool, len(kinds)),
	}
}

func (x *index) setUnknown(kind int, unknown bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.unknown[kind] = unknown
}

// standings returns the number of objects in each state.
func (x *index) standings() map[metrics.Standing]int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return maps.Clone(x.standing)
}

// wakes sets the queue for requests of reconciles, and requests those that are due.
func (x *index) wakes(q workqueue.TypedRateLimitingInterface[reconcile.Request]) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.queue = q
	for _, m := range x.brokers {
		x.wake(m.key)
	}
}

// wake requests a reconcile of a broker, after changes had time to gather.
func (x *index) wake(key types.NamespacedName) {
	if x.queue != nil {
		x.queue.AddAfter(reconcile.Request{NamespacedName: key}, x.gather)
	}
}

// recordSet has records by their id. It is a map by a hash of the id, which is half as large as one by the id itself.
type recordSet struct {
	hash   func(id) uint64
	byHash map[uint64]*record
	// beside are those whose hash another record has.
	beside map[id]*record
}

func newRecordSet() recordSet {
	seed := maphash.MakeSeed()
	hash := func(i id) uint64 { return maphash.Comparable(seed, i) }
	return recordSet{hash: hash, byHash: make(map[uint64]*record), beside: make(map[id]*record)}
}

func (s *recordSet) get(i id) *record {
	if r := s.byHash[s.hash(i)]; r != nil && r.id == i {
		return r
	}
	return s.beside[i]
}

// put adds a record whose id has none.
func (s *recordSet) put(r *record) {
	if h := s.hash(r.id); s.byHash[h] == nil {
		s.byHash[h] = r
	} else {
		s.beside[r.id] = r
	}
}

func (s *recordSet) drop(r *record) {
	if h := s.hash(r.id); s.byHash[h] == r {
		delete(s.byHash, h)
	} else {
		delete(s.beside, r.id)
	}
}

// all visits every record; visited ones may be dropped meanwhile.
func (s *recordSet) all(yield func(*record) bool) {
	for _, r := range s.byHash {
		if !yield(r) {
			return
		}
	}
	for _, r := range s.beside {
		if !yield(r) {
			return
		}
	}
}

func idOf(kind int, namespace, name string) id {
	return id{uint8(kind), unique.Make(namespace), name}
}

// put adds an object as the API server has it now. The object belongs to the index.
func (x *index) put(kind int, o v1.Topology, epoch uint8) error { return x.putFor(nil, kind, o, epoch) }

// putFor is put for a new version of a record. It does nothing once that record is dropped, and makes no such check for a nil record.
func (x *index) putFor(only *record, kind int, o v1.Topology, epoch uint8) error {
	if x.knows(kind, o, epoch) {
		return nil
	}
	k := &kinds[kind]
	w := translationOf(k, x.owner, o, x.usersOf(o))
	fresh := &record{
		id: idOf(kind, o.GetNamespace(), o.GetName()), version: versionOf(o), signature: signatureOf(o), epoch: epoch,
		settled: settled(o), deleting: !o.GetDeletionTimestamp().IsZero(), planned: v1.IsPlanned(o),
	}
	if w.known {
		fresh.key, fresh.wanted = w.Key.Sum(), w.sum
	}
	if kind == permissionKind {
		w.VirtualHost = o.VirtualHost() // also before its User has come
	}
	t := traits{vhost: w.VirtualHost, standing: metrics.StandingOf(string(k.name), o), drift: driftPolicyOf(o)}
	if a := o.Common().Applied; a != nil {
		t.incarnation = a.Incarnation
	}
	fresh.traits = unique.Make(t)
	broker, shown, secrets, user := brokerOf(o), shownBy(o), secretNames(o), granteeOf(o)
	var err error
	if fresh.packed, err = pack(o); err != nil {
		return err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	r := x.records.get(fresh.id)
	if only != nil && r != only {
		return nil
	}
	if r != nil && r.brokerState.key != broker {
		x.remove(r)
		r = nil
	}
	if r == nil {
		fresh.brokerState = x.stateOfLocked(broker)
		x.add(fresh, shown)
		x.reading(fresh, secrets)
		fresh.brokerState.refer(fresh, user)
		return nil
	}
	r.epoch = epoch
	if fresh.version > r.version || fresh.version == 0 {
		x.update(r, fresh)
		x.reading(r, secrets)
		r.brokerState.refer(r, user)
	}
	return nil
}

// knows reports whether the index already has this version of an object, or a newer one, as for the operator's own
// writes when the watch returns them.
func (x *index) knows(kind int, o v1.Topology, epoch uint8) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	r, version := x.records.get(idOf(kind, o.GetNamespace(), o.GetName())), versionOf(o)
	if r == nil || version == 0 || version > r.version || r.brokerState.key != brokerOf(o) {
		return false
	}
	r.epoch = epoch
	return true
}

// reading records which Secrets a record reads.
func (x *index) reading(r *record, names []string) {
	for _, s := range x.reads[r] {
		if delete(x.readers[s], r); len(x.readers[s]) == 0 {
			delete(x.readers, s)
		}
	}
	delete(x.reads, r)
	for _, name := range names {
		s := types.NamespacedName{Namespace: r.namespace.Value(), Name: name}
		if x.readers[s] == nil {
			x.readers[s] = make(map[*record]struct{})
		}
		x.readers[s][r] = struct{}{}
		x.reads[r] = append(x.reads[r], s)
	}
}

// secretChanged marks users and links that depend on a Secret as dirty, and allows immediate calls of brokers that are reached
// by it: an external one, or instance, whose own Secret it is then.
func (x *index) secretChanged(namespace, name, instance string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for r := range x.readers[types.NamespacedName{Namespace: namespace, Name: name}] {
		r.brokerState.touch(r)
		x.wake(r.brokerState.key)
	}
	for _, broker := range []string{connection.External(name), instance} {
		m := x.brokers[types.NamespacedName{Namespace: namespace, Name: broker}]
		if m == nil {
			continue
		}
		m.urgent = true
		// The broker's data in bindings may have changed: all of its users are reconciled, however many.
		m.touchAll(x, func(r *record) bool { return int(r.id.kind) == userKind })
		x.wake(m.key)
	}
}

// settled reports whether the status is final: the broker has the object, and the conditions are complete.
func settled(o v1.Topology) bool {
	st := o.Common()
	c := meta.FindStatusCondition(st.Conditions, condition.Ready)
	return c != nil && isInBroker(*c) && c.ObservedGeneration == o.GetGeneration() && (c.Message != "" || advice(o) == "") &&
		meta.FindStatusCondition(st.Conditions, condition.Drifted) == nil && (st.Applied == nil || st.Applied.DeletionPolicy != "") &&
		controllerutil.ContainsFinalizer(o, Finalizer) && o.GetDeletionTimestamp().IsZero()
}

func (x *index) add(r *record, shown queueStats) {
	x.records.put(r)
	m := r.brokerState
	m.records[r.id.kind]++
	m.namespaces[r.namespace]++
	x.standing[r.traits.Value().standing]++
	m.arrived = time.Now()
	m.join(r)
	if shown != (queueStats{}) {
		m.depths[r] = &depth{shown: shown, now: shown}
	}
	if r.id.kind == uint8(userKind) {
		m.users[userKey(r.namespace.Value(), r.name)] = r
		m.userChanged(userKey(r.namespace.Value(), r.name))
	}
	// A settled object is reconciled only when the broker turns out to have a different state. That state has no secrets.
	if !r.settled || hasSecrets(int(r.id.kind)) || m.state != reachable && m.state != unknown || m.verified && m.have(r) != r.wanted {
		m.touch(r)
	}
	x.wake(m.key)
}

// update updates a record to the API server's version.
func (x *index) update(r, fresh *record) {
	m := r.brokerState
	changed := r.signature != fresh.signature
	x.stands(r.traits.Value().standing, -1)
	x.stands(fresh.traits.Value().standing, 1)
	vhost := r.vhost()
	if fresh.key != (object.Sum{}) && (r.key != fresh.key || vhost != fresh.vhost()) {
		m.part(r)
		vhost = fresh.vhost()
		r.moveTo(vhost)
		r.key, r.wanted = fresh.key, fresh.wanted
		m.join(r)
	}
	// Without a key it keeps the old one until the next reconcile. The sum of a link depends on Secrets, which only a reconcile reads.
	if fresh.key != (object.Sum{}) && (changed || !isRunner(int(r.id.kind))) {
		r.wanted = fresh.wanted
	}
	r.traits = fresh.traits
	r.moveTo(vhost)
	r.packed, r.version, r.signature = fresh.packed, fresh.version, fresh.signature
	if r.planned != fresh.planned {
		m.grantsChanged(r, m.refers[r])
	}
	r.settled, r.deleting, r.planned = fresh.settled, fresh.deleting, fresh.planned
	if changed {
		if r.id.kind == uint8(userKind) {
			m.userChanged(userKey(r.namespace.Value(), r.name))
		}
		r.leaving = false
		delete(m.retries, r)
		m.touch(r)
		x.wake(m.key)
	}
}

// markLeaving records that an object's finalizer is about to be removed. The mark also stays after a failed call, which may
// have taken effect.
func (x *index) markLeaving(r *record) {
	x.mu.Lock()
	defer x.mu.Unlock()
	r.leaving = true
}

// isLeaving reports whether markLeaving was called since the object last changed.
func (x *index) isLeaving(r *record) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return r.leaving
}

// wrote adds an object that the operator itself wrote, before the watch returns it; a version that the watch
// returned meanwhile is newer. So is a deletion: the API server may complete one in spite of a finalizer that was added at the same moment.
func (x *index) wrote(r *record, o v1.Topology) error {
	x.mu.Lock()
	epoch := r.epoch
	x.mu.Unlock()
	return x.putFor(r, int(r.id.kind), o.DeepCopyObject().(v1.Topology), epoch)
}

// drop removes a deleted object.
func (x *index) drop(kind int, namespace, name string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if r := x.records.get(idOf(kind, namespace, name)); r != nil {
		x.remove(r)
	}
}

// sweep removes the objects that a list did not have.
func (x *index) sweep(kind int, namespace string, epoch uint8) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for r := range x.records.all {
		if int(r.id.kind) == kind && (namespace == "" || r.namespace.Value() == namespace) && r.epoch != epoch {
			x.remove(r)
		}
	}
}

func (x *index) remove(r *record) {
	x.records.drop(r)
	m := r.brokerState
	m.records[r.id.kind]--
	if m.namespaces[r.namespace]--; m.namespaces[r.namespace] == 0 {
		delete(m.namespaces, r.namespace)
		delete(m.verdicts, r.namespace.Value())
	}
	x.stands(r.traits.Value().standing, -1)
	x.reading(r, nil)
	m.part(r)
	m.forget(r)
	m.refer(r, object.Sum{})
	if r.id.kind == uint8(userKind) {
		delete(m.users, userKey(r.namespace.Value(), r.name))
		m.userChanged(userKey(r.namespace.Value(), r.name))
	}
	if m.count() == 0 && m.state == absent {
		delete(x.brokers, m.key)
	}
	x.wake(m.key)
}

// stands adds a record to the counts, or removes it.
func (x *index) stands(s metrics.Standing, by int) {
	if x.standing[s] += by; x.standing[s] == 0 {
		delete(x.standing, s)
	}
}

func (x *index) stateOfLocked(key types.NamespacedName) *brokerState {
	m := x.brokers[key]
	if m == nil {
		m = newBrokerState(key)
		x.brokers[key] = m
	}
	return m
}

// userOf returns the userKey of the user that a permission or a link names by its Kubernetes object; zero for none.
func userOf(o v1.Topology) object.Sum {
	if ref := userRefOf(o); ref != nil {
		return userKey(o.GetNamespace(), ref.Name)
	}
	return object.Sum{}
}

// usersOf returns the user that a permission or a link names by its Kubernetes object, if it is in the same broker.
func (x *index) usersOf(o v1.Topology) map[types.NamespacedName]*v1.User {
	ref := userRefOf(o)
	if ref == nil {
		return nil
	}
	u, _ := x.user(o.GetNamespace(), ref.Name) // the user's own reconcile reports an error
	if u == nil || brokerOf(u) != brokerOf(o) {
		return nil
	}
	return map[types.NamespacedName]*v1.User{client.ObjectKeyFromObject(u): u}
}

// moved updates the key of a record, which may depend on the current users; it reports whether the key changed. Then
// the record is reconciled again, together with others of the same key.
func (x *index) moved(r *record, o v1.Topology, users map[types.NamespacedName]*v1.User) bool {
	if userOf(o) == (object.Sum{}) {
		return false
	}
	w := translationOf(&kinds[r.id.kind], x.owner, o, users)
	if !w.known {
		return false
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	key := w.Key.Sum()
	if r.key == key || x.records.get(r.id) != r {
		return false
	}
	m := r.brokerState
	m.part(r)
	r.moveTo(w.VirtualHost)
	r.key, r.wanted, r.taken = key, w.sum, false
	m.join(r)
	m.touch(r)
	return true
}

// object returns the unpacked object of a record.
func (x *index) object(r *record) (v1.Topology, error) {
	x.mu.Lock()
	still := *r
	x.mu.Unlock()
	return still.unpack()
}

// userKey returns the key for which a permission waits that names a user by its Kubernetes object.
func userKey(namespace, name string) object.Sum {
	return object.Key{Kind: "User by reference", VirtualHost: namespace, Name: name}.Sum()
}
