package membership_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
)

func seat(n uint64) membership.Seat {
	return membership.Seat{Name: fmt.Sprint("n", n), Address: fmt.Sprint("a", n)}
}

func TestWantRefusals(t *testing.T) {
	for _, c := range []struct {
		name  string
		seats []membership.Seat
		want  string
	}{
		{"none", nil, "1, 3 or 5"},
		{"two", []membership.Seat{seat(1), seat(2)}, "1, 3 or 5"},
		{"seven", []membership.Seat{seat(1), seat(2), seat(3), seat(4), seat(5), seat(6), seat(7)}, "1, 3 or 5"},
		{"no name", []membership.Seat{seat(1), seat(2), {Address: "a3"}}, "needs a name and an address"},
		{"no address", []membership.Seat{{Name: "n1"}}, "needs a name and an address"},
		{"name twice", []membership.Seat{seat(1), seat(2), {Name: "n2", Address: "a3"}}, "of another one"},
		{"address twice", []membership.Seat{seat(1), seat(2), {Name: "n3", Address: "a1"}}, "of another one"},
		{"no present member", []membership.Seat{{Name: "n2", Address: "a2", Member: 1}}, "none of the nodes is a member"},
	} {
		if _, err := membership.Found("n1", "a1").Want(c.seats); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}

func TestWantKeepsMembersByName(t *testing.T) {
	old := membership.Found("n1", "a1")
	r, err := old.Want([]membership.Seat{seat(2), {Name: "n1", Address: "moved"}, seat(3)})
	if err != nil {
		t.Fatal(err)
	}
	if want := []membership.Seat{seat(2), {Name: "n1", Address: "moved", Member: 1}, seat(3)}; !slices.Equal(r.Wanted, want) {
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
