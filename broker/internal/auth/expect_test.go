package auth

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestNoGuestWhileUsersAreReplaced: the changes of a snapshot delete the old users before they create the new ones.
func TestNoGuestWhileUsersAreReplaced(t *testing.T) {
	w, later := newWorld(t), newWorld(t)
	w.user("ann", "secret")
	later.user("bob", "secret")
	guest := Credentials{User: GuestName, Password: GuestName, Peer: local}
	changes := w.catalog.ChangesTo(later.catalog)
	w.Expect(changes)
	for i, c := range changes {
		w.Update(c)
		if _, err := w.login(guest); err == nil {
			t.Errorf("guest is admitted after change %d", i)
		}
	}
	w.catalog = later.catalog
	w.remove(object.KindUser, "", "bob")
	w.mustLogin(guest)
}
