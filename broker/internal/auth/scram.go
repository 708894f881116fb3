package auth

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/xdg-go/scram"
	"github.com/xdg-go/stringprep"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// scramHashes are the hashes of the mechanisms of SCRAM.
var scramHashes = map[string]scram.HashGeneratorFcn{
	object.ScramSHA256: sha256.New,
	object.ScramSHA512: sha512.New,
}

// ScramKeys returns the stored forms of a password for every mechanism of SCRAM, with salts of their own, or with salts and
// iterations of other keys where there are any. Iterations of config.NoScram make none.
func ScramKeys(password string, iterations int, salts []string) ([]string, error) {
	if iterations == config.NoScram {
		return nil, nil
	}
	var entries []string
	for _, mechanism := range []string{object.ScramSHA256, object.ScramSHA512} {
		salt, times := make([]byte, saltBytes), iterations
		if like, ok := keysIn(salts, mechanism); ok {
			salt, times = like.Salt, like.Iterations
		} else {
			rand.Read(salt)
		}
		k, err := deriveScram(mechanism, password, salt, times)
		if err != nil {
			return nil, err
		}
		entries = append(entries, k.String())
	}
	return entries, nil
}

func deriveScram(mechanism, password string, salt []byte, iterations int) (object.ScramKeys, error) {
	c, err := scramHashes[mechanism].NewClientUnprepped("", prepared(password), "")
	if err != nil {
		return object.ScramKeys{}, fmt.Errorf("derive keys of %s: %w", mechanism, err)
	}
	made, err := c.GetStoredCredentialsWithError(scram.KeyFactors{Salt: string(salt), Iters: iterations})
	if err != nil {
		return object.ScramKeys{}, fmt.Errorf("derive keys of %s: %w", mechanism, err)
	}
	return object.ScramKeys{Mechanism: mechanism, Iterations: iterations, Salt: salt, StoredKey: made.StoredKey, ServerKey: made.ServerKey}, nil
}

// prepared returns a password as clients hash it: by SASLprep, or as it is where SASLprep has no answer, as with characters that
// are younger than its tables.
func prepared(password string) string {
	if p, err := stringprep.SASLprep.Prepare(password); err == nil && p != "" {
		return p
	}
	return password
}

// imagine returns keys that match no password, the same at each call, so that the salt in the answer does not reveal whether a user
// exists.
func (s *Secret) imagine(mechanism, user string, iterations int) object.ScramKeys {
	if iterations == config.NoScram {
		iterations = config.Default().Auth.ScramIterations
	}
	hash := scramHashes[mechanism]
	of := func(label string) []byte {
		m := hmac.New(hash, s.Key[:])
		fmt.Fprintf(m, "%s %s %s", label, mechanism, user)
		return m.Sum(nil)
	}
	return object.ScramKeys{Mechanism: mechanism, Iterations: iterations, Salt: of("salt")[:saltBytes], StoredKey: of("stored"), ServerKey: of("server")}
}

// keysFor returns the user's keys for a mechanism.
func (u *user) keysFor(mechanism string) (object.ScramKeys, bool) {
	if u == nil {
		return object.ScramKeys{}, false
	}
	return keysIn(u.scram, mechanism)
}

// formerKeysFor returns the keys of the previous password, if it is still valid at a time and has the salt of the current one.
func (u *user) formerKeysFor(mechanism string, now time.Time) (object.ScramKeys, bool) {
	p := u.former(now)
	present, has := u.keysFor(mechanism)
	if p == nil || !has {
		return object.ScramKeys{}, false
	}
	k, ok := keysIn(p.scram, mechanism)
	return k, ok && bytes.Equal(k.Salt, present.Salt) && k.Iterations == present.Iterations
}

// keysIn finds the keys for a mechanism.
func keysIn(entries []string, mechanism string) (object.ScramKeys, bool) {
	for _, entry := range entries {
		if strings.HasPrefix(entry, mechanism+"$") {
			k, err := object.ParseScramKeys(entry)
			if err != nil {
				panic(fmt.Sprintf("catalogue contains an invalid object: %v", err))
			}
			return k, true
		}
	}
	return object.ScramKeys{}, false
}

// guestKeys are the keys of guest, which is not a user of the catalogue. They are derived at the first use.
type guestKeys struct {
	mu   sync.Mutex
	made map[string]object.ScramKeys // guarded by mu; by mechanism
}

func (g *guestKeys) of(mechanism string, like object.ScramKeys) (object.ScramKeys, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if k, ok := g.made[mechanism]; ok {
		return k, nil
	}
	k, err := deriveScram(mechanism, GuestName, like.Salt, object.MinScramIterations)
	if err != nil {
		return object.ScramKeys{}, err
	}
	g.made[mechanism] = k
	return k, nil
}

// scramSteps is the broker's side of SCRAM. [RFC 5802 §5]
type scramSteps struct {
	authority    *Authority
	mechanism    string
	naming       Naming
	conversation *scram.ServerConversation
	// former is the same conversation with the former password; nil when that is not valid any more.
	former *scram.ServerConversation
	nonce  string // of both

	answered    bool // the client's first message
	credentials Credentials
	keys        object.ScramKeys
	formerKeys  object.ScramKeys
	real        bool // the keys are those of a password
	refused     error
}

func newScramSteps(a *Authority, mechanism string, naming Naming) (*scramSteps, error) {
	s := &scramSteps{authority: a, mechanism: mechanism, naming: naming, nonce: rand.Text()}
	var err error
	s.conversation, err = s.converse(s.lookUp)
	return s, err
}

// converse begins a conversation; lookUp returns its keys.
func (s *scramSteps) converse(lookUp scram.CredentialLookup) (*scram.ServerConversation, error) {
	server, err := scramHashes[s.mechanism].NewServer(lookUp)
	if err != nil {
		return nil, fmt.Errorf("begin %s: %w", s.mechanism, err)
	}
	server.WithNonceGenerator(func() string { return s.nonce })
	return server.NewConversation(), nil
}

func (s *scramSteps) step(ctx context.Context, in []byte) (out []byte, access *Access, err error) {
	if !s.answered {
		out, err = s.first(in)
		s.answered = true
		return out, nil, err
	}
	return s.final(ctx, in)
}

// first returns the client's name and nonce with salt, iterations and a nonce.
func (s *scramSteps) first(in []byte) ([]byte, error) {
	out, err := s.conversation.Step(string(in))
	if s.refused != nil {
		return nil, s.refused
	}
	if err != nil {
		return nil, &Failure{Err: ErrMessage, Why: err.Error()}
	}
	switch s.conversation.AuthzID() {
	case "", s.conversation.Username(), s.credentials.User:
	default:
		return nil, &Failure{Err: ErrCredentials, Why: "client wants to act for another user"}
	}
	return []byte(out), s.alsoFormer(in)
}

// alsoFormer takes the same step with the former password, for which the answer is the same: the client's proof will show
// which of the two it has.
func (s *scramSteps) alsoFormer(in []byte) error {
	u, _ := s.authority.find(s.credentials.User)
	keys, ok := u.formerKeysFor(s.mechanism, time.Now())
	if !ok || !bytes.Equal(keys.Salt, s.keys.Salt) || keys.Iterations != s.keys.Iterations {
		return nil
	}
	former, err := s.converse(func(string) (scram.StoredCredentials, error) { return storedOf(keys), nil })
	if err != nil {
		return err
	}
	if _, err := former.Step(string(in)); err != nil {
		return &Failure{Err: ErrMessage, Why: err.Error()}
	}
	s.former, s.formerKeys = former, keys
	return nil
}

func storedOf(k object.ScramKeys) scram.StoredCredentials {
	return scram.StoredCredentials{
		KeyFactors: scram.KeyFactors{Salt: string(k.Salt), Iters: k.Iterations}, StoredKey: k.StoredKey, ServerKey: k.ServerKey,
	}
}

// lookUp is called for the name in the client's first message. It takes the same steps whether there is such a user and
// whether the user has keys.
func (s *scramSteps) lookUp(name string) (scram.StoredCredentials, error) {
	a := s.authority
	if s.credentials, s.refused = s.naming(name); s.refused == nil {
		s.refused = a.bans.check(0, s.credentials.User, s.credentials)
	}
	if s.refused != nil {
		return scram.StoredCredentials{}, s.refused
	}
	s.keys = a.secret.Load().imagine(s.mechanism, s.credentials.User, a.config().Auth.ScramIterations)
	u, alone := a.find(s.credentials.User)
	if k, ok := u.keysFor(s.mechanism); ok {
		s.keys, s.real = k, true
	} else if alone && s.guest() {
		if s.keys, s.refused = a.guestKeys.of(s.mechanism, s.keys); s.refused != nil {
			return scram.StoredCredentials{}, s.refused
		}
		s.real = true
	}
	return storedOf(s.keys), nil
}

// guest reports whether the client may be guest as long as there is no user.
func (s *scramSteps) guest() bool {
	return s.credentials.User == GuestName && s.authority.AcceptsDefaults(s.credentials)
}

// final verifies the client's proof and returns the broker's own.
func (s *scramSteps) final(ctx context.Context, in []byte) ([]byte, *Access, error) {
	a := s.authority
	if _, err := a.throttle.await(ctx, s.credentials, a.config().Limits.AuthFailuresPerMin); err != nil {
		return nil, nil, err
	}
	out, err := s.conversation.Step(string(in))
	w, why := s.proven(err)
	if why != nil && s.former != nil {
		if out, err = s.former.Step(string(in)); err == nil && s.former.Valid() {
			w, why = s.provenByFormer()
		}
	}
	if why != nil {
		a.throttle.failed(s.credentials, nil, Proof{}, time.Now())
		return nil, nil, refuse(s.credentials.User, why.Error())
	}
	access, err := a.admit(w, s.credentials)
	return []byte(out), access, err
}

// provenByFormer returns the user whose former password the client has proved to know, if that is still valid.
func (s *scramSteps) provenByFormer() (Principal, error) {
	u, _ := s.authority.find(s.credentials.User)
	k, ok := u.formerKeysFor(s.mechanism, time.Now())
	switch {
	case !ok || subtle.ConstantTimeCompare(k.StoredKey, s.formerKeys.StoredKey) == 0:
		return Principal{}, errors.New("the previous password has expired")
	case !s.authority.AcceptsDefaults(s.credentials) && u.previous.isDefault():
		return Principal{}, errDefaultPassword(u.name)
	}
	return u.principal(), nil
}

// proven returns the user that the client has proved to be; err is the conversation's. The user is looked up again: the
// password may have changed since the first message.
func (s *scramSteps) proven(err error) (Principal, error) {
	u, alone := s.authority.find(s.credentials.User)
	present, has := u.keysFor(s.mechanism)
	switch {
	case s.real && err != nil:
		return Principal{}, err
	case u == nil && s.real && alone && s.guest():
		return guestPrincipal(s.authority.isNear(s.credentials)), nil
	case u == nil:
		return Principal{}, errors.New("there is no such user")
	case !has:
		return Principal{}, fmt.Errorf("user %q has no keys for %s, since its password came as a hash or auth.scramIterations was -1: set the password again", u.name, s.mechanism)
	case subtle.ConstantTimeCompare(present.StoredKey, s.keys.StoredKey) == 0:
		return Principal{}, errors.New("the password changed meanwhile")
	case !s.conversation.Valid():
		return Principal{}, errors.New("the proof is wrong")
	case !s.authority.AcceptsDefaults(s.credentials) && u.isDefault():
		return Principal{}, errDefaultPassword(u.name)
	}
	return u.principal(), nil
}
