// Package condition has the conditions of all kinds: their types and reasons, and the one way to set them.
//
// They follow kstatus: Ready is true while the state that the object asks for exists; Reconciling is present while
// the operator works towards it or waits; Stalled is present when a user has to change something first. Each carries
// the generation that it concerns.
package condition

import (
	"unicode/utf8"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// The types.
const (
	Ready       = "Ready"
	Reconciling = "Reconciling"
	Stalled     = "Stalled"
	// Drifted is present while the broker's object differs from the spec, and the object's driftPolicy leaves it so.
	Drifted = "Drifted"
	// Running is a condition of Links and Rules.
	Running = "Running" // the link moves the messages that come; absent while that is unknown
)

// The reasons of objects in a broker.
const (
	Synced            = "Synced"            // the broker has the object as in the spec
	Pending           = "Pending"           // the broker was not asked yet
	BrokerNotFound    = "BrokerNotFound"    // there is no such MessageBroker
	BrokerUnavailable = "BrokerUnavailable" // the broker does not answer
	Missing           = "Missing"           // it refers to an object that the broker does not have (yet)
	Invalid           = "Invalid"           // the broker refuses it
	Inequivalent      = "Inequivalent"      // it exists with properties that cannot be changed
	ResourceConflict  = "ResourceConflict"  // it belongs to another owner
	SecretNotFound    = "SecretNotFound"    // a Secret that it names, or its key, is missing
	SecretNotShared   = "SecretNotShared"   // the Secret's owner has not allowed it to leave the namespace
	DeletionBlocked   = "DeletionBlocked"   // its deletion would lose data
	Planned           = "Planned"           // it is under plan: the operator changes nothing
	Changed           = "Changed"           // it was changed directly in the broker; goes with Drifted

	NamespaceNotAllowed = "NamespaceNotAllowed" // the MessageBroker does not allow its namespace
	LoginSourceMissing  = "LoginSourceMissing"  // it names a service account, and the MessageBroker admits none
	ServiceBusMissing   = "ServiceBusMissing"   // it has a shared access key, and the MessageBroker serves neither Service Bus nor fleets yet
	InvalidConnection   = "InvalidConnection"   // the connection Secret lacks valid connection data
)

// The reasons of Links and Rules. They go with the condition Running.
const (
	LinkRunning   = "LinkRunning"   // it moves messages, or is healthy and has none to take
	LinkStarting  = "LinkStarting"  // it makes its first attempt to connect
	LinkRetrying  = "LinkRetrying"  // an end cannot be reached or refuses messages; after 30 seconds Ready is False for this reason too
	LinkPaused    = "LinkPaused"    // its spec.paused is set, or the spec.disabled of a Rule
	LinkCompleted = "LinkCompleted" // the link has mode once, and has deleted itself in the broker
)

// The reasons of brokers, beside BrokerUnavailable and Pending.
const (
	Available            = "Available"            // it serves
	ReconcileFailed      = "ReconcileFailed"      // a call of the Kubernetes API failed; it is tried again
	InvalidConfiguration = "InvalidConfiguration" // the broker, or the API server, refuses a value of the spec
	NameTaken            = "NameTaken"            // another owner's object has a name that the operator needs
	CredentialsRejected  = "CredentialsRejected"  // the broker rejects the administrator's password
)

// State is the state of an object for its conditions: Ready or the reason why not, and whether waiting helps.
type State struct {
	Ready   bool
	Stalled bool // waiting does not help: the object must be changed
	Reason  string
	Message string
}

// OK returns the state of an object that is Ready.
func OK(reason, message string) State { return State{Ready: true, Reason: reason, Message: message} }

// Waiting returns the state of an object that becomes Ready by itself, once something else is.
func Waiting(reason, message string) State { return State{Reason: reason, Message: message} }

// Stuck returns the state of an object that a user has to change first.
func Stuck(reason, message string) State {
	return State{Stalled: true, Reason: reason, Message: message}
}

// Note shortens a text to the length of an event's note: the API server refuses longer ones.
func Note(text string) string {
	const maxSize = 1024
	return shorten(text, maxSize)
}

// Message shortens a text to the length of a condition's message: the API server refuses longer ones.
func Message(text string) string {
	const maxSize = 32768
	return shorten(text, maxSize)
}

// shorten cuts a text to a number of bytes, between two characters, and marks the cut.
func shorten(text string, maxSize int) string {
	const more = "…"
	if len(text) <= maxSize {
		return text
	}
	end := maxSize - len(more)
	for !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end] + more
}

// Set sets conditions to a state at a generation, and reports whether that changed anything.
func Set(conditions *[]metav1.Condition, generation int64, s State) (changed bool) {
	put := func(kind string, status metav1.ConditionStatus) {
		c := metav1.Condition{Type: kind, Status: status, ObservedGeneration: generation, Reason: s.Reason, Message: Message(s.Message)}
		changed = meta.SetStatusCondition(conditions, c) || changed
	}
	status := metav1.ConditionFalse
	if s.Ready {
		status = metav1.ConditionTrue
	}
	put(Ready, status)
	for kind, present := range map[string]bool{Reconciling: !s.Ready && !s.Stalled, Stalled: !s.Ready && s.Stalled} {
		if present {
			put(kind, metav1.ConditionTrue)
		} else {
			changed = meta.RemoveStatusCondition(conditions, kind) || changed
		}
	}
	return changed
}

// IsReady reports whether the Ready condition is true.
func IsReady(conditions []metav1.Condition) bool {
	return meta.IsStatusConditionTrue(conditions, Ready)
}
