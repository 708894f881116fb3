package auth

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// An Authenticator is the part of a login source that verifies credentials. The Authority does the rest in the same way for all sources:
// their order, the cache, timeouts, the mapping to roles, and expiry. Package loginsource makes authenticators from the configuration.
type Authenticator interface {
	// Authenticate returns what the source knows about the peer. Its other answers are ErrNextSource, UnknownUser and Refusal. Any other
	// error means that the source has failed. It is called concurrently, and may block until ctx ends.
	Authenticate(ctx context.Context, c Credentials) (Claims, error)
}

// A Directory is an Authenticator that asks a server about each password. The Authority caches its answers, limits its concurrent
// calls, and delays clients that guess.
type Directory interface {
	Authenticator
	// Question returns the parts of the credentials on which the answer depends; nil if they are not for this source.
	Question(c Credentials) []string
}

// A Forgetter is an Authenticator with a cache of its own, which Authority.DropCache drops.
type Forgetter interface{ Forget() }

// Claims are what a login source knows about an authenticated peer.
type Claims struct {
	User    string
	Expires time.Time // of the credential; zero for never
	// Attribute returns the values that the patterns of require and grants are matched with.
	Attribute func(name string) []string
	// IgnoreCase has those patterns match whatever the case.
	IgnoreCase bool
	// NormalizePattern returns a pattern in the form that the values of its attribute have. It may be nil.
	NormalizePattern func(attribute, pattern string) string

	// The credential may carry rights of its own.
	Tags   []string
	Scopes []Scope
	Topics []TopicRule

	// Delegated has the source, which must be an Authorizer, decide about further rights. It gets Memo back with each Check.
	Delegated bool
	Memo      string
}

// A Scope allows an action on exchanges and queues.
type Scope struct {
	Action      Action  `json:"a"` // ActionConfigure, ActionWrite or ActionRead
	VirtualHost Pattern `json:"v"`
	Name        Pattern `json:"n"`
	Key         Pattern `json:"k"` // of messages and bindings, if the name is a topic exchange; nil for no key
}

// A Pattern has the literal parts of a text, between which any text may stand. In the Name and the Key of a Scope, {vhost} stands for the
// name of the virtual host.
type Pattern []string

// A TopicRule allows or denies MQTT topics, as a rule of a role does. The first rule that matches decides.
type TopicRule struct {
	Filter    string `json:"f"`
	Exact     bool   `json:"e,omitempty"` // the filter is plain text, which a topic or a subscription must equal
	Publish   bool   `json:"p,omitempty"`
	Subscribe bool   `json:"s,omitempty"`
	Deny      bool   `json:"d,omitempty"`
	Modes     Modes  `json:"m,omitempty"` // in which it applies
}

// ErrNextSource is the answer of an Authenticator to credentials of another kind than it verifies.
var ErrNextSource = errors.New("the credentials are for another login source")

// ErrOtherAudience is ErrNextSource for a genuine token.
var ErrOtherAudience = fmt.Errorf("%w: the token has another audience", ErrNextSource)

// ErrNoAnswer is wrapped by an Authenticator whose server cannot be reached or is silent. After several such errors the Authority
// leaves the server alone for a moment. It must not be used for errors that a peer can cause with its credentials.
var ErrNoAnswer = errors.New("no answer")

// UnknownUser returns the answer that lets the next source decide. The reason is for the log.
func UnknownUser(format string, args ...any) error {
	return &Failure{Err: ErrNextSource, Why: fmt.Sprintf(format, args...)}
}

// Refusal returns the answer that ends the chain of sources. The reason is for the log.
func Refusal(format string, args ...any) error {
	return &Failure{Err: ErrCredentials, Why: fmt.Sprintf(format, args...)}
}

// OpenRefusal is Refusal with a reason that the peer gets too, such as the expiry of a genuine token.
func OpenRefusal(format string, args ...any) error {
	why := fmt.Sprintf(format, args...)
	return &Failure{Err: openReason(why), Why: why}
}

// An openReason is ErrCredentials with another text.
type openReason string

func (r openReason) Error() string      { return string(r) }
func (openReason) Is(target error) bool { return target == ErrCredentials }
