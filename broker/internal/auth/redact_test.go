package auth

import (
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
)

func TestRedact(t *testing.T) {
	inBubble(t, func(w *world) {
		w.chain(link{config.LoginSource{Name: "dir"}, new(people)})
		expect := func(user, password, want string) {
			t.Helper()
			c := as(user, password)
			c.ClientID = user
			_, err := w.login(c)
			if shown, reason := w.Redact(c, err, "?"); shown.User+" "+shown.ClientID+" "+reason != want {
				t.Errorf("%q: %q, %q, %s", user, shown.User, shown.ClientID, reason)
			}
		}
		expect("root", "wrong", `root root user "root": the password is wrong, or there is no such user`)
		expect("Opaque-Key", "wrong", `? ? user "?": source "dir": wrong password`)
		expect("o", "wrong", `? ? user "?": source "dir": wrong password`)
		expect(`pass"word`, "wrong", "? ? "+ErrCredentials.Error())
		expect(strings.Repeat("k", 2*maxLogged), "wrong", "? ? "+ErrCredentials.Error())
		w.config.Audit.UnknownNames = true
		expect("ann", "wrong", `ann ann user "ann": source "dir": wrong password`)
		expect("twice", "twice", `? ? user "?": source "dir": wrong password`)
	})
}
