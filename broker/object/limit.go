package object

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// Rate limits messages, bytes and connections in a second. Zero is not set, -1 is unlimited.
type Rate struct {
	MessagesPerSecond float64 `json:"messagesPerSecond,omitempty" jsonschema:"minimum=-1"` // messages that are published in a second
	BytesPerSecond    float64 `json:"bytesPerSecond,omitempty" jsonschema:"minimum=-1"`    // bytes of their payloads in a second
	ConnectsPerSecond float64 `json:"connectsPerSecond,omitempty" jsonschema:"minimum=-1"` // new connections in a second
}

// Unlimited is the rate that switches off a default limit.
const Unlimited = -1

// Check returns an error if a rate is invalid.
func (r Rate) Check() error {
	for _, f := range []struct {
		name  string
		value float64
	}{{"messagesPerSecond", r.MessagesPerSecond}, {"bytesPerSecond", r.BytesPerSecond}, {"connectsPerSecond", r.ConnectsPerSecond}} {
		if f.value < 0 && f.value != Unlimited {
			return fmt.Errorf("%s: %v is neither a rate nor -1, which is unlimited", f.name, f.value)
		}
	}
	return nil
}

// Or returns the rate with unset fields taken from another one.
func (r Rate) Or(o Rate) Rate {
	return Rate{
		MessagesPerSecond: cmp.Or(r.MessagesPerSecond, o.MessagesPerSecond),
		BytesPerSecond:    cmp.Or(r.BytesPerSecond, o.BytesPerSecond),
		ConnectsPerSecond: cmp.Or(r.ConnectsPerSecond, o.ConnectsPerSecond),
	}
}

// OnExcess is the treatment of a publisher that is over its rate.
type OnExcess string

// The treatments.
const (
	SlowDown   OnExcess = "slow-down"  // its connection is not read for a while
	Drop       OnExcess = "drop"       // its messages are dropped, with an error where the protocol has one
	Disconnect OnExcess = "disconnect" // its connection ends
)

// Excesses lists them.
var Excesses = []OnExcess{SlowDown, Drop, Disconnect}

// Check returns an error if the word is unknown; an empty one is right.
func (e OnExcess) Check() error {
	if e != "" && !slices.Contains(Excesses, e) {
		return fmt.Errorf("onExcess: %q is not one of %v", e, Excesses)
	}
	return nil
}

// UserLimits are those of one user. The broker's configuration has the values for unset ones.
type UserLimits struct {
	// MaxConnections bounds open connections; zero is unlimited.
	MaxConnections int `json:"maxConnections,omitempty" jsonschema:"minimum=0"`
	// NoConnections keeps the user from connecting; the admin API remains.
	NoConnections bool `json:"noConnections,omitempty"`
	// Client is the rate of each of the user's clients, User that of all of them together.
	Client Rate `json:"client,omitzero"`
	User   Rate `json:"user,omitzero"`
	// OnExcess is the treatment of clients that publish more; connections beyond a rate are always refused.
	OnExcess OnExcess `json:"onExcess,omitempty"`
}

// Check returns an error if the limits are invalid.
func (l UserLimits) Check() error {
	if l.MaxConnections < 0 {
		return errors.New("maxConnections must not be negative; zero is unlimited")
	}
	if err := l.Client.Check(); err != nil {
		return fmt.Errorf("client.%w", err)
	}
	if err := l.User.Check(); err != nil {
		return fmt.Errorf("user.%w", err)
	}
	return l.OnExcess.Check()
}
