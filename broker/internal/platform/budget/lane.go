package budget

// Links and rules hold messages for as long as their targets take. So they use neither their user's share nor the share in which their
// virtual host stores messages. A virtual host has four lanes for them, and each lane is an owner with a small share.
//
// A lane admits a message of any size while the lane holds less than its share. So the largest message passes too, one at a time.

// A Lane is a share for some links and rules of a virtual host.
type Lane uint8

// The lanes.
const (
	// Moving is for links that give their messages back to their queues when they stall.
	Moving Lane = iota + 1
	// Stalled is for links that have given their messages back, until their targets take a message.
	Stalled
	// Keeping is for links whose sources cannot take messages back without harm. They spill their messages when they stall.
	Keeping
	// Connected is for the buffers of the connections by which links read from other brokers.
	Connected
)

// laneFractions are the parts of the free memory that the lanes may hold: a quarter or an eighth of an empty budget.
var laneFractions = [...]int64{Moving: 3, Stalled: 7, Keeping: 7, Connected: 3}

// OpenLane returns an empty account of the kind Links. The caller closes it.
func (b *Budget) OpenLane(lane Lane, vhost string) *Account {
	return &Account{owner: b.join(ownerKey{name: vhost, host: true, lane: lane}), kind: Links}
}

// laneHasRoom reports whether the owner is no lane, or holds less than its share. Urgent requests have twice the share.
func (o *owner) laneHasRoom(f factor) bool {
	if o.lane == 0 {
		return true
	}
	limit := o.budget.limit()
	share := max((limit-o.budget.used.Load())/laneFractions[o.lane], limit/tinyFraction)
	return o.used.Load() <= share*int64(f/usual)
}

// keptFraction is the part of the free memory up to which a lane admits large messages beyond its share.
const keptFraction = 2

// ModestMessage is the size up to which a link without other messages need not wait for stalled links.
const ModestMessage = 512 << 10

// AwaitKept takes n bytes for a large message that a link is about to read from another broker. Such a link cannot give the message back.
// So the lane may exceed its share by far before a link that has yet to spill delays others.
// AwaitKept returns false if a channel signals first.
func (a *Account) AwaitKept(n int64, done, stop <-chan struct{}) bool {
	for !a.TryTakeKept(n) {
		if !a.owner.budget.Wait(func() bool { return a.mayKeep(n) }, done, stop) {
			return false
		}
	}
	return true
}

// TryTakeKept is AwaitKept without the wait.
func (a *Account) TryTakeKept(n int64) bool {
	if a == nil {
		return true
	}
	a.owner.keeping.Lock()
	defer a.owner.keeping.Unlock()
	ok := a.mayKeep(n)
	if ok {
		a.Add(n)
	}
	return ok
}

func (a *Account) mayKeep(n int64) bool {
	limit := a.owner.budget.limit()
	free := limit - a.owner.budget.used.Load()
	isModest := a.Used() == 0 && n <= ModestMessage
	return (isModest || a.owner.used.Load() <= free/keptFraction) && min(n, limit/2) <= free
}

// IsCrowded reports whether the account's lane has used up its share, or has deliveries that wait for memory.
func (a *Account) IsCrowded() bool {
	l := &a.owner.line
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.served || !a.owner.laneHasRoom(usual)
}

// Lane returns the account's lane; zero unless its kind is Links.
func (a *Account) Lane() Lane { return a.owner.lane }

// alternateLocked moves the smallest delivery to the front at every second call. Each link with a large message may take a second to
// turn out stalled, and a link with smaller messages must not wait for all of them.
func (l *line) alternateLocked() {
	l.favoursSmall = !l.favoursSmall
	if !l.favoursSmall {
		return
	}
	at := 0
	for i, d := range l.waiting {
		if d.bytes < l.waiting[at].bytes {
			at = i
		}
	}
	smallest := l.waiting[at]
	copy(l.waiting[1:], l.waiting[:at])
	l.waiting[0] = smallest
}
