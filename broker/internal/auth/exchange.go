package auth

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// MechanismPlain is name and password in one message. [RFC 4616]
const MechanismPlain = "PLAIN"

// mechanisms are those of SASL that an Exchange speaks.
var mechanisms = []string{object.ScramSHA512, object.ScramSHA256, MechanismPlain, MechanismOAuthBearer, MechanismXOAuth2}

// Mechanisms returns the mechanisms of an Exchange that a listener offers, the best first. Clients choose SCRAM if it is offered, and it
// works only for internal users. So it is not offered where another source takes passwords.
func (a *Authority) Mechanisms(listener string) []string {
	takesPasswords := func(s *LoginSource) bool { return s.directory != nil && s.config.ServesListener(listener) }
	switch {
	case a.TakesTokens(listener):
		return []string{MechanismPlain, MechanismOAuthBearer, MechanismXOAuth2}
	case slices.ContainsFunc(a.LoginSources(), takesPasswords):
		return []string{MechanismPlain}
	}
	return []string{object.ScramSHA512, object.ScramSHA256, MechanismPlain}
}

// TakesTokens reports whether a listener has a login source for tokens.
func (a *Authority) TakesTokens(listener string) bool {
	return slices.ContainsFunc(a.LoginSources(), func(s *LoginSource) bool { return s.config.Token != nil && s.config.ServesListener(listener) })
}

// Exchange is an authentication in steps, as SASL has it: a message of the client goes into each, and one for the client
// comes out of it. It does no I/O, and holds nothing that must be closed: an endpoint that gives up drops it. It belongs to
// one goroutine.
type Exchange struct {
	authority *Authority
	steps     steps
	named     Credentials
	asked     bool // the client was asked for its first message
	ended     bool
}

// steps is the broker's side of a mechanism. After an error or an Access there are no further ones.
type steps interface {
	step(ctx context.Context, in []byte) (out []byte, access *Access, err error)
}

// Naming converts the name that a client gives in a message to credentials, without the password: the endpoint decides how
// a name includes a virtual host.
type Naming func(name string) (Credentials, error)

// longestMessage of a client: names, a nonce, a password or a proof, with room to spare.
const longestMessage = 8 << 10 // bytes

// The ways in which an exchange fails, beside those of Authenticate.
var (
	ErrMechanism = errors.New("authentication method is not known")
	ErrMessage   = errors.New("authentication data is not a message of its method, or asks for an option that is not offered")
)

// Failure is a failed authentication with details that a peer may not know.
type Failure struct {
	Err error  // one of the Err values
	Why string // for the log
}

func (f *Failure) Error() string { return f.Err.Error() }
func (f *Failure) Unwrap() error { return f.Err }

// Reason returns the reason of a refusal for the log, which may have details that the peer does not get.
func Reason(err error) string {
	if f, ok := errors.AsType[*Failure](err); ok {
		return f.Why
	}
	if d, ok := errors.AsType[*Denied](err); ok && d.Hidden != "" {
		return err.Error() + ": " + d.Hidden
	}
	return err.Error()
}

// Begin begins an exchange by a mechanism. The error is ErrMechanism if there is no such mechanism.
func (a *Authority) Begin(mechanism string, read Naming) (*Exchange, error) {
	e := &Exchange{authority: a}
	naming := func(name string) (_ Credentials, err error) {
		e.named, err = read(name)
		return e.named, err
	}
	switch mechanism {
	case object.ScramSHA256, object.ScramSHA512:
		s, err := newScramSteps(a, mechanism, naming)
		if err != nil {
			return nil, err
		}
		e.steps = s
	case MechanismPlain:
		e.steps = &plainSteps{authority: a, naming: naming}
	case MechanismOAuthBearer, MechanismXOAuth2:
		e.steps = &bearerSteps{authority: a, mechanism: mechanism, naming: naming}
	default:
		a.failures.Add(1)
		return nil, fmt.Errorf("%w; there are %v", ErrMechanism, mechanisms)
	}
	return e, nil
}

// Step takes a message of the client; nil is that none came, which only the beginning allows. Out is the answer. Once
// access is not nil the client is authenticated, and out, if there is any, ends the exchange. Errors are those of
// Authenticate and of an exchange; after one there are no further steps.
func (e *Exchange) Step(ctx context.Context, in []byte) (out []byte, access *Access, err error) {
	switch {
	case e.ended:
		return nil, nil, ErrMessage
	case in == nil && !e.asked: // all mechanisms begin with a message of the client
		e.asked = true
		return []byte{}, nil, nil
	case len(in) > e.maxBytes():
		err = ErrMessage
	default:
		e.asked = true
		out, access, err = e.steps.step(ctx, in)
	}
	e.authority.countFailure(err)
	e.ended = err != nil || access != nil
	return out, access, err
}

// Named returns the result of the Naming; zero until the client has sent a name.
func (e *Exchange) Named() Credentials { return e.named }

// maxBytes returns the size of the largest message. All mechanisms but SCRAM can carry a token.
func (e *Exchange) maxBytes() int {
	if _, isSCRAM := e.steps.(*scramSteps); isSCRAM {
		return longestMessage
	}
	return longestMessage + MaxTokenBytes
}

// plainSteps is the broker's side of PLAIN.
type plainSteps struct {
	authority *Authority
	naming    Naming
}

func (s *plainSteps) step(ctx context.Context, in []byte) ([]byte, *Access, error) {
	parts := bytes.Split(in, []byte{0})
	if len(parts) != 3 {
		return nil, nil, ErrMessage
	}
	name := string(parts[1])
	c, err := s.naming(name)
	if err != nil {
		return nil, nil, err
	}
	switch string(parts[0]) {
	case "", name, c.User:
	default:
		return nil, nil, &Failure{Err: ErrCredentials, Why: "client wants to act for another user"}
	}
	c.Password, c.passwordOnly = string(parts[2]), true
	access, err := s.authority.logIn(ctx, c)
	return nil, access, err
}
