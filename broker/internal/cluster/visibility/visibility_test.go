package visibility

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"
)

var one, two = Process{1, 11}, Process{2, 22}

func TestLeaseGoesThroughItsStates(t *testing.T) {
	var (
		g      Grantor
		leases Leases
		index  uint64
		fenced bool
	)
	tick := func(now time.Duration, want ...Lease) {
		t.Helper()
		if got := g.Tick(leases, now, func(Lease) bool { return fenced }); !slices.Equal(got, want) {
			t.Fatalf("at %v: records %v, want %v", now, got, want)
		}
	}
	apply := func(l Lease) {
		index++
		leases.Apply(index, l)
	}
	grant := func(p Process, now time.Duration, want uint64) {
		t.Helper()
		if got, _ := g.Grant(Request{Process: p}, leases, now); got.Number != want {
			t.Fatalf("at %v: lease %d, want %d", now, got.Number, want)
		}
	}
	successor, end := Process{1, 12}, time.Second+leaseTimeout

	grant(one, 0, 0)
	tick(0, Lease{one, 0, Held, 0, 0})
	grant(one, 0, 0) // not listed yet
	tick(0)
	apply(Lease{one, 0, Held, 0, 0})
	grant(one, time.Second, 1)
	grant(successor, time.Second, 0)
	tick(end - 1)
	tick(end, Lease{one, 1, Ended, 0, 0})
	grant(one, end, 0) // its end is proposed
	apply(Lease{one, 1, Ended, 0, 0})
	grant(successor, end, 0)
	tick(end)
	fenced = true
	tick(end, Lease{one, 1, Fenced, 0, 0})
	apply(Lease{one, 1, Fenced, 0, 0})
	grant(successor, end, 0)
	tick(end, Lease{successor, 0, Held, 0, 0})
	apply(Lease{successor, 0, Held, 0, 0})
	grant(successor, end, 4)

	g = Grantor{} // a new leader waits for the grants of its predecessor
	tick(time.Hour)
	tick(time.Hour + leaseTimeout - 1)
	tick(time.Hour+leaseTimeout, Lease{successor, 4, Ended, 0, 0})
}

func TestBrokenConnectionCostsOneLease(t *testing.T) {
	var g Grantor
	three := Process{3, 33}
	leases := Leases{{one, 1, Held, 0, 0}, {two, 2, Held, 0, 0}, {three, 3, Held, 0, 0}}
	expect := func(want bool, now time.Duration, p Process, silent ...uint64) {
		t.Helper()
		if _, ok := g.Grant(Request{Process: p, Silent: silent}, leases, now); ok != want {
			t.Fatalf("at %v: member %d gets a grant: %t", now, p.Member, ok)
		}
	}
	expect(true, 0, one, 2)
	expect(false, 0, two) // one direction is enough, and the higher number yields
	expect(true, 0, three, 1)
	expect(false, 0, one, 2) // now it has the fewest connections
	expect(true, 0, two)
	expect(true, SilenceTimeout, one, 2, 3) // the others no longer ask
}

func TestRecordsOutOfTurnChangeNothing(t *testing.T) {
	leases := Leases{{one, 3, Held, 0, 0}}
	for _, l := range []Lease{{Process{1, 12}, 0, Held, 0, 0}, {one, 2, Ended, 0, 0}, {one, 3, Fenced, 0, 0}, {two, 3, Ended, 0, 0}} {
		leases.Apply(9, l)
		if !slices.Equal(leases, Leases{{one, 3, Held, 0, 0}}) {
			t.Fatalf("%v leaves %v", l, leases)
		}
	}
}

func TestHolderUsesALeaseAfterCatchingUp(t *testing.T) {
	h := NewHolder(one)
	expect := func(noted uint64, now time.Duration, want bool) {
		t.Helper()
		if h.Validity().Covers(noted, now) != want {
			t.Fatalf("at %v: lease %d is covered: %t", now, noted, !want)
		}
	}
	first, _ := h.Tick(nil, nil, 0)
	h.Receive(Grant{one, first.Sent, 3, 0})
	expect(3, 0, false)
	h.CaughtUp(h.CatchingUp())
	expect(3, leaseTime-1, true)
	expect(3, leaseTime, false)
	expect(0, leaseTime, false)

	second, _ := h.Tick(nil, nil, leaseTime)
	h.Receive(Grant{two, leaseTime, 3, 0})
	expect(3, leaseTime, false)
	h.Receive(Grant{one, second.Sent, 3, 0})
	h.Receive(Grant{one, first.Sent, 3, 0})
	expect(3, leaseTime, true)

	h.Receive(Grant{one, second.Sent, 8, 0})
	h.CaughtUp(3)
	expect(8, leaseTime, false)
	h.CaughtUp(8)
	h.Receive(Grant{one, second.Sent, 3, 0})
	expect(3, leaseTime, false)
	expect(8, leaseTime, true)
}

func TestHolderThatHangsDoesNotRenew(t *testing.T) {
	h := NewHolder(one)
	expect := func(applied, newest Positions, now time.Duration, want bool) {
		t.Helper()
		if _, due := h.Tick(applied, newest, now); due != want {
			t.Fatalf("at %v: a request is due: %t", now, due)
		}
	}
	expect(nil, Positions{{7, 5}}, 0, true)
	expect(Positions{{7, 5}}, Positions{{7, 5}}, retryInterval-1, false)
	expect(Positions{{7, 4}}, Positions{{7, 9}}, time.Second, false)
	expect(Positions{{7, 5}}, Positions{{7, 9}}, time.Second, true)
	expect(nil, nil, 2*time.Second, true) // the source has ended
}

func TestBarrier(t *testing.T) {
	var b Barrier[string]
	leases := Leases{{one, 1, Held, 0, 0}, {two, 2, Held, 0, 0}}
	expect := func(applied uint64, want string) {
		t.Helper()
		if got, _ := b.Next(leases, applied); got != want {
			t.Fatalf("%q passes, want %q", got, want)
		}
	}
	read := func(index uint64, err error) {
		t.Helper()
		if !b.BeginRead() || b.BeginRead() {
			t.Fatal("not exactly one read begins")
		}
		b.EndRead(index, err)
	}
	b.Add(Position{7, 5}, "a")
	b.BeginRead()
	b.Add(Position{7, 5}, "b")
	b.EndRead(3, nil)
	b.Receive(Report{one, Positions{{7, 6}}}, leases)
	b.Receive(Report{two, Positions{{7, 4}, {8, 5}}}, leases)
	b.Receive(Report{Process{2, 23}, Positions{{7, 5}}}, leases)
	expect(3, "")
	b.Receive(Report{two, Positions{{7, 5}}}, leases)
	expect(2, "") // the list may lack a lease
	expect(3, "a")
	expect(3, "") // the read began before b

	b.Add(Position{7, 6}, "c")
	read(0, errors.New("no quorum"))
	expect(3, "")
	read(3, nil)
	expect(3, "b")
	leases.Apply(4, Lease{two, 2, Ended, 0, 0})
	expect(4, "")
	leases.Apply(5, Lease{two, 2, Fenced, 0, 0})
	leases.Apply(6, Lease{two, 0, Held, 0, 0}) // it catches up by itself
	expect(6, "c")
}

func FuzzLease(f *testing.F) {
	f.Add(Lease{one, 3, Ended, 0, 0}.Append(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		if l, err := DecodeLease(data); err == nil && !bytes.Equal(l.Append(nil), data) {
			t.Errorf("%x is read as %v", data, l)
		}
	})
}

func FuzzLeases(f *testing.F) {
	f.Add(Leases{{one, 3, Ended, 0, 0}, {two, 4, Held, 0, 0}}.Append(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		if ls, err := DecodeLeases(data); err == nil && !bytes.Equal(ls.Append(nil), data) {
			t.Errorf("%x is read as %v", data, ls)
		}
	})
}
