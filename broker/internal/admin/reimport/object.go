package reimport

import (
	"encoding/json"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// EntriesOf returns the entries for objects. An object may occur several times, as in a directory of files.
func EntriesOf(objects []object.Object) map[object.Key]Entry {
	entries := make(map[object.Key]Entry, len(objects))
	for _, o := range objects {
		e := entries[o.Key]
		user, isUser := userOf(o)
		switch {
		case isUser:
			e.Settings = append(e.Settings, encode(withLogin(user, object.UserSpec{}))...)
			e.Hashes = append(e.Hashes, user.PasswordHash...)
			e.Secrets = append(e.Secrets, user.Password+user.PrimaryKey+user.SecondaryKey...)
		case o.Kind.HasSecrets():
			e.Secrets = append(e.Secrets, o.Spec...)
		default:
			e.Settings = append(e.Settings, o.Spec...)
		}
		entries[o.Key] = e
	}
	return entries
}

func userOf(o object.Object) (_ object.UserSpec, isUser bool) {
	if o.Kind != object.KindUser {
		return object.UserSpec{}, false
	}
	spec, err := object.Decode[object.UserSpec](o)
	return spec, err == nil
}

// withLogin returns a user with the password and the keys of another. Without any, the catalogue keeps the present ones.
func withLogin(u, login object.UserSpec) object.UserSpec {
	u.Password, u.PasswordHash, u.Scram, u.NoPassword = login.Password, login.PasswordHash, login.Scram, login.NoPassword
	u.PrimaryKey, u.SecondaryKey, u.SealedKeys, u.Previous = login.PrimaryKey, login.SecondaryKey, login.SealedKeys, nil
	return u
}

func encode(u object.UserSpec) []byte {
	text, _ := json.Marshal(u) // it is plain data
	return text
}

// A Selection chooses the objects of a file that must be applied.
type Selection struct {
	record  *Record
	created map[object.Key]bool // the chosen objects that do not exist
}

// Select begins a selection.
func (r *Record) Select() *Selection { return &Selection{r, make(map[object.Key]bool)} }

// Due reports whether an object must be applied, and returns it with what has changed in the file. The objects must come in the order in
// which they can be applied.
func (s *Selection) Due(o object.Object) (_ object.Object, isDue bool) {
	present, exists := s.record.hub.Catalog().Get(o.Key)
	was, known := s.record.stored[idOf(o.Key)]
	is := s.record.current[idOf(o.Key)]
	if !exists {
		isDue = s.record.Changed(o.Key) || s.returns(o)
		if o.Kind == object.KindUser && known { // it was deleted, and must not return with its former password
			isDue = is.Secret != was.Secret
		}
		s.created[o.Key] = isDue
		return o, isDue
	}
	if !s.record.Changed(o.Key) {
		return o, false
	}
	if user, isUser := userOf(o); isUser && known && !s.created[o.Key] {
		switch {
		case is.Secret == was.Secret:
			o.Spec = encode(withLogin(user, object.UserSpec{}))
		case is.Settings == was.Settings:
			o.Spec = encode(withLogin(catalog.Stored[object.UserSpec](&present), user))
		}
	}
	return o, true
}

// CreatesHost reports whether the selection has a virtual host that does not exist.
func (s *Selection) CreatesHost(name string) bool {
	return s.created[object.Key{Kind: object.KindVirtualHost, Name: name}]
}

// returns reports whether a missing object is created although its entry has not changed: it ends by itself, or it belongs to an
// object that the import creates.
func (s *Selection) returns(o object.Object) bool {
	isCreated := func(kind object.Kind, name string) bool {
		return s.created[object.Key{Kind: kind, VirtualHost: o.VirtualHost, Name: name}]
	}
	if s.CreatesHost(o.VirtualHost) {
		return true
	}
	switch o.Kind {
	case object.KindPermission:
		return s.created[object.Key{Kind: object.KindUser, Name: o.Name}]
	case object.KindQueue:
		q, err := object.Decode[object.QueueSpec](o)
		return err == nil && (!q.Durable || q.AutoDelete || q.Arguments["x-expires"] != nil)
	case object.KindExchange:
		x, err := object.Decode[object.ExchangeSpec](o)
		return err == nil && (!x.Durable || x.AutoDelete)
	case object.KindBinding:
		b, err := object.Decode[object.BindingSpec](o)
		destination := object.KindQueue
		if b.DestinationType == object.DestinationExchange {
			destination = object.KindExchange
		}
		return err == nil && (isCreated(object.KindExchange, b.Source) || isCreated(destination, b.Destination))
	}
	return false
}

// WasImported reports whether a version that kept no record has imported the entries, and objects may have changed since. The sign is a
// user or a permission of the file among the objects that the broker had before this start. A broker that has never changed or deleted
// an object has nothing that an import could undo.
func WasImported(entries map[object.Key]Entry, before []object.Object, revision uint64) bool {
	if written := slices.DeleteFunc(slices.Clone(before), func(o object.Object) bool { return o.Revision == 0 }); revision == uint64(len(written)) {
		return false
	}
	return slices.ContainsFunc(before, func(o object.Object) bool {
		_, inFile := entries[o.Key]
		return inFile && (o.Kind == object.KindUser || o.Kind == object.KindPermission)
	})
}
