package object

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Deletion is the condition for deleting an object.
type Deletion string

// The deletions of a Change. The zero value deletes nothing: the object is wanted.
//
// A queue is empty without messages and states of groups, and unused without consumers. An exchange is unused when nothing is bound from
// it, a virtual host and a user without connections, a policy when it applies to no queue and no exchange. A virtual host is empty without
// messages and Data. A policy of devices is unused when no credential and no group has it, and a group without members and groups below it.
// DeleteIfEmpty always ends the object and the credential of a device. A device with Data then stays in the registry, undeclared.
const (
	DeleteAlways    Deletion = "Always"
	DeleteIfEmpty   Deletion = "IfEmpty"
	DeleteIfUnused  Deletion = "IfUnused"
	DeleteIfExpired Deletion = "IfExpired"
)

// Check returns an error if a kind does not have the deletion.
func (d Deletion) Check(k Kind) error {
	known := append([]Deletion{DeleteAlways}, k.row().deletions...)
	if !slices.Contains(known, d) {
		return fmt.Errorf("delete: %q is not for the kind %s, which has %v", d, k, known)
	}
	return nil
}

// Adoption determines which existing objects an owner takes over.
type Adoption string

// The adoptions of a Change. The zero value takes over objects that have no owner and equal the wanted ones.
const (
	AdoptUnowned Adoption = "Unowned" // any object without an owner
	AdoptAny     Adoption = "Any"     // also objects of another owner
)

// Change is one wish: that an object is as written, or, with Delete set, that it is gone. A deletion with a Ref deletes the
// object that stands for that resource, and leaves one that stands for another.
type Change struct {
	Object
	// Set to delete the object. IfEmpty is for queues and virtual hosts; IfUnused for those, exchanges, users, policies and operator policies;
	// IfExpired for bans. With a ref, the object is deleted only if it has that ref.
	Delete Deletion `json:"delete,omitempty"`
	// Which existing objects to adopt: any without an owner, or also those of another owner. Unowned objects with equal settings are always
	// adopted.
	Adopt Adoption `json:"adopt,omitempty"`
	// Discard allows the deletion or the change of a link or a rule although that loses messages which wait for it. It also allows a
	// ban to replace a longer one.
	Discard bool `json:"discard,omitempty"`
	// IfRevision is the revision that the object must have; zero if it must not exist. A request with such a change is made as a whole or not
	// at all. It may have users, permissions, roles, rules and global parameters, and no deletion on a condition.
	IfRevision *uint64 `json:"ifRevision,omitempty"`
}

// Outcome is the result of one change.
type Outcome string

// The outcomes. Conflict: another owner has it, or it has none and differs from the wanted one. Refused: it breaks a rule
// or would lose data; Result.Message has the reason.
const (
	Created   Outcome = "created"
	Updated   Outcome = "updated"
	Unchanged Outcome = "unchanged"
	Deleted   Outcome = "deleted"
	Conflict  Outcome = "conflict"
	Refused   Outcome = "refused"
)

// Reason is the machine's word for why a change was refused.
type Reason string

// The reasons of refused changes.
const (
	ReasonInvalid      Reason = "Invalid"      // the spec breaks a rule
	ReasonMissing      Reason = "Missing"      // something that it refers to is not there (yet)
	ReasonInequivalent Reason = "Inequivalent" // it exists with properties that cannot be changed in place
	ReasonNotEmpty     Reason = "NotEmpty"     // it holds messages or Data, or messages wait for the link or the rule
	ReasonInUse        Reason = "InUse"        // the queue has consumers, the exchange bindings, the user connections
	ReasonProtected    Reason = "Protected"    // the default exchange, amq.*, the last administrator, a protected virtual host
	ReasonOwned        Reason = "Owned"        // a conflict: another owner has it
	ReasonDiffers      Reason = "Differs"      // a conflict: it has no owner, and differs from the wanted one
	ReasonChanged      Reason = "Changed"      // an object does not have the revision that the request expects
	ReasonUnavailable  Reason = "Unavailable"  // the broker cannot store it now, such as with a full disk
)

// Result is the result of one change, in the order of the request.
type Result struct {
	Key
	Outcome  Outcome `json:"outcome"`
	Reason   Reason  `json:"reason,omitempty"`
	Message  string  `json:"message,omitempty"` // the suggested change
	Owner    string  `json:"owner,omitempty"`   // the present owner, on a conflict
	Ref      string  `json:"ref,omitempty"`     // and the resource for which it stands there
	Revision uint64  `json:"revision,omitempty"`
	// Warning says why an object that was stored may not do what is expected of it.
	Warning string `json:"warning,omitempty"`
	// Adopted means that the object had another owner before, or none.
	Adopted bool `json:"adopted,omitempty"`
	// Differences are the fields that change, in a dry run and with the reason Differs.
	Differences []Difference `json:"differences,omitempty"`
	Toll
}

// Toll is the data that a deletion also removes, or, when it was refused, the data that prevent it. With the reason
// Inequivalent it is the loss if the object were deleted to create it anew.
type Toll struct {
	// How many messages are lost with a deletion, or block it; with Inequivalent, how many deleting it would lose.
	Messages    int  `json:"messages,omitempty"`
	Consumers   int  `json:"consumers,omitempty"`   // of the same
	Bindings    int  `json:"bindings,omitempty"`    // from and to the exchange, to the queue, or in the virtual host
	Connections int  `json:"connections,omitempty"` // of the user, or in the virtual host
	Data        Data `json:"data,omitzero"`         // of the queue, the device or the virtual host
}

// Difference is one field in which two specs of an object differ. Old and New are JSON, empty where the field is not set.
type Difference struct {
	// Field is the path of the field, such as arguments.x-max-length.
	Field string `json:"field"`
	Old   string `json:"old,omitempty"` // JSON; absent where the field is not set
	New   string `json:"new,omitempty"` // JSON; absent where the field is not set
}

func (d Difference) String() string {
	return fmt.Sprintf("%s is %s and would be %s", d.Field, cmp.Or(d.Old, "unset"), cmp.Or(d.New, "unset"))
}

// Differences returns the fields in which an object would change from old to new, sorted by field. An old one without a spec is
// one that is not there: every field of the new one is a difference. Passwords take no part.
func Differences(old, new Object) ([]Difference, error) {
	was, badOld := leaves(old)
	will, badNew := leaves(new)
	if err := cmp.Or(badOld, badNew); err != nil {
		return nil, err
	}
	fields := maps.Clone(was)
	maps.Copy(fields, will)
	var out []Difference
	for _, f := range slices.Sorted(maps.Keys(fields)) {
		if was[f] != will[f] {
			out = append(out, Difference{Field: f, Old: was[f], New: will[f]})
		}
	}
	return out, nil
}

// leaves returns the values of a spec by their paths, as JSON; a list is one value.
func leaves(o Object) (map[string]string, error) {
	out := make(map[string]string)
	if len(o.Spec) == 0 {
		return out, nil
	}
	raw, err := o.Canonical()
	if err != nil {
		return nil, err
	}
	return out, flatten("", raw, out)
}

func flatten(path string, raw json.RawMessage, out map[string]string) error {
	if !bytes.HasPrefix(raw, []byte("{")) {
		out[strings.TrimPrefix(path, ".")] = string(raw)
		return nil
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(raw, &fields); err != nil {
		return fmt.Errorf("spec%s: %w", path, err)
	}
	for name, v := range fields {
		if err := flatten(path+"."+name, v, out); err != nil {
			return err
		}
	}
	return nil
}
