package catalog

import (
	"maps"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func (s *State) Digests(owner string) (map[object.Kind]Digest, error) {
	sums, err := s.Sums(owner)()
	return sums.Digests(), err
}

func (s *State) BucketDigests(owner string, kind object.Kind) ([]Digest, error) {
	sums, err := s.Sums(owner)()
	return sums.BucketDigests(kind), err
}

// TestReadersSeeOneRevision: views and sums need no lock, so the state changes while they are read.
func TestReadersSeeOneRevision(t *testing.T) {
	r := &scenario{t: t, state: New(), replica: New()}
	r.apply("op", []string{"want VirtualHost /", `want Queue / a {"durable":true}`, `want Queue / b {"durable":true}`})
	want, _ := r.replica.Digests("")
	snapshot, view, first := string(r.state.Snapshot()), r.state.View(""), r.state.Sums("op")
	r.apply("op", []string{"delete Always Queue / a", `want Queue / c {"durable":true}`, `want Queue / d {"durable":true}`})
	if sums, err := first(); err != nil || !maps.Equal(sums.Digests(), want) || string(view.Snapshot()) != snapshot {
		t.Errorf("a later change shows: %v, %s", err, view.Snapshot())
	}
	want, _ = r.replica.Digests("")
	if got, _ := r.state.Digests("op"); !maps.Equal(got, want) {
		t.Errorf("the kept sums are %v, not %v", got, want)
	}
}
