// Package devicepolicy decides what a device may do. Unlike the rules of a role, which match topics level by level and in their order, the
// statements of a policy match text and have no order: a denial wins, and whatever no statement allows is refused.
//
// At a login, Bind turns the statements of all the device's policies into grants, which depend only on the client id. Most devices of a
// fleet therefore have equal grants, and share their compiled form.
package devicepolicy

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
)

// An Action is something that a device does with a resource. The names are on disk.
type Action string

// The actions, with their resources.
const (
	Connect   Action = "connect"   // a client id
	Publish   Action = "publish"   // a topic
	Retain    Action = "retain"    // a topic, in addition to Publish
	Subscribe Action = "subscribe" // a filter, whose wildcards are text
	Receive   Action = "receive"   // a topic, for each message

	// These are requests over HTTP. Their resource is the name of a device, and for a named document DEVICE/NAME.
	GetDocument    Action = "get-document"
	UpdateDocument Action = "update-document"
	DeleteDocument Action = "delete-document"
	ListDocuments  Action = "list-documents"
	ListJobs       Action = "list-jobs"
	GetJob         Action = "get-job"
	StartJob       Action = "start-job"
	UpdateJob      Action = "update-job"
)

// Actions lists them.
var Actions = []Action{
	Connect, Publish, Retain, Subscribe, Receive, GetDocument, UpdateDocument, DeleteDocument, ListDocuments, ListJobs, GetJob, StartJob, UpdateJob,
}

var verbs = map[Action]string{
	Connect: "connect as", Publish: "publish to", Retain: "retain a message at", Subscribe: "subscribe to", Receive: "receive from",
	GetDocument: "read the document", UpdateDocument: "change the document", DeleteDocument: "delete the document",
	ListDocuments: "list the documents of", ListJobs: "list the jobs of", GetJob: "read a job of", StartJob: "start a job of",
	UpdateJob: "report on a job of",
}

// Verb returns the action as it stands in a refusal, before its resource.
func (a Action) Verb() string { return verbs[a] }

// A Statement allows or denies actions, if all its conditions hold. The names of the fields are on disk.
type Statement struct {
	Deny    bool     `json:"deny,omitempty"`
	Actions []Action `json:"actions"`
	// Resources are patterns, in which * stands for any text, ? for one character, and ${NAME} for the value of a variable. ${*}, ${?} and
	// ${$} are these characters themselves.
	Resources  []string    `json:"resources"`
	Conditions []Condition `json:"conditions,omitempty"`
}

// Check returns an error if statements have something that this package does not know. To ignore it could grant too much.
func Check(statements []Statement) error {
	for i, s := range statements {
		if err := s.check(); err != nil {
			return fmt.Errorf("statement %d: %w", i+1, err)
		}
	}
	return nil
}

func (s Statement) check() error {
	if len(s.Actions) == 0 || len(s.Resources) == 0 {
		return errors.New("it needs actions and resources")
	}
	for _, a := range s.Actions {
		if !slices.Contains(Actions, a) {
			return fmt.Errorf("action %q is none of %q", a, Actions)
		}
	}
	for _, r := range s.Resources {
		if err := checkVariables(r); err != nil {
			return err
		}
	}
	for _, c := range s.Conditions {
		if err := c.check(); err != nil {
			return err
		}
	}
	return nil
}

// A Grant is a resource of a statement that applies to a login. The names of the fields are on disk.
type Grant struct {
	Deny    bool     `json:"d,omitempty"`
	Actions []Action `json:"a"`
	Pattern string   `json:"p"` // see pattern.go
}

// Bind returns the grants of valid statements for a login. A resource with a variable that has no value matches nothing.
func Bind(statements []Statement, l *Login) (grants []Grant) {
	for _, s := range statements {
		if slices.ContainsFunc(s.Conditions, func(c Condition) bool { return !c.holds(l) }) {
			continue
		}
		for _, r := range s.Resources {
			if pattern, ok := l.bind(r, !s.Deny); ok {
				grants = append(grants, Grant{Deny: s.Deny, Actions: s.Actions, Pattern: pattern})
			}
		}
	}
	return grants
}

// Append appends a form of the grant that tells it from all others, also in a list.
func (g Grant) Append(dst []byte) []byte {
	dst = strconv.AppendBool(dst, g.Deny)
	for _, a := range g.Actions {
		dst = append(append(dst, ' '), a...)
	}
	return strconv.AppendQuote(dst, g.Pattern)
}

// Rights are compiled grants. They are immutable. Nil rights allow nothing.
type Rights struct{ allowed, denied map[Action][]pattern }

// Compile returns the rights that grants give.
func Compile(grants []Grant) *Rights {
	r := &Rights{allowed: make(map[Action][]pattern), denied: make(map[Action][]pattern)}
	for _, g := range grants {
		into, p := r.allowed, compile(g.Pattern)
		if g.Deny {
			into = r.denied
		}
		for _, a := range g.Actions {
			into[a] = append(into[a], p)
		}
	}
	return r
}

// Allows reports whether a client may perform an action.
func (r *Rights) Allows(a Action, resource, clientID string) bool {
	matches := func(p pattern) bool { return p.matches(resource, clientID) }
	return r != nil && slices.ContainsFunc(r.allowed[a], matches) && !r.Denies(a, resource, clientID)
}

// Denies reports whether a statement denies an action. The rights must not be nil.
func (r *Rights) Denies(a Action, resource, clientID string) bool {
	return slices.ContainsFunc(r.denied[a], func(p pattern) bool { return p.matches(resource, clientID) })
}

// ReceivesAll reports whether a client may receive every topic that a filter of MQTT matches. With wildcards it may return false too often.
func (r *Rights) ReceivesAll(filter, clientID string) bool {
	beginning, rest, hasWildcard := cutWildcard(filter)
	if !hasWildcard || r == nil {
		return r.Allows(Receive, filter, clientID)
	}
	if rest == "#" && beginning != "" && !r.Allows(Receive, beginning[:len(beginning)-1], clientID) { // a/# matches a too
		return false
	}
	covers := func(p pattern) bool { return p.isOpenEnded() && p.matches(beginning, clientID) }
	touches := func(p pattern) bool { return p.mayBeginWith(beginning) }
	return slices.ContainsFunc(r.allowed[Receive], covers) && !slices.ContainsFunc(r.denied[Receive], touches)
}
