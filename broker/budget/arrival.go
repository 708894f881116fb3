package budget

import "net"

// Connections before their login have one owner, so a client that opens thousands of them would lock all others out. They are therefore
// also counted by their source address, and a source that holds little may go on when their share is used up.

const (
	// sourceFraction is the part of the budget that such a source may hold.
	sourceFraction = 256
	// ofAllSources is how many times the free memory all sources may hold then.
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

// fitsItsSource reports whether an arrival may have n more bytes beyond the share of Unauthenticated.
func (a *Account) fitsItsSource(n int64) bool {
	b := a.owner.budget
	return a.source != nil && a.source.used.Load()+n <= b.limit()/sourceFraction && a.owner.used.Load()/ofAllSources <= b.limit()-b.used.Load()-n
}
