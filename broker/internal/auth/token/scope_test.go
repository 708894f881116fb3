package token

import (
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

func TestIgnoredScopesAreNoted(t *testing.T) {
	key, notes := newKey(""), new(auth.Notes)
	token := sign(key, fields{"scope": "rabbitmq.read:*/* broker.read:%2F/q broker.read:///q broker.read://q broker.tag:boss broker.tag:monitoring"})
	must.Get(withKey(key, config.TokenSource{}).Authenticate(t.Context(), auth.Credentials{Password: token, Notes: notes}))
	want := []string{
		`ignored scopes without the prefix "broker.": "rabbitmq.read:*/*"`,
		`ignored scopes with an unknown action, tag or claim, or without the form VHOST/NAME (the vhost / is %2F): "broker.read:///q", "broker.read://q", "broker.tag:boss"`,
	}
	if !slices.Equal(notes.Lines, want) {
		t.Errorf("%q", notes.Lines)
	}
}
