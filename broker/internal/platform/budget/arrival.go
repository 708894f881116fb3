package budget

import "net"

// Connections before their login have one owner, so a client that opens thousands of them would lock all others out. They are therefore
// also counted by their source address, and a source that holds little may go on when their share is used up.

const (
	// sourceFraction is the part of the budget that such a source may hold: its allowance.
	sourceFraction = 256
	// All sources may then hold ofAllSources times the free memory. Their allowances may always add up to the budget divided by it. So
	// probes and administrators get through even when nothing is free, and however much a few other sources hold.
	ofAllSources = 2 * int64(urgent)
)

// OpenArrival returns an empty account of Unauthenticated, for a connection from an address. The caller closes it.
func (b *Budget) OpenArrival(from net.Addr) *Account {
	a := b.Open(Connections, Unauthenticated)
	if tcp, ok := from.(*net.TCPAddr); ok {
		a.source = b.join(ownerKey{name: string(tcp.IP.To16()), source: true})
	}
	return a
}

// addToSource counts bytes for a source, and in Budget.allowed as far as they are within its allowance.
func (o *owner) addToSource(n int64) {
	used := o.used.Add(n)
	o.budget.allowed.Add(min(used, o.allowance) - min(used-n, o.allowance))
}

// fitsItsSource reports whether an arrival may have n more bytes beyond the share of Unauthenticated.
func (a *Account) fitsItsSource(n int64) bool {
	if a.source == nil {
		return false
	}
	b := a.owner.budget
	limit, all := b.limit(), a.owner.used.Load()+n
	return a.source.used.Load()+n <= a.source.allowance &&
		(b.allowed.Load()+n <= limit/ofAllSources || all/ofAllSources <= limit-b.used.Load()-n)
}
