package auth

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// rabbitHash is a password as RabbitMQ's definitions have it.
func rabbitHash(password string) string {
	sum := sha256.Sum256([]byte("salt" + password))
	return object.HashRabbitSHA256 + base64.StdEncoding.EncodeToString(append([]byte("salt"), sum[:]...))
}

// TestDefaultPasswords: a well-known password is valid on this machine alone, however its user was made and however it is
// shown, unless the configuration says otherwise.
func TestDefaultPasswords(t *testing.T) {
	w := newWorld(t)
	w.user("root", "secret")
	w.user("admin", "admin")
	w.apply(wish(t, object.KindUser, "", "guest", object.UserSpec{PasswordHash: rabbitHash("guest")}))
	w.user("ann", "guest")
	for _, name := range []string{"root", "admin", "guest", "ann"} {
		w.permit(name, anything)
	}
	byPassword := func(name, password string, from netip.Addr) error {
		_, err := w.login(Credentials{User: name, Password: password, Peer: from, VirtualHost: "/"})
		return err
	}
	byScram := func(name, password string, from netip.Addr) error {
		naming := func(name string) (Credentials, error) {
			return Credentials{User: name, Peer: from, VirtualHost: "/"}, nil
		}
		_, err := newDialogue(t, object.ScramSHA256, name, password, "").run(w.begin(object.ScramSHA256, naming))
		return err
	}
	byExchange := func(name, password string, from netip.Addr) error {
		e := w.begin(MechanismPlain, func(name string) (Credentials, error) {
			return Credentials{User: name, Peer: from, VirtualHost: "/"}, nil
		})
		_, _, err := e.Step(context.Background(), []byte("\x00"+name+"\x00"+password))
		return err
	}
	w.config.Auth.BootstrapUsers = []config.BootstrapUser{{Name: "admin"}}
	remote := netip.MustParseAddr("240.0.0.7") // in no machine's network
	for _, setting := range []string{"", config.DefaultPasswordsBootstrap, config.DefaultPasswordsLoopback, config.DefaultPasswordsNetwork, config.DefaultPasswordsAlways} {
		w.config.Auth.DefaultPasswords = setting
		for _, c := range []struct {
			how            string
			login          func(name, password string, from netip.Addr) error
			name, password string
			isDefault      bool
		}{
			{"password", byPassword, "admin", "admin", true},
			{"password", byPassword, "guest", "guest", true},
			{"PLAIN", byExchange, "admin", "admin", true},
			{"SCRAM", byScram, "admin", "admin", true},
			{"password", byPassword, "ann", "guest", false},
			{"SCRAM", byScram, "ann", "guest", false},
			{"password", byPassword, "root", "secret", false},
		} {
			for range 2 { // the second time it is known
				if err := c.login(c.name, c.password, local); err != nil {
					t.Errorf("%s %s/%s from this machine, setting %q: %v", c.how, c.name, c.password, setting, err)
				}
				err := c.login(c.name, c.password, remote)
				if !c.isDefault || setting == config.DefaultPasswordsAlways || setting == config.DefaultPasswordsBootstrap && c.name == "admin" {
					if err != nil {
						t.Errorf("%s %s/%s from elsewhere, setting %q: %v", c.how, c.name, c.password, setting, err)
					}
					continue
				}
				var f *Failure
				if !errors.Is(err, ErrCredentials) || !errors.As(err, &f) || !strings.Contains(f.Why, "auth.defaultPasswords") {
					t.Errorf("%s %s/%s from elsewhere, setting %q: %v (%+v)", c.how, c.name, c.password, setting, err, f)
				}
			}
		}
	}
}

// TestDefaultPasswordOfBefore: it is no better when it is the one that a new password took the place of.
func TestDefaultPasswordOfBefore(t *testing.T) {
	w := newWorld(t)
	w.user("admin", "admin")
	w.permit("admin", anything)
	w.apply(wish(t, object.KindUser, "", "admin", object.UserSpec{Password: "better", OverlapSeconds: 60}))
	if _, err := w.scram(object.ScramSHA256, "admin", "admin"); !errors.Is(err, ErrCredentials) {
		t.Errorf("the former password, a default one: %v", err)
	}
	if _, err := w.scram(object.ScramSHA256, "admin", "better"); err != nil {
		t.Errorf("the new password: %v", err)
	}
}

// TestGuestFromElsewhere: the guest of a broker without users obeys the same setting.
func TestGuestFromElsewhere(t *testing.T) {
	w := newWorld(t)
	c := Credentials{User: "guest", Password: "guest", Peer: remote, VirtualHost: "/"}
	if _, err := w.login(c); !errors.Is(err, ErrCredentials) {
		t.Errorf("by default: %v", err)
	}
	w.config.Auth.DefaultPasswords = config.DefaultPasswordsAlways
	guest := w.mustLogin(c)
	if _, err := w.scram(object.ScramSHA256, "guest", "guest"); err != nil {
		t.Errorf("by SCRAM, when it is allowed: %v", err)
	}
	w.config.Auth.DefaultPasswords = ""
	if !guest.Revoked() {
		t.Error("guest stayed from elsewhere when that was not allowed any more")
	}
}
