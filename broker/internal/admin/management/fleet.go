package management

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Fleet is the devices, documents and jobs of a virtual host, for one request of a caller who may read them.
type Fleet struct {
	fleet   *fleet.Fleet
	caller  *Caller
	service *Service
}

// A FleetEditor changes a fleet, for one request of a caller who may do so.
type FleetEditor struct{ *Fleet }

// Fleet returns the fleet of a virtual host, if the caller may read it.
func (s *Service) Fleet(c *Caller, vhost string) (*Fleet, error) {
	const changes = false
	return s.openFleet(c, vhost, changes)
}

// Fleets counts the devices of each configured fleet whose virtual host exists. It reads the key of every device.
func (s *Service) Fleets(ctx context.Context) (client.FleetPage[client.FleetSummary], error) {
	page := client.FleetPage[client.FleetSummary]{Items: []client.FleetSummary{}}
	for _, f := range s.hub.Configuration().AllFleets() {
		v, err := s.hub.VirtualHost(f.VirtualHost)
		if err != nil || s.options.Fleets == nil {
			continue
		}
		devices := &s.options.Fleets.Of(v).Registry.Devices
		summary := client.FleetSummary{VirtualHost: f.VirtualHost}
		for _, err := range devices.Store.Keys(ctx, devices.Collection, "") {
			if err != nil {
				return page, err
			}
			summary.Devices++
		}
		page.Items = append(page.Items, summary)
	}
	return page, nil
}

// EditFleet returns the fleet of a virtual host, if the caller may change it.
func (s *Service) EditFleet(c *Caller, vhost string) (FleetEditor, error) {
	const changes = true
	f, err := s.openFleet(c, vhost, changes)
	return FleetEditor{f}, err
}

func (s *Service) openFleet(c *Caller, vhost string, changes bool) (*Fleet, error) {
	v, err := s.visibleHost(c, vhost)
	if err != nil {
		return nil, err
	}
	if !c.Has(Administrator) { // an administrator can declare any device, so a permission would protect nothing
		access, err := c.in(v.Name())
		if err != nil {
			return nil, err
		}
		if err := fleet.MayManage(access, changes); err != nil {
			return nil, err
		}
	}
	if s.options.Fleets == nil {
		return nil, errcode.Errorf(errcode.NotFound, "this broker has no fleets")
	}
	return &Fleet{fleet: s.options.Fleets.Of(v), caller: c, service: s}, nil
}

// undeclare deletes an object of the catalogue for an administrator, and reports whether it has tried to. Its owner sees that as drift.
func (e FleetEditor) undeclare(ctx context.Context, kind object.Kind, name string, how object.Deletion) (isDeclared bool, _ error) {
	k := object.Key{Kind: kind, VirtualHost: e.fleet.Host.Name(), Name: name}
	if _, exists := e.service.hub.Catalog().Get(k); !exists || !e.caller.Has(Administrator) {
		return false, nil
	}
	results, err := e.service.Apply(ctx, e.caller, AnyOwner, []object.Change{{Object: object.Object{Key: k}, Delete: how}}, hub.ApplyOptions{})
	if err != nil {
		return true, err
	}
	if results[0].Reason == object.ReasonInUse {
		return true, errcode.Errorf(errcode.Precondition, "%s", results[0].Message)
	}
	return true, RefusalIn(results)
}

// record writes a change to the audit log. The details must have no secret, and no body of a document.
func (e FleetEditor) record(event, name string, details ...any) {
	by := e.caller.actor
	by.Ordinary = false // a policymaker's change grants rights, so it is not among the records that any client can cause
	by.Change(event, append([]any{"vhost", e.fleet.Host.Name(), "name", name}, details...)...)
}

// recordUnless records a change unless it has failed, and returns its error.
func (e FleetEditor) recordUnless(err error, event, name string, details ...any) error {
	if err == nil {
		e.record(event, name, details...)
	}
	return err
}

const (
	defaultPageItems = 100
	maxPageItems     = 500
	// maxPageBytes is the JSON from which on a page takes no more items.
	maxPageBytes = 128 << 10
	// copiesOfJSON is how often a value is in memory: decoded, in the encoder, and in the response.
	copiesOfJSON = 3
)

// count reserves the memory of a value until the request ends, and returns the size of its JSON.
func (f *Fleet) count(v any) (bytes int, _ error) {
	text, err := json.Marshal(v)
	if err != nil {
		return 0, fmt.Errorf("encode response: %w", err)
	}
	return len(text), f.caller.Reserve(copiesOfJSON*int64(len(text)), "a response")
}

// counted returns a value whose memory it has reserved.
func counted[T any](f *Fleet, v T) (T, error) {
	_, err := f.count(v)
	return v, err
}

// readPage reads one page, and one value more to learn whether another page follows. From yields the values behind a name, in the order
// of their names, and describe returns the name and the item of a value.
func readPage[V, T any](f *Fleet, q client.FleetQuery, from func(after string) iter.Seq2[V, error], describe func(V) (string, T)) (client.FleetPage[T], error) {
	page := client.FleetPage[T]{Items: []T{}}
	if q.Prefix != "" && !registry.IsName(q.Prefix) {
		return page, nil
	}
	limit, bytes, last := min(cmp.Or(q.Count, defaultPageItems), maxPageItems), 0, ""
	for v, err := range from(max(q.After, justBefore(q.Prefix))) {
		if err != nil {
			return page, err
		}
		name, item := describe(v)
		if !strings.HasPrefix(name, q.Prefix) {
			break
		}
		if len(page.Items) == limit || bytes >= maxPageBytes {
			page.Next = last
			break
		}
		n, err := f.count(item)
		if err != nil {
			return page, err
		}
		page.Items, bytes, last = append(page.Items, item), bytes+n, name
	}
	return page, nil
}

// readTable is readPage for all values of a table.
func readTable[V, T any](ctx context.Context, f *Fleet, q client.FleetQuery, t *document.Table[V], describe func(*V) (string, T)) (client.FleetPage[T], error) {
	return readPage(f, q, func(after string) iter.Seq2[*V, error] { return t.All(ctx, after) }, describe)
}

// justBefore returns a text that is below a prefix, and above all names that are below it. Names are printable ASCII.
func justBefore(prefix string) string {
	if prefix == "" {
		return ""
	}
	last := len(prefix) - 1
	return prefix[:last] + string([]byte{prefix[last] - 1, 0x7f})
}

// peekEach yields the values of some names, and omits those that are gone.
func peekEach[V any](names iter.Seq2[string, error], peek func(name string) (*V, error)) iter.Seq2[*V, error] {
	return func(yield func(*V, error) bool) {
		for name, err := range names {
			var v *V
			if err == nil {
				v, err = peek(name)
			}
			if (v != nil || err != nil) && !yield(v, err) {
				return
			}
		}
	}
}

// put has a function change the value of a name, or else fill in a new value.
func put[V any](ctx context.Context, t *document.Table[V], name string, change func(*V)) (_ *V, created bool, err error) {
	if err := registry.CheckName(t.Collection, name); err != nil {
		return nil, false, err
	}
	v := new(V)
	change(v)
	if v, err = t.Create(ctx, name, *v); !errors.Is(err, document.ErrExists) {
		return v, true, err
	}
	v, err = t.Update(ctx, name, func(v *V) error {
		change(v)
		return nil
	})
	return v, false, err
}

// recordPut records the result of put, and returns the response.
func (e FleetEditor) recordPut(noun, name string, created bool, details ...any) client.Declared {
	if created {
		e.record(noun+" created", name, details...)
	} else {
		e.record(noun+" updated", name, details...)
	}
	return client.Declared{Created: created}
}

// editNames returns a list without some names, and with others.
func editNames(names, add, remove []string) []string {
	return append(slices.DeleteFunc(names, func(name string) bool { return slices.Contains(remove, name) }), add...)
}

// editPairs returns attributes without some keys, and with other pairs.
func editPairs(pairs, set map[string]string, remove []string) map[string]string {
	out := make(map[string]string)
	maps.Copy(out, pairs)
	for _, key := range remove {
		delete(out, key)
	}
	maps.Copy(out, set)
	return out
}
