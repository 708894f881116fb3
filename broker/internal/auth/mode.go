package auth

import (
	"cmp"
	"iter"
)

// Modes are a set of modes. A mode is a QoS with a retain flag, on which the rules of a credential and the answers of a server can depend.
// An operation that has no mode must be allowed in all modes. In a field, zero stands for AllModes. The bits are on disk.
type Modes uint8

// The modes with a retain flag, and all modes.
const (
	Unretained Modes = 0b000_111
	Retained   Modes = 0b111_000
	AllModes         = Unretained | Retained
)

const qosLevels = 3

// ModeOf returns the set with one mode.
func ModeOf(qos uint8, retain bool) Modes {
	if retain {
		qos += qosLevels
	}
	return 1 << qos
}

func (m Modes) orAll() Modes { return cmp.Or(m, AllModes) }

// All yields the QoS and the retain flag of each mode in a field.
func (m Modes) All() iter.Seq2[uint8, bool] {
	return func(yield func(uint8, bool) bool) {
		for bit := range uint8(2 * qosLevels) {
			if m.orAll()&(1<<bit) != 0 && !yield(bit%qosLevels, bit >= qosLevels) {
				return
			}
		}
	}
}

// DependsOnMode reports whether the mode of an operation can make a difference to the peer's rights.
func (a *Access) DependsOnMode() bool {
	l := a.principal.login
	if l == nil {
		return false
	}
	r := l.terms.Load().rights
	if r != nil && r.byMode {
		return true
	}
	if !r.isDelegated() || a.presumes {
		return false
	}
	s := a.authority.loginSource(l.source)
	return s != nil && s.byMode
}

// InMode returns the access for a question about a message with a mode.
func (a *Access) InMode(mode Modes) *Access {
	c := *a
	c.modes = mode
	return &c
}

// WithQoS returns the access for a question about a subscription with a QoS.
func (a *Access) WithQoS(qos uint8) *Access {
	if !a.IsDelegated() && !a.DependsOnMode() {
		return a
	}
	return a.InMode(ModeOf(qos, false))
}
