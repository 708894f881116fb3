package membership_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
)

func slot(n uint64) membership.VoterSlot {
	return membership.VoterSlot{Name: fmt.Sprint("n", n), Address: fmt.Sprint("a", n)}
}

func TestWantRefusals(t *testing.T) {
	for _, c := range []struct {
		name  string
		slots []membership.VoterSlot
		want  string
	}{
		{"none", nil, "1, 3 or 5"},
		{"two", []membership.VoterSlot{slot(1), slot(2)}, "1, 3 or 5"},
		{"seven", []membership.VoterSlot{slot(1), slot(2), slot(3), slot(4), slot(5), slot(6), slot(7)}, "1, 3 or 5"},
		{"no name", []membership.VoterSlot{slot(1), slot(2), {Address: "a3"}}, "needs a name and an address"},
		{"no address", []membership.VoterSlot{{Name: "n1"}}, "needs a name and an address"},
		{"name twice", []membership.VoterSlot{slot(1), slot(2), {Name: "n2", Address: "a3"}}, "of another one"},
		{"address twice", []membership.VoterSlot{slot(1), slot(2), {Name: "n3", Address: "a1"}}, "of another one"},
		{"no present member", []membership.VoterSlot{{Name: "n2", Address: "a2", Member: 1}}, "none of the nodes is a member"},
	} {
		if _, err := membership.Found("n1", "a1").Want(c.slots); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}

func TestWantKeepsMembersByName(t *testing.T) {
	old := membership.Found("n1", "a1")
	r, err := old.Want([]membership.VoterSlot{slot(2), {Name: "n1", Address: "moved"}, slot(3)})
	if err != nil {
		t.Fatal(err)
	}
	if want := []membership.VoterSlot{slot(2), {Name: "n1", Address: "moved", Member: 1}, slot(3)}; !slices.Equal(r.Wanted, want) {
		t.Errorf("wanted: %v", r.Wanted)
	}
	if r.Members[0].Address != "moved" || old.Members[0].Address != "a1" || !r.Follows(old) || r.Follows(r) {
		t.Errorf("%+v was made from %+v", r, old)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(membership.Found("n1", "a1").Encode())
	f.Add([]byte(`{"members":[{"number":2,"process":"18446744073709551615"}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := membership.Decode(data)
		if err != nil {
			return
		}
		if again, err := membership.Decode(r.Encode()); err != nil || !bytes.Equal(again.Encode(), r.Encode()) {
			t.Errorf("%+v is read back as %+v: %v", r, again, err)
		}
	})
}
