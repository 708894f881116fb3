package auth

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func (w *world) ban(t object.BanTarget) {
	w.apply(wish(w.t, object.KindBan, "", "", object.BanSpec{BanTarget: t, Reason: "noisy", Expires: time.Now().Add(time.Hour)}))
}

func TestBansMatchAllTheirFields(t *testing.T) {
	w := newWorld(t)
	targets := []object.BanTarget{
		{ClientID: "c"}, {User: "u"}, {Network: "::ffff:192.0.2.0/120"}, {Network: "2001:db8::/48"}, {Network: "fe80::1"},
		{ClientID: "d", User: "v", Network: "198.51.100.1"},
	}
	for _, target := range targets {
		w.ban(target)
	}
	for peer, want := range map[[3]string]bool{
		{"c", "x", ""}: true, {"", "u", "::1"}: true, {"u", "c", "::1"}: false, {"", "", ""}: false,
		{"", "", "192.0.2.255"}: true, {"", "", "::ffff:192.0.2.1"}: true, {"", "", "192.0.3.0"}: false,
		{"", "", "2001:db8:0:1::1"}: true, {"", "", "2001:db8:1::1"}: false, {"", "", "fe80::1%eth0"}: true,
		{"d", "v", "198.51.100.1"}: true, {"d", "v", "198.51.100.2"}: false, {"d", "w", "198.51.100.1"}: false, {"", "v", "198.51.100.1"}: false,
	} {
		address, _ := netip.ParseAddr(peer[2])
		if err := w.Bans().Check(peer[0], peer[1], address); errors.Is(err, ErrBanned) != want {
			t.Errorf("%q: %v", peer, err)
		}
	}
	for _, target := range targets {
		w.remove(object.KindBan, "", target.Name())
	}
	if len(w.bans.byKey)+len(w.bans.shapes) > 0 {
		t.Errorf("the index keeps %v and %v", w.bans.byKey, w.bans.shapes)
	}
}

// TestBansAgainstAList compares the index with a list that is searched from end to end.
func TestBansAgainstAList(t *testing.T) {
	const seed = 1
	random, w := rand.New(rand.NewPCG(seed, 0)), newWorld(t)
	pick := func(of ...string) string { return of[random.IntN(len(of))] }
	list := make(map[object.BanTarget]uint64) // the generation of each ban
	for step := range 2000 {
		target := object.BanTarget{ClientID: pick("", "a", "b"), User: pick("", "a", "b"), Network: pick("", "10.0.0.0/8", "10.0.0.1/32", "11.0.0.0/8", "a00::/8")}
		switch {
		case target == object.BanTarget{}:
		case random.IntN(4) > 0:
			w.remove(object.KindBan, "", target.Name())
			delete(list, target)
		default:
			w.ban(target)
			list[target] = cmp.Or(list[target], w.Bans().Generation())
		}
		id, user, peer := pick("", "a", "c"), pick("b", "c"), netip.MustParseAddr(pick("10.0.0.1", "10.0.0.2", "12.0.0.1", "a00::1"))
		var newest uint64 // of the bans that match
		for b, generation := range list {
			if cmp.Or(b.ClientID, id) == id && cmp.Or(b.User, user) == user && (b.Network == "" || netip.MustParsePrefix(b.Network).Contains(peer)) {
				newest = max(newest, generation)
			}
		}
		from := Credentials{ClientID: id, Peer: peer, Connected: true}
		all, recent, none := w.Bans().Check(id, user, peer), w.bans.check(newest, user, from), w.bans.check(w.Bans().Generation()+1, user, from)
		if banned := newest > 0; (all != nil) != banned || (recent != nil) != banned || none != nil || w.Bans().Count() != len(list) {
			t.Fatalf("seed %d, step %d: %q, %q and %v get %v, %v and %v from %v", seed, step, id, user, peer, all, recent, none, list)
		}
	}
}

func TestBansComeBeforeHashesAndSources(t *testing.T) {
	inBubble(t, func(w *world) {
		directory := new(people)
		w.chain(link{config.LoginSource{Name: "dir", Grants: staff}, directory})
		generation := w.Generation()
		w.ban(object.BanTarget{User: "ann"})
		w.ban(object.BanTarget{User: "root"})
		w.expectFrom(as("ann", "right"), "refused: ban 'user=ann': noisy")
		w.expectFrom(as("root", "root's"), "refused: ban 'user=root': noisy")
		scram, _ := w.Begin(object.ScramSHA256, func(name string) (Credentials, error) { return as(name, ""), nil })
		if _, _, err := scram.Step(w.t.Context(), []byte("n,,n=root,r=nonce")); !errors.Is(err, ErrBanned) {
			t.Errorf("SCRAM: %v", err)
		}
		if directory.asked.Load() != 0 || w.Verifications() != 0 || w.Failures() != 0 || w.Bans().Refusals() != 3 || w.Generation() != generation {
			t.Error("a ban has caused work, or was counted wrongly")
		}
		w.expectFrom(as("ANN", "right"), "refused: ban 'user=ann': noisy") // the directory spells the name
		time.Sleep(time.Hour)
		w.expectFrom(as("ann", "right"), "dir/ann")
	})
}

func TestNoBanLocksAdministratorsOut(t *testing.T) {
	w := newWorld(t)
	w.ban(object.BanTarget{Network: "0.0.0.0/0"})
	w.mustLogin(Credentials{User: GuestName, Password: GuestName, Peer: local, AdminAPI: true})
	w.user("root", "right", "administrator")
	w.user("watcher", "right", "monitoring")
	w.mustLogin(Credentials{User: "root", Password: "right", Peer: remote, AdminAPI: true})
	for _, c := range []Credentials{
		{User: "root", Password: "right"}, {User: "root", Password: "wrong", AdminAPI: true}, {User: "watcher", Password: "right", AdminAPI: true},
	} {
		c.Peer = remote
		if _, err := w.login(c); !errors.Is(err, ErrBanned) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestBanOfASentNameReachesItsLogin(t *testing.T) {
	inBubble(t, func(w *world) {
		w.chain(link{config.LoginSource{Name: "dir", UserPrefix: "dir:", Grants: staff}, new(people)})
		for _, names := range [][2]string{{"ann", "ann"}, {"BOB", "bob"}, {"Eve", "Eve"}, {"joe", "dir:joe"}} {
			sent, target := as(names[0], "right"), object.BanTarget{User: names[1]}
			access := w.mustLogin(sent)
			if !access.IsTarget(target, sent) {
				t.Errorf("%s can ban itself as %s", sent.User, target.User)
			}
			if w.ban(target); access.CheckBans(sent) == nil {
				t.Errorf("the login of %s outlasts a ban of %s", sent.User, target.User)
			}
			w.expectFrom(sent, "noisy")
		}
		w.expectFrom(as("sue", "right"), "dir/dir:sue")
	})
}
