package auth

import (
	"context"
	"errors"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// tokens is a login source like a directory: it knows the users behind some passwords, and blocks the password "stolen".
type tokens map[string]string

func (t tokens) Authenticate(_ context.Context, a *Authority, c Credentials) (Principal, error) {
	if c.Password == "stolen" {
		return Principal{}, &Failure{Err: ErrCredentials, Why: "the token is blocked"}
	}
	if p, ok := a.User(t[c.Password]); ok {
		return p, nil
	}
	return Principal{}, ErrNextSource
}

func TestChainOfLoginSources(t *testing.T) {
	w := newWorld(t)
	w.sources = append([]Authenticator{tokens{"token": "ann"}}, BuiltInSources()...)
	w.apply(wish(t, object.KindUser, "", "ann", object.UserSpec{Password: "own"}), wish(t, object.KindUser, "", "bob", object.UserSpec{Password: "stolen"}),
		wish(t, object.KindPermission, "/", "ann", object.PermissionSpec{Read: "^a"}))

	byToken := w.admits(Credentials{Password: "token", VirtualHost: "/"})
	byPassword := w.admits(Credentials{User: "ann", Password: "own", VirtualHost: "/"})
	if !byToken.Same(byPassword) || byToken.Identity() != byPassword.Identity() || byToken.Read("a") != nil || byToken.Read("b") == nil {
		t.Errorf("the token gives %+v, and the password of the same user %+v", byToken, byPassword)
	}

	plain, err := w.Begin(MechanismPlain, func(name string) (Credentials, error) { return Credentials{User: name, VirtualHost: "/"}, nil })
	if err != nil {
		t.Fatal(err)
	}
	if _, access, err := plain.Step(t.Context(), []byte("\x00\x00token")); err != nil || !access.Same(byToken) {
		t.Errorf("the token in an exchange gives %+v, %v", access, err)
	}

	if _, err := w.Authenticate(t.Context(), Credentials{User: "bob", Password: "stolen"}); err == nil || Reason(err) != "the token is blocked" {
		t.Errorf("the refusal of a source must end the chain: %v", err)
	}
	w.sources = w.sources[:1]
	if _, err := w.Authenticate(t.Context(), Credentials{User: "ann", Password: "own"}); !errors.Is(err, ErrCredentials) || w.Failures() != 2 {
		t.Errorf("when no source decides: %v, and %d failures", err, w.Failures())
	}
}
