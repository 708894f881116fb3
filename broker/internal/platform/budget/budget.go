// Package budget counts the memory that clients cause, and decides who may have more.
//
// Whatever holds memory for a client has an Account. Each account belongs to an owner: a user for what a connection, session or
// request holds, and a virtual host for what is stored in it.
//
// Shares are not fixed. As in the dynamic thresholds of a shared-memory switch (Choudhury and Hahne, 1998), each is a multiple of
// the memory that is still free: a connection may hold as much as is free, and an owner four times as much. So one connection gets
// half of an empty budget and one owner four fifths, and the owners that hold most are always the first to be refused. Fixed shares
// would either waste the budget of a broker with one user, or let a few users take all of it.
//
// Small requests, and deliveries, may go on until the owner holds eight times the free memory. So a user whose publishers have used up
// its share can still connect, subscribe and consume, which is how that memory comes back.
//
// Owners that fill their shares one after another would each leave a ninth of what the one before has left, and soon nothing. So the
// last eighth of the budget, or for those requests the last sixteenth, is a reserve for owners that hold at most a quarter of what is free.
//
// Memory is admitted where a client's request enters the cluster, with Take, AwaitPartial or Check. What follows from the log is counted
// with Add, which never refuses: the state must not depend on the memory of the node that applies it.
package budget

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A Kind is what an account holds memory for.
type Kind uint8

// The kinds. The owner of the first three is a user, and the owner of the others is a virtual host.
const (
	Connections Kind = iota // incomplete messages, transactions, unsent data, channels, links and consumers
	Sessions                // subscriptions and wills
	Requests                // bodies and responses of the admin API
	Writes                  // messages on their way to the log
	States                  // what queues keep beside messages: annotations, the states of groups, and the IDs in duplicate windows
	Links                   // the messages that links and rules have in flight, and the outputs of rules; see lane.go
	Peers                   // data on its way between nodes, which has no owner; see transit.go
	Transient               // messages that only memory holds
	Backlog                 // the positions of stored messages, also of delayed ones
	Retained                // retained messages
	Objects                 // declared objects
	Documents               // the keys and positions of documents

	kinds
)

var kindNames = [kinds]string{"connections", "sessions", "requests", "writes", "states", "links", "peers", "transient", "backlog", "retained", "objects", "documents"}

// String returns the kind's label in metrics.
func (k Kind) String() string { return kindNames[k] }

// ofHost reports whether the kind belongs to a virtual host.
func (k Kind) ofHost() bool { return k >= Writes }

// stored reports whether the kind is all that a virtual host stores of something, so that only the owner's share applies.
// States keep the smaller share of an account, so that they leave room for messages.
func (k Kind) stored() bool { return k >= Transient }

// Unauthenticated is the owner of connections before their login. Its share is an eighth of a user's. No user has this name.
const Unauthenticated = "\x00"

// A Budget is the memory that all clients of one node may cause. Its methods are safe for concurrent use.
type Budget struct {
	limit      func() int64
	used       atomic.Int64
	allowed    atomic.Int64 // what all sources hold within their allowances; see arrival.go
	byKind     [kinds]atomic.Int64
	refused    [kinds]atomic.Uint64
	waiters    waiters
	lent       atomic.Int64 // the bytes of the one loan that exceeds its share
	hasOrigins atomic.Bool  // see NewOrigin
	excused    atomic.Int64 // the bytes of small loans beyond their shares
	stuck      atomic.Int64 // see AddStuck

	partials partials

	mu     sync.Mutex
	owners map[ownerKey]*owner // guarded by mu; those with open accounts
}

type ownerKey struct {
	name   string
	host   bool // a virtual host, not a user
	source bool // an address; see arrival.go
	lane   Lane // of a virtual host's links; zero for other owners
}

// An owner is a user or a virtual host.
type owner struct {
	ownerKey
	budget    *Budget
	used      atomic.Int64
	partial   atomic.Int64              // see partial.go
	allowance int64                     // of a source; it does not follow the limit, so that Budget.allowed gets back what it was given
	fraction  int64                     // of the budget, for an account of the kind Peers
	isOrigin  bool                      // see NewOrigin
	yielding  atomic.Pointer[time.Time] // since when the origin has been waiting; nil if it has not
	accounts  int                       // guarded by Budget.mu
	line      line
	keeping   sync.Mutex // held by TryTakeKept
}

// New returns a budget. The limit is in bytes, and may change.
func New(limit func() int64) *Budget {
	return &Budget{limit: limit, owners: make(map[ownerKey]*owner)}
}

// Open returns an empty account of the user or virtual host with a name. The caller closes it.
func (b *Budget) Open(kind Kind, name string) *Account {
	return &Account{owner: b.join(ownerKey{name: name, host: kind.ofHost()}), kind: kind}
}

// join returns the owner of a new account.
func (b *Budget) join(key ownerKey) *owner {
	b.mu.Lock()
	defer b.mu.Unlock()
	o := b.owners[key]
	if o == nil {
		o = &owner{ownerKey: key, budget: b, allowance: b.limit() / sourceFraction}
		b.owners[key] = o
	}
	o.accounts++
	return o
}

// forget removes an owner with its last account.
func (b *Budget) forget(o *owner) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if o.accounts--; o.accounts == 0 {
		delete(b.owners, o.ownerKey)
	}
}

// Limit returns the size of the budget in bytes.
func (b *Budget) Limit() int64 { return b.limit() }

// Used returns how many bytes all clients hold.
func (b *Budget) Used() int64 { return b.used.Load() }

// A KindUsage is the state of all accounts of one kind.
type KindUsage struct {
	Kind    Kind
	Bytes   int64
	Refused uint64 // requests since the start
}

// Kinds returns the usage of every kind.
func (b *Budget) Kinds() []KindUsage {
	all := make([]KindUsage, kinds)
	for k := range kinds {
		all[k] = KindUsage{Kind: k, Bytes: b.byKind[k].Load(), Refused: b.refused[k].Load()}
	}
	return all
}

// An OwnerUsage is the memory of one user or virtual host.
type OwnerUsage struct {
	Name        string
	VirtualHost bool
	Bytes       int64
}

// Largest returns the n owners that hold most, the largest first.
func (b *Budget) Largest(n int) []OwnerUsage {
	sums := make(map[ownerKey]int64)
	b.mu.Lock()
	for _, o := range b.owners {
		if used := o.used.Load(); used > 0 && o.name != Unauthenticated && !o.source && !(o.host && o.name == "") {
			sums[ownerKey{name: o.name, host: o.host}] += used
		}
	}
	b.mu.Unlock()
	var all []OwnerUsage
	for key, used := range sums {
		all = append(all, OwnerUsage{Name: key.name, VirtualHost: key.host, Bytes: used})
	}
	slices.SortFunc(all, func(x, y OwnerUsage) int { return cmp.Or(cmp.Compare(y.Bytes, x.Bytes), cmp.Compare(x.Name, y.Name)) })
	return all[:min(n, len(all))]
}
