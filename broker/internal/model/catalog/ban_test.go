package catalog

import (
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestRoomForBans(t *testing.T) {
	d := New().Draft(Passwords{Now: time.Now})
	expect := func(user string, automatic bool, want object.Outcome) {
		t.Helper()
		spec := encode(object.BanSpec{BanTarget: object.BanTarget{User: user}, Automatic: automatic})
		if r, err := d.Plan("", []object.Change{{Object: object.Object{Key: object.Key{Kind: object.KindBan}, Spec: spec}}}); err != nil || r[0].Outcome != want {
			t.Errorf("ban of %q: %+v, %v", user, r, err)
		}
	}
	const automatic, byHand = true, false
	expect("", byHand, object.Refused)
	d.added = map[object.Kind]int{object.KindBan: maxBans/2 - 1}
	expect("a", automatic, object.Created)
	expect("b", automatic, object.Refused)
	d.added = map[object.Kind]int{object.KindBan: maxBans - 1}
	expect("b", byHand, object.Created)
	expect("c", byHand, object.Refused)
	expect("a", byHand, object.Updated)
}

// Each node that counts a flapping client asks for its ban, so a request can arrive after an administrator has changed that ban.
func TestAutomaticBanLeavesABanInForce(t *testing.T) {
	now := time.Now()
	d := New().Draft(Passwords{Now: func() time.Time { return now }})
	expect := func(automatic bool, lasts time.Duration, want object.Outcome) {
		t.Helper()
		spec := encode(object.BanSpec{BanTarget: object.BanTarget{User: "a"}, Automatic: automatic, Expires: now.Add(lasts)})
		if r, err := d.Plan("", []object.Change{{Object: object.Object{Key: object.Key{Kind: object.KindBan}, Spec: spec}}}); err != nil || r[0].Outcome != want {
			t.Errorf("automatic %v for %v: %+v, %v, want %s", automatic, lasts, r, err, want)
		}
	}
	const automatic, byHand = true, false
	expect(automatic, time.Minute, object.Created)
	expect(automatic, time.Minute, object.Unchanged)
	expect(automatic, time.Hour, object.Conflict)
	expect(byHand, time.Second, object.Updated)
	expect(automatic, time.Hour, object.Conflict)
	now = now.Add(time.Minute)
	expect(automatic, time.Hour, object.Updated)
}
