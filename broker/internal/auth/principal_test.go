package auth

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestIdentities(t *testing.T) {
	w := newWorld(t)
	w.config.Auth.Anonymous = "loopback"
	guest := w.admits(Credentials{User: "guest", Password: "guest", Peer: local, VirtualHost: "/"}).Identity()
	unnamed := w.admits(Credentials{Anonymous: true, Peer: local, VirtualHost: "/"}).Identity()
	if guest == unnamed {
		t.Errorf("guest and anonymous clients are both %q", guest)
	}
	for _, i := range []Identity{guest, unnamed} {
		if w.AccessOf(i, "/", "c") == nil {
			t.Errorf("%s may come in, and has no access", i)
		}
	}

	everything := object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"}
	ann := object.UserSpec{Password: "ann"}
	w.apply(wish(t, object.KindUser, "", "ann", ann), wish(t, object.KindPermission, "/", "ann", everything))
	login := Credentials{User: "ann", Password: "ann", Peer: local, VirtualHost: "/"}
	first := w.admits(login).Identity()
	if a := w.AccessOf(first, "/", "c"); a == nil || a.User() != "ann" || a.Identity() != first || a.Subscribe("t") != nil {
		t.Errorf("the access of %s is %+v", first, a)
	}
	for _, i := range []Identity{guest, unnamed, "", "user/", "user/1", "user/x/ann", "other/1/ann"} {
		if w.AccessOf(i, "/", "c") != nil {
			t.Errorf("%q has access, but no client can connect as it", i)
		}
	}

	ann.Password = "other"
	w.apply(wish(t, object.KindUser, "", "ann", ann))
	login.Password = "other"
	if again := w.admits(login).Identity(); again != first {
		t.Errorf("with another password %s is %s", first, again)
	}
	gone := wish(t, object.KindUser, "", "ann", ann)
	gone.Delete = object.DeleteAlways
	w.apply(gone)
	w.apply(wish(t, object.KindUser, "", "ann", ann), wish(t, object.KindPermission, "/", "ann", everything))
	if again := w.admits(login).Identity(); again == first || w.AccessOf(first, "/", "c") != nil {
		t.Errorf("a user that was deleted and made again is %s as before", again)
	}
}

func (w *world) admits(c Credentials) *Access {
	w.t.Helper()
	a, err := w.Authenticate(w.t.Context(), c)
	if err != nil {
		w.t.Fatal(err)
	}
	return a
}
