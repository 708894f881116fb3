package catalog

import (
	"sync"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// Digest covers objects of one owner and kind.
type Digest struct {
	Count  int
	Digest string
}

// maxOwners is the number of owners for whom digests are kept.
const maxOwners = 64

// digests keeps the sums of the objects of those owners that asked for them. Each change of such an object updates
// its sums, so that a request's cost does not grow with the objects. A request for all owners reads every object
// instead: declarations of clients, which have no owner, are then not slowed down by sums.
type digests struct {
	mu      sync.Mutex
	byOwner map[string]*keptSums
}

// keptSums are the sums of one owner. Until they are complete they have only the changes since the first request.
type keptSums struct {
	Sums
	complete bool
}

// Sums are the sums of one owner's objects.
type Sums map[object.Kind]*[object.Buckets]sum

type sum struct {
	count int
	total object.Sum
}

// add adds an object n times: once, or minus once to remove it.
func (s Sums) add(o *object.Object, n int) error {
	own, err := o.Sum()
	if err != nil {
		return err
	}
	if n < 0 {
		own = object.Sum{}.Sub(own)
	}
	s.of(o.Kind)[o.Bucket()].add(sum{n, own})
	return nil
}

// of returns the buckets of a kind, which it makes if there are none.
func (s Sums) of(kind object.Kind) *[object.Buckets]sum {
	if s[kind] == nil {
		s[kind] = new([object.Buckets]sum)
	}
	return s[kind]
}

func (s *sum) add(other sum) { s.count, s.total = s.count+other.count, s.total.Add(other.total) }

// change is Sums.add for the sums of an object's owner. The caller has exclusive access to the state.
func (d *digests) change(o *object.Object, n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s := d.byOwner[o.Owner]; s != nil && s.add(o, n) != nil {
		d.byOwner = nil // the next request reads all objects, and gets the error
	}
}

// merge adds other sums.
func (s Sums) merge(other Sums) {
	for kind, buckets := range other {
		own := s.of(kind)
		for i, b := range buckets {
			own[i].add(b)
		}
	}
}

// Sums returns a function that computes the sums of an owner's objects at the present revision; an empty owner means all objects.
// The function may be slow, and may run while the state changes.
func (s *State) Sums(owner string) func() (Sums, error) {
	d, out := s.digests, make(Sums)
	d.mu.Lock()
	defer d.mu.Unlock()
	var first *keptSums // if this request completes them
	switch kept := d.byOwner[owner]; {
	case kept != nil && kept.complete:
		out.merge(kept.Sums)
		return func() (Sums, error) { return out, nil }
	case owner != "":
		if d.byOwner == nil || len(d.byOwner) >= maxOwners {
			d.byOwner = make(map[string]*keptSums)
		}
		first = &keptSums{Sums: make(Sums)}
		d.byOwner[owner] = first
	}
	v := s.View("")
	return func() (Sums, error) {
		for _, st := range v.steps {
			if st.Lifetime == nil && (owner == "" || st.Put.Owner == owner) {
				if err := out.add(st.Put, 1); err != nil {
					return nil, err
				}
			}
		}
		if first != nil {
			d.mu.Lock()
			defer d.mu.Unlock()
			first.merge(out)
			first.complete = true
		}
		return out, nil
	}
}

// Digests returns the digests by kind, every kind included.
func (s Sums) Digests() map[object.Kind]Digest {
	out := make(map[object.Kind]Digest, len(object.AllKinds))
	for _, k := range object.AllKinds {
		var all sum
		if s[k] != nil {
			for _, b := range s[k] {
				all.add(b)
			}
		}
		out[k] = Digest{Count: all.count, Digest: all.total.String()}
	}
	return out
}

// BucketDigests returns the digests of one kind, by bucket.
func (s Sums) BucketDigests(kind object.Kind) []Digest {
	out := make([]Digest, object.Buckets)
	for i := range out {
		var b sum
		if s[kind] != nil {
			b = s[kind][i]
		}
		out[i] = Digest{Count: b.count, Digest: b.total.String()}
	}
	return out
}
