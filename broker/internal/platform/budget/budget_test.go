package budget

import (
	"errors"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/turn"
)

const mebibyte = 1 << 20

func newBudget() *Budget { return New(func() int64 { return 100 * mebibyte }) }

// fill takes mebibytes until one is refused, and returns how many it got.
func fill(a *Account) (n int) {
	for a.Take(mebibyte, "a test") == nil {
		n++
	}
	return n
}

// fillUser fills new connections of a user until one gets nothing.
func fillUser(b *Budget, user string) (n int) {
	for {
		got := fill(b.Open(Connections, user))
		if got == 0 {
			return n
		}
		n += got
	}
}

// waits reports whether a function is still waiting when everything else has come to rest.
func waits(wait func()) (still func() bool) {
	done := make(chan struct{})
	go func() { wait(); close(done) }() // ends when the test makes room
	return func() bool {
		synctest.Wait()
		select {
		case <-done:
			return false
		default:
			return true
		}
	}
}

func TestShares(t *testing.T) {
	for name, c := range map[string]struct{ got, want int }{
		"a connection":             {fill(newBudget().Open(Connections, "ann")), 50},
		"a user":                   {fillUser(newBudget(), "ann"), 80},
		"a virtual host":           {fill(newBudget().Open(Retained, "/")), 80},
		"clients before the login": {fillUser(newBudget(), Unauthenticated), 33},
	} {
		if c.got != c.want {
			t.Errorf("%s gets %d of 100 MiB, want %d", name, c.got, c.want)
		}
	}
}

func TestOthersAreServedBesideOwnersAtTheirLimit(t *testing.T) {
	b := newBudget()
	fillUser(b, "ann")
	fill(b.Open(Retained, "/"))
	if err := b.Open(Connections, "bob").Take(mebibyte, "a test"); err != nil {
		t.Errorf("another user: %v", err)
	}
	if err := b.Open(Objects, "ann").Take(mebibyte, "a test"); err != nil {
		t.Errorf("a virtual host with the name of the user: %v", err)
	}
	if got := b.Largest(1); len(got) != 1 || got[0] != (OwnerUsage{Name: "ann", Bytes: 80 * mebibyte}) {
		t.Errorf("the largest owner is %v", got)
	}
}

func TestOwnersThatComeOneAfterAnotherLeaveRoom(t *testing.T) {
	b := newBudget()
	for _, user := range strings.Fields("ann bob cy di ed flo") {
		for b.Open(Connections, user).Take(smallRequest, "a connection") == nil {
		}
	}
	if err := b.Open(Connections, "gus").Take(400<<10, "a message"); err != nil {
		t.Error(err)
	}
}

func TestOneAddressCannotLockOthersOut(t *testing.T) {
	b := newBudget()
	var all []*Account
	arrive := func(address byte) (n int) {
		for ; ; n++ {
			a := b.OpenArrival(&net.TCPAddr{IP: net.IPv4(127, 0, 0, address), Port: n})
			if all = append(all, a); a.Take(smallRequest, "a connection") != nil {
				return n
			}
		}
	}
	if first, second := arrive(1), arrive(2); first != 3200 || second != 25 || len(b.Largest(1)) > 0 {
		t.Errorf("the first address has %d connections, the second %d, and the largest owner is %v", first, second, b.Largest(1))
	}
	for _, a := range all {
		a.Close()
	}
	if b.Used() != 0 || len(b.owners) != 0 {
		t.Errorf("%d bytes and %d owners are left", b.Used(), len(b.owners))
	}
}

// TestArrivalsWhenNothingIsFree: one address has used up the share of arrivals, and then what is never refused fills the budget.
func TestArrivalsWhenNothingIsFree(t *testing.T) {
	b := newBudget()
	var all []*Account
	fill := func(address byte) (bytes int64) {
		a := b.OpenArrival(&net.TCPAddr{IP: net.IPv4(127, 0, 0, address)})
		all = append(all, a)
		for a.Take(smallRequest, "a connection") == nil {
			bytes += smallRequest
		}
		return bytes
	}
	fill(1)
	b.Open(Sessions, "ann").Add(b.Limit() - b.Used())
	for range 2 {
		if got := fill(2); got != b.Limit()/sourceFraction {
			t.Fatalf("another address gets %d bytes", got)
		}
		for address := range byte(100) {
			fill(3 + address)
		}
		if got, want := b.Used()-b.Limit(), b.Limit()/ofAllSources-b.Limit()/sourceFraction; got != want {
			t.Errorf("a hundred addresses overdraw the budget by %d bytes, want %d", got, want)
		}
		for _, a := range all[1:] {
			a.Close()
		}
	}
}

func TestUserAtItsLimitCanStillConsume(t *testing.T) {
	b := newBudget()
	fillUser(b, "ann")
	a := b.Open(Connections, "ann")
	if err := errors.Join(a.Take(smallRequest, "a connection"), a.TakeUrgent(4*mebibyte, "unsent data")); err != nil {
		t.Error(err)
	}
	err := a.Take(mebibyte, "a transaction")
	if !errors.Is(err, ErrExhausted) || errcode.CodeOf(err) != errcode.TooMany ||
		!strings.HasPrefix(err.Error(), `no memory for a transaction of 1024 KiB: 84 MiB of limits.memoryBudgetBytes (100 MiB) are held by user "ann"`) {
		t.Errorf("got %v", err)
	}
}

func TestCloseReleasesEverythingOnce(t *testing.T) {
	b := newBudget()
	var all sync.WaitGroup
	for range 4 {
		a := b.Open(Connections, "ann")
		all.Go(func() {
			for range 1000 {
				a.Add(rand.Int64N(1000))
			}
		})
		all.Go(a.Close)
		all.Go(a.Close)
	}
	all.Wait()
	if b.Used() != 0 || b.Kinds()[Connections].Bytes != 0 || len(b.owners) != 0 {
		t.Errorf("%d bytes and %d owners are left", b.Used(), len(b.owners))
	}
}

func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget()
		holder, a := b.Open(Retained, "/"), b.Open(Connections, "ann")
		fill(holder)
		if err := a.AwaitPartial(51*mebibyte, "a test", nil); !errors.Is(err, ErrExhausted) {
			t.Errorf("more than a connection can ever have: %v", err)
		}
		var first, second error
		done := make(chan struct{})
		ended := waits(func() { first = a.AwaitPartial(30*mebibyte, "a test", done) })
		served := waits(func() { second = a.AwaitPartial(30*mebibyte, "a test", nil) })
		if !ended() || !served() {
			t.Fatal("does not wait")
		}
		if close(done); ended() || !errors.Is(first, ErrExhausted) {
			t.Errorf("after its end: %v", first)
		}
		if holder.Close(); served() || second != nil || a.Used() != 30*mebibyte {
			t.Errorf("with room: %v, and %d bytes", second, a.Used())
		}
	})
}

func TestOneLoanMayExceedItsShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget()
		a := b.Open(Writes, "/")
		first := a.Borrow(200*mebibyte, nil, nil)
		var second Loan
		still := waits(func() { second = a.Borrow(200*mebibyte, nil, nil) })
		if !still() {
			t.Fatal("two loans exceed their share")
		}
		first.Repay()
		if still() {
			t.Fatal("waits after the other loan was repaid")
		}
		if second.Repay(); b.Used() != 0 {
			t.Errorf("%d bytes are left", b.Used())
		}
	})
}

func TestEndedBorrowerKeepsPaceWithRepayments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ended := newBudget(), make(chan struct{})
		close(ended)
		a := b.Open(Writes, "/")
		first := a.Borrow(200*mebibyte, nil, ended)
		still := waits(func() { a.Borrow(200*mebibyte, nil, ended) })
		if !still() {
			t.Fatal("two loans overdraw the budget at once")
		}
		first.Repay()
		if still() {
			t.Fatal("waits after the other loan was repaid")
		}
		began := time.Now()
		a.Borrow(200*mebibyte, nil, ended)
		if waited := time.Since(began); waited != endedTimeout {
			t.Errorf("has waited %v for a loan that is not repaid, want %v", waited, endedTimeout)
		}
	})
}

func TestSmallStoredThingsLeaveRoomBesideStalledMessages(t *testing.T) {
	b := newBudget()
	for _, user := range []string{"a", "b", "c"} {
		for sender := b.Open(Connections, user); sender.TryTakePartial(mebibyte); {
		}
	}
	for delayed := b.Open(Backlog, "/"); delayed.CheckStored(smallRequest, "a delayed message") == nil; {
		delayed.Add(smallRequest)
	}
	if err := b.Open(Connections, "bystander").Take(smallRequest, "a connection"); err != nil {
		t.Error(err)
	}
}

func TestOnlyTinyOwnersGetLargeMemoryDuringAHalt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget()
		var loan, message func() bool
		turn.Halt(func() {
			loan = waits(func() { b.Open(Writes, "greedy").Borrow(mebibyte, nil, nil) })
			message = waits(func() { b.Open(Connections, "greedy").TryTakePartial(mebibyte) })
			tiny := waits(func() { b.Open(Connections, "bystander").TryTakePartial(100 << 10) })
			if !loan() || !message() || tiny() {
				t.Errorf("the loan waits: %v; the message: %v; the tiny owner: %v", loan(), message(), tiny())
			}
			if b.Open(Connections, "greedy").MayDeliver(mebibyte) || !b.Open(Connections, "bystander").MayDeliver(100<<10) {
				t.Error("a large delivery does not wait, or a tiny owner's delivery waits")
			}
		})
		if loan() || message() {
			t.Error("a request still waits after the halt")
		}
	})
}

func TestDeletedVirtualHostGetsNoMemoryThatNothingCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget()
		writes, states := b.Open(Writes, "deleted"), b.Open(States, "deleted")
		writes.Close()
		states.Close()
		if states.Take(mebibyte, "changed properties") == nil {
			t.Error("a closed account takes states")
		}
		first := writes.Borrow(mebibyte, nil, nil)
		still := waits(func() { writes.Borrow(mebibyte, nil, nil).Repay() })
		if !still() {
			t.Error("a closed account has two loans at once")
		}
		first.Repay()
		if still() {
			t.Error("the second loan still waits")
		}
	})
}

func TestExcessOfAStockIsNotCharged(t *testing.T) {
	b := newBudget()
	s := b.NewStock(Transient, "/")
	s.Add(10 * mebibyte)
	s.Add(1000 * mebibyte)
	if share := b.Limit() / 5 * 4; s.Excess() != s.Used()-b.Used() || b.Used() > share || b.Used() < share-4*slack {
		t.Errorf("the excess is %d, and %d bytes are charged", s.Excess(), b.Used())
	}
	s.Add(-990 * mebibyte)
	if s.Excess() != 0 || b.Used() != 20*mebibyte {
		t.Errorf("the excess is %d, and %d bytes are charged", s.Excess(), b.Used())
	}
	s.Add(-20 * mebibyte)
	if b.Used() != 0 || len(b.owners) != 0 {
		t.Errorf("%d bytes and %d owners are left", b.Used(), len(b.owners))
	}
}

func TestLoanDoesNotShutOutSmallOwners(t *testing.T) {
	for _, overdraft := range []int64{mebibyte, 48 * mebibyte} {
		b := newBudget()
		fillUser(b, "greedy")
		b.Open(Writes, "host").Borrow(b.Limit()-b.Used()+overdraft, nil, nil)
		a := b.Open(Connections, "bystander")
		if err := a.Take(100<<10, "a message"); err != nil {
			t.Errorf("while a loan overdraws the budget by %d bytes: %v", overdraft, err)
		}
		if err := a.Take(mebibyte, "a message"); err == nil {
			t.Error("a large message is taken too")
		}
	}
}
