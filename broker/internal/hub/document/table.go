package document

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A Table is a collection with one value in JSON for each owner. It is safe for concurrent use.
type Table[T any] struct {
	Store      *Store
	Collection string // also the noun in errors

	// OwnerOf returns the owner for a name. Without it the name is the owner.
	OwnerOf func(name string) string
	// Is reports whether a value has a name. It is needed if names can have the same owner.
	Is func(v *T, name string) bool
	// Indexes returns the collections in which the owner of a value is listed. It may be nil.
	Indexes func(v *T) []string
	// Until returns when a value without indexes disappears; zero for never. It may be nil.
	Until func(v *T) time.Time
	// Prepare completes a value that is about to be stored, or refuses it. Before is nil for a new value, and after for a deletion. It
	// may be nil.
	Prepare func(ctx context.Context, tx *Tx, before, after *T) error
}

// ErrExists is the cause of the error for a name that is taken.
var ErrExists = errors.New("the name is taken")

func (t *Table[T]) ownerOf(name string) string {
	if t.OwnerOf == nil {
		return name
	}
	return t.OwnerOf(name)
}

// Key returns the key of a name.
func (t *Table[T]) Key(name string) Key { return Key{Collection: t.Collection, Owner: t.ownerOf(name)} }

// ErrNotFound returns the error for a name without a value.
func (t *Table[T]) ErrNotFound(name string) error {
	return errcode.Errorf(errcode.NotFound, "there is no %s %q", t.Collection, name)
}

func (t *Table[T]) load(tx *Tx, name string) (*T, error) {
	if v := new(T); tx.Load(t.Collection, "", v) && (t.Is == nil || t.Is(v, name)) {
		return v, nil
	}
	return nil, t.ErrNotFound(name)
}

// Get returns the current value of a name.
func (t *Table[T]) Get(ctx context.Context, name string) (v *T, err error) {
	err = t.Store.View(ctx, t.ownerOf(name), func(tx *Tx) (err error) {
		v, err = t.load(tx, name)
		return err
	})
	return v, err
}

// Peek returns the value of a name as this node's replica has it; nil if there is none.
func (t *Table[T]) Peek(name string) (*T, error) {
	v, err := t.peekOwner(t.ownerOf(name))
	if v != nil && t.Is != nil && !t.Is(v, name) {
		return nil, nil
	}
	return v, err
}

func (t *Table[T]) peekOwner(owner string) (*T, error) {
	d, found, err := t.Store.Peek(Key{Collection: t.Collection, Owner: owner})
	if !found {
		return nil, err
	}
	v := new(T)
	if err := d.Decode(v); err != nil {
		return nil, err
	}
	return v, nil
}

// All yields the values behind a name, which may be empty, in the order of their owners. An error ends it.
func (t *Table[T]) All(ctx context.Context, after string) iter.Seq2[*T, error] {
	return t.In(ctx, t.Collection, after)
}

// In is All for the values that are listed in an index.
func (t *Table[T]) In(ctx context.Context, index, after string) iter.Seq2[*T, error] {
	return func(yield func(*T, error) bool) {
		for owner, err := range t.Store.Owners(ctx, index, t.ownerOf(after)) {
			var v *T
			if err == nil {
				v, err = t.peekOwner(owner)
			}
			if (v != nil || err != nil) && !yield(v, err) || err != nil {
				return
			}
		}
	}
}

// Create stores the first value of a name, and returns it as it was stored.
func (t *Table[T]) Create(ctx context.Context, name string, v T) (created *T, err error) {
	err = t.Store.Update(ctx, t.ownerOf(name), func(tx *Tx) error {
		if _, exists := tx.Get(t.Collection, ""); exists {
			return errcode.Wrapf(errcode.Precondition, ErrExists, "%s %q exists already", t.Collection, name)
		}
		created = new(v)
		return t.store(ctx, tx, nil, created)
	})
	return created, err
}

// Update has a function change the value of a name, as in Store.Update, and returns the result.
func (t *Table[T]) Update(ctx context.Context, name string, change func(v *T) error) (after *T, err error) {
	if err := t.CheckUndeclared(name); err != nil {
		return nil, err
	}
	err = t.Store.Update(ctx, t.ownerOf(name), func(tx *Tx) error {
		before, err := t.load(tx, name)
		if err != nil {
			return err
		}
		if after, err = t.load(tx, name); err != nil { // a copy that shares nothing
			return err
		}
		if err := change(after); err != nil {
			return err
		}
		return t.store(ctx, tx, before, after)
	})
	return after, err
}

// Delete removes the value of a name, unless a function, which may be nil, refuses that.
func (t *Table[T]) Delete(ctx context.Context, name string, check func(v *T) error) error {
	if err := t.CheckUndeclared(name); err != nil {
		return err
	}
	return t.Store.Update(ctx, t.ownerOf(name), func(tx *Tx) error {
		before, err := t.load(tx, name)
		if err == nil && check != nil {
			err = check(before)
		}
		if err != nil {
			return err
		}
		tx.SetEssential()
		return t.store(ctx, tx, before, nil)
	})
}

// CheckUndeclared is Store.CheckUndeclared for a name.
func (t *Table[T]) CheckUndeclared(name string) error { return t.Store.CheckUndeclared(t.Key(name)) }

// Documents returns the documents that a value would have, for Translator.Translate.
func (t *Table[T]) Documents(name string, v *T) []Document {
	body, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("%s %q is not plain data: %v", t.Collection, name, err))
	}
	all := []Document{{Key: t.Key(name), Body: body}}
	for _, index := range t.indexesOf(v) {
		all = append(all, Document{Key: Key{Collection: index, Owner: t.ownerOf(name)}})
	}
	return all
}

// Uncover stores a value, or for nil nothing, as what a name has when no object covers it any more. Stored is the result of Store.Stored.
func (t *Table[T]) Uncover(ctx context.Context, stored *Store, name string, v *T) error {
	below := *t
	below.Store, below.Prepare = stored, nil
	if has, err := stored.Has(t.Key(name)); err != nil || !has && v == nil {
		return err
	}
	return stored.Update(ctx, t.ownerOf(name), func(tx *Tx) error {
		before, _ := below.load(tx, name) // nil for none
		tx.SetEssential()
		return below.store(ctx, tx, before, v)
	})
}

func (t *Table[T]) store(ctx context.Context, tx *Tx, before, after *T) error {
	if t.Prepare != nil {
		if err := t.Prepare(ctx, tx, before, after); err != nil {
			return err
		}
	}
	was, is := t.indexesOf(before), t.indexesOf(after)
	for _, index := range slices.Concat(was, is) {
		if listed := slices.Contains(is, index); listed != slices.Contains(was, index) {
			tx.Mark(index, "", listed)
		}
	}
	switch {
	case after == nil:
		tx.Remove(t.Collection, "")
	case t.Until != nil:
		tx.SaveUntil(t.Collection, "", after, t.Until(after))
	default:
		tx.Save(t.Collection, "", after)
	}
	return nil
}

func (t *Table[T]) indexesOf(v *T) []string {
	if v == nil || t.Indexes == nil {
		return nil
	}
	return t.Indexes(v)
}
