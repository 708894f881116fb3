// Package registry has the devices of a virtual host with their credentials, groups, types and policies, and admits devices by them. All of
// these are documents, so a device costs only its keys in memory, and a change of one concerns no other client. Objects of the catalogue
// appear among them; see declared.go.
//
// A transaction covers one object. References to others are checked when they are added, and one that has lost its object grants nothing.
// A login with a lost policy is refused, since that policy may have denied something.
package registry

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"time"
	"uuid"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A Registry is safe for concurrent use. Its tables check the changes that are made through them.
type Registry struct {
	Devices     document.Table[Device]
	Credentials document.Table[Credential]
	Groups      document.Table[Group]
	Types       document.Table[Type]
	Policies    document.Table[Policy]
	Templates   document.Table[Template]

	o        Options
	stored   *document.Store // see document.Store.Stored
	policies policyCache
}

// Options of New.
type Options struct {
	VirtualHost string
	Store       *document.Store
	Changes     *document.Changes // must get the collections for which IsWatched holds
	Reviews     *Reviews
	Authority   *auth.Authority
	// OnDelete removes whatever else belongs to a device that is deleted.
	OnDelete func(ctx context.Context, device string) error
}

// The collections. Their names are on disk.
const (
	devices     = "device"
	credentials = "credential"
	groups      = "group"
	types       = "type"
	policies    = "policy"
	templates   = "template"

	// Indexes, each followed by a name.
	membersOf     = "member/"      // devices, by group
	devicesOfType = "typed/"       // devices, by type
	devicesBehind = "behind/"      // devices, by gateway
	childrenOf    = "subgroup/"    // groups, by their parent
	holdersOf     = "holder/"      // credentials, by policy
	groupsWith    = "with-policy/" // groups, by policy
)

// New returns the registry of a virtual host.
func New(o Options) *Registry {
	r := &Registry{o: o, stored: o.Store.Stored()}
	r.Devices = document.Table[Device]{Store: o.Store, Collection: devices, Indexes: (*Device).indexes, Prepare: r.prepareDevice}
	r.Credentials = document.Table[Credential]{
		Store: o.Store, Collection: credentials, Indexes: (*Credential).indexes, Prepare: r.prepareCredential, Until: (*Credential).until,
		OwnerOf: ownerOfCredential, Is: func(c *Credential, id string) bool { return c.ID == id },
	}
	r.Groups = document.Table[Group]{Store: o.Store, Collection: groups, Indexes: (*Group).indexes, Prepare: r.prepareGroup}
	r.Types = document.Table[Type]{Store: o.Store, Collection: types, Prepare: r.prepareType}
	r.Policies = document.Table[Policy]{Store: o.Store, Collection: policies, Prepare: r.preparePolicy}
	r.Templates = document.Table[Template]{Store: o.Store, Collection: templates, Prepare: prepareTemplate}
	o.Store.SetTranslator(translator{r})
	return r
}

// The causes of errors with errcode.Precondition, beside document.ErrExists.
var (
	ErrInUse   = errors.New("the object is in use")
	ErrVersion = errors.New("the object has another version")
	ErrState   = errors.New("the object is in the wrong state")
)

// Meta is what all objects have. The registry sets its fields, except for Tags.
type Meta struct {
	UID      string            `json:"uid,omitempty"` // differs from that of an earlier object with the name
	Created  time.Time         `json:"created"`
	Modified time.Time         `json:"modified"`
	Tags     map[string]string `json:"tags,omitempty"`
}

// The limits of all objects.
const (
	maxPairs       = 50 // attributes, or tags
	maxKey         = 128
	maxValue       = 800
	maxDescription = 2048
	maxPolicies    = 10 // of a credential, or of a group
)

// Touch completes and checks the fields of an object that is about to be stored.
func (m *Meta) Touch(tx *document.Tx) error {
	if m.Modified = tx.Now(); m.Created.IsZero() {
		m.UID, m.Created = NewUID(), m.Modified
	}
	return CheckPairs("tags", m.Tags)
}

// NewUID returns a random UUID. RFC 9562 §5.4
func NewUID() string { return uuid.NewV4().String() }

// Invalid returns an error with errcode.Invalid.
func Invalid(format string, args ...any) error {
	return errcode.Errorf(errcode.Invalid, format, args...)
}

var validName = regexp.MustCompile(`^[a-zA-Z0-9:_.@=,-]{1,128}$`)

// IsName reports whether a text can be the name of a device or of another object. A name is one level of a topic, and no wildcard.
func IsName(name string) bool { return validName.MatchString(name) }

// CheckName returns an error unless IsName.
func CheckName(noun, name string) error {
	if !IsName(name) {
		return Invalid("the name of a %s must have 1 to 128 letters, digits or characters of :_.@=,- and is %.200q", noun, name)
	}
	return nil
}

// CheckPairs returns an error if attributes or tags are too many or too long.
func CheckPairs(noun string, pairs map[string]string) error {
	if len(pairs) > maxPairs {
		return Invalid("there are %d %s, and the limit is %d", len(pairs), noun, maxPairs)
	}
	for key, value := range pairs {
		if key == "" || len(key) > maxKey || len(value) > maxValue {
			return Invalid("%s need keys of 1 to %d bytes and values of at most %d: see %.200q", noun, maxKey, maxValue, key)
		}
	}
	return nil
}

// CheckDescription returns an error if a text for people is too long.
func CheckDescription(text string) error {
	if len(text) > maxDescription {
		return Invalid("the description has %d bytes, and the limit is %d", len(text), maxDescription)
	}
	return nil
}

// CheckVersion returns an error with ErrVersion if a version is expected, and is not the actual one.
func CheckVersion(expected *uint64, actual uint64) error {
	if expected != nil && *expected != actual {
		return errcode.Wrapf(errcode.Precondition, ErrVersion, "the version is %d, not %d", actual, *expected)
	}
	return nil
}

// checkReferences sorts a list of names, and checks its length and that the new names exist.
func checkReferences[T any](ctx context.Context, in *document.Table[T], before []string, after *[]string, limit int) error {
	*after = slices.Compact(slices.Sorted(slices.Values(*after)))
	if len(*after) > limit {
		return errcode.Errorf(errcode.TooMany, "at most %d of the kind %s can be attached", limit, in.Collection)
	}
	for _, name := range *after {
		if slices.Contains(before, name) {
			continue
		}
		if _, err := in.Get(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// checkUnused returns an error with ErrInUse unless an index is empty.
func (r *Registry) checkUnused(ctx context.Context, index, format string, args ...any) error {
	empty, err := r.o.Store.IsEmpty(ctx, index)
	if err == nil && !empty {
		return errcode.Wrapf(errcode.Precondition, ErrInUse, format, args...)
	}
	return err
}

func prefixed(prefix string, names ...string) (all []string) {
	for _, name := range names {
		if name != "" {
			all = append(all, prefix+name)
		}
	}
	return all
}

// Without removes a name from a list.
func Without(names []string, name string) []string {
	return slices.DeleteFunc(names, func(n string) bool { return n == name })
}

// IgnoreAbsence returns an error unless it has errcode.NotFound.
func IgnoreAbsence(err error) error {
	if errcode.CodeOf(err) == errcode.NotFound {
		return nil
	}
	return err
}

// IgnoreExisting returns an error unless its cause is document.ErrExists.
func IgnoreExisting(err error) error {
	if errors.Is(err, document.ErrExists) {
		return nil
	}
	return err
}

// orZero returns a value, or for nil an empty one.
func orZero[T any](v *T) *T { return cmp.Or(v, new(T)) }

// edit makes a change that cannot fail by itself to an entry of a table.
func edit[T any](ctx context.Context, in *document.Table[T], name string, change func(*T)) error {
	_, err := in.Update(ctx, name, func(v *T) error {
		change(v)
		return nil
	})
	return err
}
