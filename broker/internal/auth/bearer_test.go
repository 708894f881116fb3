package auth

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestCertificateWithoutUser: its bearer has the rights of roles and no others, while the setting holds and no user has the name.
func TestCertificateWithoutUser(t *testing.T) {
	w := newWorld(t)
	w.role("r", object.RoleSpec{Users: []string{"dev-*"}, Topics: []object.RoleRule{publish("t/%u")}})
	as := func(name string) Credentials {
		return Credentials{Certificate: certificate(name, "pumps"), VirtualHost: "/", ClientID: "c"}
	}
	if _, err := w.login(as("dev-1")); err == nil || w.OverridesPassword(as("dev-1").Certificate) {
		t.Error("a certificate is enough by default")
	}
	w.config.Auth.CertificateUsers = config.CertificateUsersAny
	for _, c := range []Credentials{as(""), as("guest"), as("anonymous"), as("dev-\x00"), {User: "dev-1", VirtualHost: "/"}} {
		if a, err := w.login(c); err == nil {
			t.Errorf("%q is admitted", a.User())
		}
	}
	one, two := w.mustLogin(as("dev-1")), w.mustLogin(as("dev-2"))
	for _, a := range []*Access{one, w.AccessOf(one.Identity(), "/", "c")} {
		w.may(a, "publish t/dev-1", "!publish t/dev-2", "!subscribe #", "!configure q")
	}
	if one.Identity() == two.Identity() || one.UserLimiter() == two.UserLimiter() {
		t.Error("two names share their sessions or rates")
	}
	w.user("dev-1", "secret", "administrator")
	if !one.Revoked() || one.Administrator() || two.Revoked() {
		t.Error("a new user must end the access of the bearer of its name, and of no other")
	}
	w.config.Auth.CertificateUsers = config.CertificateUsersKnown
	if !two.Revoked() {
		t.Error("access outlasts the setting")
	}
}
