package budget

import (
	"slices"
	"testing"
	"testing/synctest"
)

func TestWaitingDeliveriesResumeInOrderAsTheyFit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget()
		var accounts []*Account
		resumed := make(chan int, 100)
		for i := range 100 {
			a := b.Open(Connections, "user")
			accounts = append(accounts, a)
			deliver := func() {
				a.Add(10 * mebibyte)
				resumed <- i
			}
			if a.MayDeliver(10 * mebibyte) {
				deliver()
			} else {
				a.WhenMayDeliver(10*mebibyte, deliver)
			}
		}
		if err := b.Open(Connections, "user").Take(16<<10, "a connection"); err != nil {
			t.Errorf("a login beside the deliveries: %v", err)
		}
		var order []int
		for i, a := range accounts {
			if synctest.Wait(); b.Used() > b.Limit() || len(resumed) == 0 {
				t.Fatalf("before delivery %d ends, %d bytes are used by %d deliveries", i, b.Used(), len(resumed))
			}
			order = append(order, <-resumed)
			a.Close()
		}
		if !slices.IsSorted(order) {
			t.Errorf("the order is %v", order)
		}
	})
}

func TestDeliveryThatCannotFitDoesNotWait(t *testing.T) {
	if !newBudget().Open(Connections, "user").MayDeliver(99 * mebibyte) {
		t.Error("it would wait for ever")
	}
}

func TestLineForgetsClosedAccounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget()
		ballast, first := b.Open(Objects, "host"), b.Open(Connections, "user")
		defer ballast.Close()
		ballast.Add(b.Limit())
		first.WhenMayDeliver(mebibyte, func() {})
		for range 10_000 {
			a := b.Open(Connections, "user")
			a.WhenMayDeliver(mebibyte, func() {})
			a.Close()
		}
		if synctest.Wait(); cap(first.owner.line.waiting) > 16 {
			t.Errorf("the line has %d places", cap(first.owner.line.waiting))
		}
	})
}

func TestPromisedDeliveryIsNotRefused(t *testing.T) {
	b := newBudget()
	a := b.Open(Connections, "user")
	a.Promise(mebibyte)
	b.Open(Objects, "host").Add(b.Limit())
	if err := a.TakeUnsent(mebibyte); err != nil || a.Used() != mebibyte {
		t.Errorf("with a promise: %v, and %d bytes are used", err, a.Used())
	}
	a.Promise(-mebibyte)
	if err := a.TakeUnsent(mebibyte); err == nil || a.Used() != mebibyte {
		t.Errorf("without one: %v, and %d bytes are used", err, a.Used())
	}
}

// The room that deliveries leave to logins must not make a tiny owner count as a large one.
func TestTinyOwnerGetsDeliveriesWhenTheReserveIsUsedUp(t *testing.T) {
	b := newBudget()
	b.Open(Objects, "greedy").Add(b.Limit() - b.Limit()/50)
	a := b.Open(Connections, "bystander")
	const size = 100 << 10
	if !a.MayDeliver(size) {
		t.Fatal("the delivery must wait")
	}
	for a.MayDeliver(size) {
		a.Promise(size)
	}
	if err := b.Open(Connections, "bystander").Take(16<<10, "a connection"); err != nil {
		t.Errorf("a login beside the deliveries: %v", err)
	}
}
