package visibility

import (
	"slices"
	"testing"
	"time"
)

// An extendedLease is the lease of process one, with the grantor of the present leader.
type extendedLease struct {
	*testing.T
	grantor Grantor
	leases  Leases
}

func newExtendedLease(t *testing.T, listed Extension) *extendedLease {
	return &extendedLease{T: t, leases: Leases{{one, 1, Held, listed, 0}}}
}

func (e *extendedLease) want(extension Extension, now time.Duration) {
	e.grantor.Extend(one, extension, e.leases, now)
}

func (e *extendedLease) expectGrant(now time.Duration, want Extension) {
	e.Helper()
	if got, ok := e.grantor.Grant(Request{Process: one}, e.leases, now); !ok || got.Extension != want {
		e.Fatalf("at %v: the grant is %+v, want the extension %d", now, got, want)
	}
}

func (e *extendedLease) expectRecords(now time.Duration, want ...Lease) {
	e.Helper()
	if got := e.grantor.Tick(e.leases, now, func(Lease) bool { return false }); !slices.Equal(got, want) {
		e.Fatalf("at %v: records %v, want %v", now, got, want)
	}
}

func TestLeaseIsExcusedOnceBetweenGrants(t *testing.T) {
	e := newExtendedLease(t, 0)
	e.grantor.Excuse(e.leases, 0)
	e.expectGrant(0, 0)
	e.grantor.Excuse(e.leases, time.Second)
	e.grantor.Excuse(e.leases, 2*time.Second)
	e.expectRecords(time.Second + leaseTimeout - 1)
	e.expectRecords(time.Second+leaseTimeout, Lease{one, 1, Ended, 0, 0})
}

func TestStallsAddOneTimeout(t *testing.T) {
	e := newExtendedLease(t, 0)
	e.expectGrant(0, 0)
	e.grantor.NoteStall(e.leases, time.Second)
	e.grantor.NoteStall(e.leases, 2*leaseTimeout-1)
	e.expectRecords(2*leaseTimeout - 1)
	e.expectRecords(2*leaseTimeout, Lease{one, 1, Ended, 0, 0})
}

func TestExtensionIsListedBeforeItIsGranted(t *testing.T) {
	e := newExtendedLease(t, 0)
	e.want(3, 0)
	e.expectGrant(0, 0)
	e.expectRecords(0, Lease{one, 1, Held, 3, 0})
	e.expectGrant(0, 0)
	e.expectRecords(0)
	e.leases.Apply(2, Lease{one, 1, Held, 3, 0})
	e.expectGrant(time.Second, 3)

	e.want(0, time.Second) // no grant is taken back
	e.expectRecords(time.Second + 3*leaseTimeout - 1)
	e.expectRecords(time.Second+4*leaseTimeout, Lease{one, 1, Ended, 3, 0})
}

func TestNewLeaderRespectsTheListedExtension(t *testing.T) {
	e := newExtendedLease(t, 3)
	e.want(3, time.Hour)
	e.expectRecords(time.Hour + 4*leaseTimeout - 1)
	e.expectRecords(time.Hour+4*leaseTimeout, Lease{one, 1, Ended, 3, 0})
}

// A deposed leader may have proposed the same extension, and grant it when it sees the record of its successor.
func TestLeaderRespectsAnExtensionFromItsProposalOn(t *testing.T) {
	e := newExtendedLease(t, 0)
	e.want(1, 0)
	e.expectRecords(0, Lease{one, 1, Held, 1, 0})
	e.leases.Apply(2, Lease{one, 1, Held, 1, 0})
	e.expectRecords(2*leaseTimeout - 1)
	e.expectRecords(2*leaseTimeout, Lease{one, 1, Ended, 1, 0})
}

func TestExtensionShrinksWhenItCoversTheRestOfAllGrants(t *testing.T) {
	const covered = 2 * leaseTimeout
	e := newExtendedLease(t, 3)
	e.want(3, 0)
	e.expectGrant(0, 3)
	e.want(1, 0)
	e.expectGrant(time.Second, 1)
	e.expectRecords(covered - 1)
	e.expectRecords(covered, Lease{one, 1, Held, 1, 0})

	e.want(3, covered) // a new leader may find the shorter extension
	e.expectRecords(covered)
	e.expectGrant(covered, 1)
	e.leases.Apply(2, Lease{one, 1, Held, 1, 0})
	e.expectRecords(covered, Lease{one, 1, Held, 3, 0})
}

func TestShorterExtensionDoesNotProlongALease(t *testing.T) {
	e := newExtendedLease(t, 3)
	e.want(0, 0)
	e.expectRecords(4*leaseTimeout-1, Lease{one, 1, Held, 0, 0})
	e.expectRecords(4*leaseTimeout, Lease{one, 1, Ended, 0, 0})
}

func TestOnlyAHeldLeaseIsExtended(t *testing.T) {
	listed := Leases{{one, 3, Held, 0, 0}, {two, 4, Ended, 0, 0}}
	leases := slices.Clone(listed)
	for _, l := range []Lease{{one, 2, Held, 1, 0}, {two, 4, Held, 1, 0}, {Process{3, 33}, 1, Held, 1, 0}} {
		if leases.Apply(9, l); !slices.Equal(leases, listed) {
			t.Fatalf("%v leaves %v", l, leases)
		}
	}
}

func TestCheckpointKeepsExtensions(t *testing.T) {
	leases := Leases{{one, 3, Held, 3, 0}, {two, 4, Ended, 1, 0}}
	if got, err := DecodeLeases(leases.Append(nil)); err != nil || !slices.Equal(got, leases) {
		t.Errorf("%v is read as %v: %v", leases, got, err)
	}
}

func TestHolderUsesTheLongestGrant(t *testing.T) {
	h := NewHolder(one)
	first, _ := h.Tick(nil, nil, 0)
	second, _ := h.Tick(nil, nil, time.Second)
	h.Receive(Grant{one, first.Sent, 3, 3})
	h.Receive(Grant{one, second.Sent, 3, 0})
	h.CaughtUp(3)
	if v := h.Validity(); !v.Covers(3, 4*leaseTime-1) || v.Covers(3, 4*leaseTime) {
		t.Errorf("the lease is valid until %v, want %v", v.until, 4*leaseTime)
	}
}
