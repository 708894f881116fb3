package catalog

import (
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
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
	d.bans = maxBans/2 - 1
	expect("a", automatic, object.Created)
	expect("b", automatic, object.Refused)
	d.bans = maxBans - 1
	expect("b", byHand, object.Created)
	expect("c", byHand, object.Refused)
	expect("a", byHand, object.Updated)
	d.bans = 0
	d.Allow(feature.Claims)
	expect("c", byHand, object.Refused)
}
