package document

import (
	"slices"
	"strings"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/ordered"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// An object of the catalogue can appear as documents. Those are in no shard: every node derives them when it installs the object. So the
// catalogue is their only source, and they change, fail over and return from a backup with it. They cover stored documents with their keys,
// and the entries of those in indexes. No transaction can change a covered key.
//
// The alternative, to copy each object into the shards, would need a repair after every crash between the two logs.

// A Translator knows the documents of objects. Its methods must not wait, or call the store.
type Translator interface {
	// Translate returns the documents of an object, with their entries in indexes.
	Translate(o *object.Object) []Document
	// TableOf returns the collection whose documents an index lists; empty if the collection is no index.
	TableOf(collection string) string
	// Changed follows the change of a document.
	Changed(k Key)
}

// declarations has the objects of a virtual host that appear as documents.
type declarations struct {
	mu         sync.RWMutex
	translator Translator                    // guarded by mu; nil until SetTranslator
	objects    map[object.Key]*object.Object // guarded by mu
	// byKey is guarded by mu. Two requests at one moment can declare the same key, and then the first in the order of objects counts.
	byKey ordered.Map[string, []declared]
}

// A declared is the body of a document with its object.
type declared struct {
	by   *object.Object
	body []byte
}

// SetTranslator is called once, before the first document of an object is read.
func (s *Store) SetTranslator(t Translator) {
	ds := &s.declared
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.translator = t
	for _, o := range ds.objects {
		ds.addLocked(o)
	}
}

// Declare follows the change of an object, which is nil after its deletion.
func (s *Store) Declare(k object.Key, o *object.Object) {
	ds := &s.declared
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if before := ds.objects[k]; before != nil {
		ds.removeLocked(before)
		delete(ds.objects, k)
	}
	if o == nil {
		return
	}
	if ds.objects == nil {
		ds.objects = make(map[object.Key]*object.Object)
	}
	ds.objects[k] = o
	ds.addLocked(o)
}

func (ds *declarations) addLocked(o *object.Object) {
	if ds.translator == nil {
		return
	}
	for _, d := range ds.translator.Translate(o) {
		all, _ := ds.byKey.Get(d.String())
		all = append(all, declared{o, d.Body})
		slices.SortFunc(all, func(a, b declared) int { return a.by.Compare(b.by.Key) })
		ds.byKey.Set(d.String(), all)
		ds.translator.Changed(d.Key)
	}
}

func (ds *declarations) removeLocked(o *object.Object) {
	if ds.translator == nil {
		return
	}
	for _, d := range ds.translator.Translate(o) {
		all, _ := ds.byKey.Get(d.String())
		all = slices.DeleteFunc(all, func(other declared) bool { return other.by == o })
		if len(all) == 0 {
			ds.byKey.Delete(d.String())
		} else {
			ds.byKey.Set(d.String(), all)
		}
		ds.translator.Changed(d.Key)
	}
}

// cover returns the object that covers a key, or nil, and whether that object has a document with the key.
func (ds *declarations) cover(k Key) (_ declared, found bool) {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	if ds.byKey.Len() == 0 {
		return declared{}, false
	}
	if all, ok := ds.byKey.Get(k.String()); ok {
		return all[0], true
	}
	if table := ds.translator.TableOf(k.Collection); table != "" {
		if all, ok := ds.byKey.Get(Key{Collection: table, Owner: k.Owner}.String()); ok {
			return declared{by: all[0].by}, false
		}
	}
	return declared{}, false
}

// keys is client.Documents.Keys.
func (ds *declarations) keys(prefix, from string, limit int) (keys []string) {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	ds.byKey.Ascend(max(prefix, from), func(key string, _ []declared) bool {
		if !strings.HasPrefix(key, prefix) {
			return false
		}
		keys = append(keys, key)
		return len(keys) < limit
	})
	return keys
}

// Declarer returns the object that covers a key; nil for none. The caller must not change it.
func (s *Store) Declarer(k Key) *object.Object {
	d, _ := s.declared.cover(k)
	return d.by
}

// CheckUndeclared returns an error with errcode.Precondition if an object covers a key.
func (s *Store) CheckUndeclared(k Key) error {
	switch o := s.Declarer(k); {
	case o == nil:
		return nil
	case o.Owner != "":
		return errcode.Errorf(errcode.Precondition, "%s is declared by %q (%s): change it there", o.Key, o.Owner, o.Ref)
	default:
		return errcode.Errorf(errcode.Precondition, "%s is a declared object: change it with POST /v1/apply, or import its definition", o.Key)
	}
}

// Stored returns another store of the virtual host, in which no object covers a key.
func (s *Store) Stored() *Store { return NewStore(s.host, s.totals) }
