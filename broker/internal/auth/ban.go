package auth

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A login meets the bans twice: with the name that the peer has sent, before any password is hashed or source is asked, and then with the
// name that it has proved. The login of a source keeps both names for later bans. No ban keeps an internal administrator from the admin
// API, so there is always a way to lift a ban.

// ErrBanned is the error of a banned peer. It is also ErrCredentials.
var ErrBanned error = openReason("client is banned")

// Bans is the index of the catalogue's bans. A login costs one lookup for each shape of ban that exists, however many bans have it.
type Bans struct {
	generation atomic.Uint64
	refusals   atomic.Uint64

	mu     sync.RWMutex // guards the fields below
	byKey  map[banKey]object.BanSpec
	shapes map[banShape]shapeUse
}

// A shapeUse describes the bans of one shape.
type shapeUse struct {
	count      int
	generation uint64 // that the last manual ban began
}

// A banKey is a parsed object.BanTarget.
type banKey struct {
	clientID, user string
	network        netip.Prefix
}

// A banShape is which fields a banKey has.
type banShape struct {
	clientID, user bool
	bits           int // of the network; -1 for none
}

func banKeyOf(t object.BanTarget) banKey {
	network, _ := object.ParseNetwork(t.Network) // zero for none
	return banKey{t.ClientID, t.User, network}
}

func (k banKey) shape() banShape { return banShape{k.clientID != "", k.user != "", k.network.Bits()} }

// keyOf returns the key that a ban of this shape has if it matches a peer.
func (s banShape) keyOf(clientID, user string, peer netip.Addr) (k banKey) {
	if s.clientID {
		k.clientID = clientID
	}
	if s.user {
		k.user = user
	}
	if s.bits >= 0 {
		k.network, _ = peer.Unmap().Prefix(s.bits) // zero if the address is shorter
	}
	return k
}

// Bans returns the bans.
func (a *Authority) Bans() *Bans { return &a.bans }

func (b *Bans) update(c catalog.Change) {
	spec := catalog.Stored[object.BanSpec](c.Object())
	key := banKeyOf(spec.BanTarget)
	b.mu.Lock()
	defer b.mu.Unlock()
	before := len(b.byKey)
	set(b.byKey, key, spec, c.After != nil)
	use := b.shapes[key.shape()]
	use.count += len(b.byKey) - before
	if c.After != nil && !spec.Automatic { // no client may cause a check of all connections
		use.generation = b.generation.Add(1)
	}
	set(b.shapes, key.shape(), use, use.count > 0)
}

// Generation changes when open connections must be checked again.
func (b *Bans) Generation() uint64 { return b.generation.Load() }

// Refusals counts the logins that bans have refused.
func (b *Bans) Refusals() uint64 { return b.refusals.Load() }

// Count returns how many bans there are.
func (b *Bans) Count() int {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return len(b.byKey)
}

// Expired returns the names of the bans that have ended.
func (b *Bans) Expired(now time.Time) (names []string) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	for _, s := range b.byKey {
		if s.Expired(now) {
			names = append(names, s.Name())
		}
	}
	return names
}

// Check returns ErrBanned, with the ban as its Reason, if a ban matches a peer. Zero values match nothing.
func (b *Bans) Check(clientID, user string, peer netip.Addr) error {
	return b.check(0, user, Credentials{ClientID: clientID, Peer: peer})
}

// check is Check for a peer that has passed the bans before a generation. It skips the shapes that have got no ban since, of which a
// list of networks has dozens. From has the peer's ClientID, Peer and Connected.
func (b *Bans) check(generation uint64, user string, from Credentials) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	for shape, use := range b.shapes {
		if use.generation < generation {
			continue
		}
		if s, ok := b.byKey[shape.keyOf(from.ClientID, user, from.Peer)]; ok && !(s.Automatic && from.Connected) && !s.Expired(time.Now()) {
			return &Failure{Err: ErrBanned, Why: "ban '" + s.Name() + "': " + cmp.Or(s.Reason, "no reason was given")}
		}
	}
	return nil
}

// NameInBans returns the name by which bans know a user, whose own name is empty if it is anonymous.
func NameInBans(user string) string { return cmp.Or(user, anonymousName) }

// aliasesOf returns the names, beside its own, by which bans know the user of a login source: the name that the peer has sent, and that name
// in lower case if the source ignores case.
func aliasesOf(user, sent string, caseless bool) (aliases []string) {
	if catalog.CheckName(sent) != nil { // no ban has such a name, which may be as long as a packet
		return nil
	}
	if sent != user {
		aliases = append(aliases, strings.Clone(sent)) // it may be a part of a text with the password
	}
	if lower := strings.ToLower(sent); caseless && lower != sent && lower != user {
		aliases = append(aliases, lower)
	}
	return aliases
}

// aliases returns the result of aliasesOf for the peer's login.
func (a *Access) aliases() []string {
	if l := a.principal.login; l != nil {
		return l.aliases
	}
	return nil
}

// CheckBans is Bans.Check for all names of an authenticated peer. From has its Peer, AdminAPI and Connected.
func (a *Access) CheckBans(from Credentials) error { return a.CheckBansFrom(0, from) }

// CheckBansFrom is CheckBans for a peer that has passed the bans before a generation.
func (a *Access) CheckBansFrom(generation uint64, from Credentials) error {
	from.ClientID = a.clientID
	err := a.authority.bans.check(generation, NameInBans(a.User()), from)
	for _, alias := range a.aliases() {
		err = cmp.Or(err, a.authority.bans.check(generation, alias, from))
	}
	if err != nil && a.authority.isExempt(a.principal, from) {
		return nil
	}
	return err
}

// IsTarget reports whether a ban of a target would fail CheckBans.
func (a *Access) IsTarget(t object.BanTarget, from Credentials) bool {
	key, name := banKeyOf(t), NameInBans(a.User())
	if slices.Contains(a.aliases(), t.User) {
		name = t.User
	}
	return key != banKey{} && key == key.shape().keyOf(a.clientID, name, from.Peer) && !a.authority.isExempt(a.principal, from)
}

// isExempt reports whether no ban applies to a principal.
func (a *Authority) isExempt(p Principal, from Credentials) bool {
	return from.AdminAPI && p.login == nil && slices.Contains(a.standing(p).tags, catalog.TagAdministrator)
}

// identifyUnlessBanned is identify for a peer that may be banned. The error does not tell a banned peer who the administrators are.
func (a *Authority) identifyUnlessBanned(ctx context.Context, c Credentials) (Principal, error) {
	name := a.claimedName(c)
	banned := a.bans.check(0, name, c)
	if banned == nil {
		return a.identify(ctx, c)
	}
	if a.isInternal(c) && a.isExempt(a.principalBehind(name), c) {
		if p, err := a.identifyInternal(ctx, c); err == nil || errors.Is(err, ErrBusy) {
			return p, err
		}
	}
	return Principal{}, banned
}

// claimedName returns the user as whom a peer asks to come in.
func (a *Authority) claimedName(c Credentials) string {
	if c.showsCertificate() {
		return a.CertificateUser(c.Certificate)
	}
	return c.User
}
