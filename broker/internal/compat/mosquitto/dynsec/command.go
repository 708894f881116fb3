package dynsec

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// A command reads and changes objects through an edit. It runs again if they change meanwhile.
type command func(*edit, *arguments) error

var commands = map[string]command{
	"createClient": createClient, "deleteClient": deleteClient, "getClient": getClient, "listClients": listClients, "modifyClient": modifyClient,
	"setClientPassword": setClientPassword, "setClientId": setClientID, "enableClient": enableClient, "disableClient": disableClient,
	"addClientRole": roles.addClient, "removeClientRole": roles.removeClient,

	"createGroup": createGroup, "deleteGroup": deleteGroup, "getGroup": getGroup, "listGroups": listGroups, "modifyGroup": modifyGroup,
	"addGroupClient": groups.addClient, "removeGroupClient": groups.removeClient, "addGroupRole": addGroupRole, "removeGroupRole": removeGroupRole,
	"setAnonymousGroup": setAnonymousGroup, "getAnonymousGroup": getAnonymousGroup,

	"createRole": createRole, "deleteRole": roles.delete, "getRole": getRole, "listRoles": listRoles, "modifyRole": modifyRole,
	"addRoleACL": addRoleACL, "removeRoleACL": removeRoleACL,

	"setDefaultACLAccess": setDefaultAccess, "getDefaultACLAccess": getDefaultAccess,
}

// findCommand returns a command with its usual spelling; nil and the same name if there is none.
func findCommand(sent string) (string, command) {
	for name, c := range commands {
		if strings.EqualFold(name, sent) {
			return name, c
		}
	}
	return sent, nil
}

// arguments are the fields of all commands. The entries of the file have them too.
type arguments struct {
	names
	Command, CorrelationData  field[string]
	Password, ClientID        field[string]
	TextName, TextDescription field[string]
	Roles, Groups, Clients    field[[]names]
	ACLs                      field[[]acl]
	ACLType, Topic            field[string]
	Allow, AllowWildcardSubs  field[bool]
	Verbose                   field[bool]
	Count, Offset             field[int]
}

// names refer to a client, a role or a group, also in a list.
type names struct {
	Username, Rolename, Groupname field[string]
	Priority                      field[float64]
}

// A field is a value of JSON that may be missing or of another type. Commands differ in how they treat that.
type field[T any] struct {
	value        T
	set, invalid bool
}

// UnmarshalJSON implements json.Unmarshaler.
func (f *field[T]) UnmarshalJSON(text []byte) error {
	var v T
	if string(text) != "null" && json.Unmarshal(text, &v) == nil {
		*f = field[T]{value: v, set: true}
	} else {
		*f = field[T]{invalid: true}
	}
	return nil
}

func (f field[T]) or(otherwise T) T {
	if f.set {
		return f.value
	}
	return otherwise
}

func (f field[T]) required(name string) error {
	if !f.set {
		return failure("Invalid/missing " + name)
	}
	return nil
}

func (f field[T]) optional(name string) error {
	if f.invalid {
		return f.required(name)
	}
	return nil
}

// priorityOf returns a priority within Mosquitto's range. A value that is no number is an error, because it may misplace a denial.
func priorityOf(f field[float64], otherwise float64) (int, error) {
	const maxPriority = 100_000
	return int(max(-maxPriority, min(f.or(otherwise), maxPriority))), f.optional("priority")
}

func (a *arguments) checkTexts() error {
	return cmp.Or(a.TextName.optional("textname"), a.TextDescription.optional("textdescription"))
}

func (a *arguments) setTexts(displayName, description *string) {
	*displayName, *description = a.TextName.or(*displayName), a.TextDescription.or(*description)
}

// texts are a part of the description of a client, a role or a group.
type texts struct {
	Name        string `json:"textname,omitempty"`
	Description string `json:"textdescription,omitempty"`
}

// list sets the data of a list command: a page of the names that nameOf finds among the objects of a kind, or of their descriptions.
func list[T any](e *edit, a *arguments, plural string, kind object.Kind, nameOf func(string) (string, bool), describe func(object.Object) T) {
	all := slices.DeleteFunc(e.all(kind), func(o *object.Object) bool { _, is := nameOf(o.Name); return !is })
	slices.SortFunc(all, func(a, b *object.Object) int { return strings.Compare(a.Name, b.Name) })
	page := all[min(max(a.Offset.value, 0), len(all)):]
	if count := a.Count.or(-1); count >= 0 {
		page = page[:min(count, len(page))]
	}
	items, size := []json.RawMessage{}, 0
	for _, o := range page {
		var item any
		if item, _ = nameOf(o.Name); a.Verbose.value {
			item = describe(*o)
		}
		text := encode(item)
		if items, size = append(items, text), size+len(text); !e.take(len(text)) || size > maxResponseBytes { // the command fails
			break
		}
	}
	e.data = map[string]any{"totalCount": len(all), plural: items}
}
