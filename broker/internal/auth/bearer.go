package auth

import (
	"context"
	"strings"
)

// The mechanisms in which a client sends a token.
const (
	MechanismOAuthBearer = "OAUTHBEARER" // RFC 7628
	MechanismXOAuth2     = "XOAUTH2"     // its predecessor, which Qpid JMS speaks
)

// MaxTokenBytes is the size of the largest token.
const MaxTokenBytes = 32 << 10

// ParseBearer returns the user name, which may be empty, and the token in a message of OAUTHBEARER or XOAUTH2. The error is ErrMessage.
func ParseBearer(mechanism string, message []byte) (user, token string, err error) {
	const separator = "\x01"
	pairs := strings.Split(string(message), separator)
	if mechanism == MechanismOAuthBearer { // it begins with the header of GS2, without channel binding: RFC 7628 §3.1
		header := strings.Split(pairs[0], ",")
		if len(header) < 3 || header[0] != "n" && header[0] != "y" {
			return "", "", ErrMessage
		}
		user, pairs = strings.NewReplacer("=2C", ",", "=3D", "=").Replace(strings.TrimPrefix(header[1], "a=")), pairs[1:]
	}
	for _, pair := range pairs {
		switch key, value, _ := strings.Cut(pair, "="); {
		case key == "auth":
			token, _ = CutBearer(value)
		case key == "user" && mechanism == MechanismXOAuth2:
			user = value
		}
	}
	if token == "" {
		return "", "", ErrMessage
	}
	return user, token, nil
}

// CutBearer returns the token in the value of an Authorization header, and whether that has the scheme Bearer. RFC 6750 §2.1
func CutBearer(value string) (token string, ok bool) {
	scheme, token, _ := strings.Cut(value, " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return "", false
	}
	return strings.TrimLeft(token, " "), true
}

// bearerSteps is the broker's side of OAUTHBEARER and XOAUTH2. A refusal ends the exchange at once, without a challenge that describes it.
type bearerSteps struct {
	authority *Authority
	mechanism string
	naming    Naming
}

func (s *bearerSteps) step(ctx context.Context, in []byte) ([]byte, *Access, error) {
	user, token, err := ParseBearer(s.mechanism, in)
	if err != nil {
		return nil, nil, err
	}
	c, err := s.naming(user)
	if err != nil {
		return nil, nil, err
	}
	c.Password, c.Token = token, true
	access, err := s.authority.logIn(ctx, c)
	return nil, access, err
}
