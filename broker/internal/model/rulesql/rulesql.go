// Package rulesql is the language of rules: one parser and one evaluator for two grammars, those of EMQX 5 and of AWS IoT. The catalogue
// calls it to check a rule, and the rule's runtime for each message. It has no clock: time is an input.
//
// The parser turns a statement into a tree of closures. Values are slices of the payload or of the evaluator's memory, and arrays and
// objects stay compact JSON, so that a plain statement reads a payload once and allocates nothing. Whatever reads or makes bytes pays for
// them from the budget of its message. The first error sticks to the evaluator, and from then on every payment fails, which ends all loops.
package rulesql

import (
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Grammar decides what names mean, which functions there are, and how values convert.
type Grammar uint8

// The grammars.
const (
	// Message is EMQX's: bare names are fields of the message, and a value of the wrong type is an error.
	Message Grammar = iota
	// Payload is AWS IoT's, version 2016-03-23: bare names are fields of the payload, and a value of the wrong type gives Undefined.
	Payload
)

// The limits of a statement, and of the placeholders of a template together.
const (
	// MaxStatementBytes bounds the text.
	MaxStatementBytes = 16 << 10
	// MaxDepth bounds how many expressions lie within each other.
	MaxDepth = 64
	// MaxNodes bounds the names, literals, operators and calls.
	MaxNodes = 2048
	// MaxSources bounds the topic filters and events of FROM.
	MaxSources = 64
	// MaxPatternBytes bounds the text of a regular expression, and MaxPatternSize its instructions.
	MaxPatternBytes = 1024
	MaxPatternSize  = 4096
)

// The limits for one message.
const (
	// MaxWork bounds the work, whose unit is a byte that is read or made.
	MaxWork = 32 << 20
	// MaxMadeBytes bounds the result and all values on the way to it.
	MaxMadeBytes = 8 << 20
	// MaxJSONDepth bounds how many arrays and objects lie within each other.
	MaxJSONDepth = 64
	// MaxDigits bounds the integers with which arithmetic is exact.
	MaxDigits = 100
)

// Errors of Run and of templates wrap these.
var (
	ErrNotJSON   = errors.New("the payload is not JSON")
	ErrTooCostly = errors.New("the statement is too costly for this message")
)

// An Error is a fault at a place in a statement. Lines and columns count from 1, and columns count characters.
type Error struct {
	Line, Column int
	Text         string
}

func (e *Error) Error() string {
	return fmt.Sprintf("line %d, column %d: %s", e.Line, e.Column, e.Text)
}

// A Statement is a parsed SELECT. It is immutable and safe for concurrent use.
type Statement struct {
	grammar Grammar
	query   *query
	topics  []string
	events  []object.EventKind

	patternWork int    // what compiling its regular expressions has cost
	unknownName string // see parser
}

// Warning names a likely mistake in the statement, which its grammar allows; empty for none.
func (s *Statement) Warning() string {
	if s.unknownName == "" {
		return ""
	}
	return fmt.Sprintf("%.64[1]s is no field of a message, and never has a value: write payload.%.64[1]s, or choose the grammar payload", s.unknownName)
}

// Topics returns the MQTT filters of FROM. The caller must not change them.
func (s *Statement) Topics() []string { return s.topics }

// Events returns the kinds of events of FROM. The caller must not change them.
func (s *Statement) Events() []object.EventKind { return s.events }

// An Input is a message or an event. It must not change while its result or its templates are in use.
type Input struct {
	Topic   string
	Payload []byte
	QoS     uint8
	Retain  bool
	// Properties returns those of MQTT 5. It is called only if a statement asks for them, and may be nil.
	Properties func() packet.Properties
	// ClientID, User, Address (host:port) and Credential are the publisher's. Each may be empty.
	ClientID, User, Address, Credential string
	// Received and Now are in milliseconds since 1970.
	Received, Now       int64
	Node, Rule, Account string
	// Event is there in place of a message. Its client is the publisher.
	Event *events.Event
}
