package everything

import (
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/turnstone-mq/turnstone/broker/object"
)

const tokenSecret = "a secret of more than thirty-two bytes"

// admitTokens adds the login source for the tokens of newToken.
func (s *setup) admitTokens() {
	s.sources = append(s.sources, map[string]any{
		"name":   "tokens",
		"token":  map[string]any{"keys": []any{map[string]any{"secretFile": s.file("token-secret", tokenSecret)}}, "anyAudience": true},
		"grants": []any{map[string]any{"roles": []string{"all"}, "tags": []string{clientTag}}},
	})
	s.add(object.KindRole, "/", "all", object.RoleSpec{Configure: ".*", Write: ".*", Read: ".*"})
}

// newToken returns a login that ends after a time.
func newToken(lifetime time.Duration) login {
	claims := jwt.MapClaims{"sub": "bearer", "exp": time.Now().Add(lifetime).Unix()}
	token, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(tokenSecret)) // the claims are plain data
	return login{"bearer", token}
}
