package catalog

import (
	"reflect"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
)

// applyFor plans one object for a client, or for none, and applies it.
func applyFor(t *testing.T, s *State, c *Client, kind object.Kind, vhost, name string, spec any) (object.Result, []Change) {
	t.Helper()
	o := objecttest.New(t, kind, vhost, name, spec)
	d := s.Draft(Passwords{})
	d.For(c)
	results, err := d.Plan(Anyone, []object.Change{{Object: o}})
	if err != nil {
		t.Fatal(err)
	}
	command, err := d.Command()
	if err != nil || command == nil {
		return results[0], nil
	}
	changes, err := s.Apply(command)
	if err != nil {
		t.Fatal(err)
	}
	return results[0], changes
}

func TestLifetimes(t *testing.T) {
	s := New()
	applyFor(t, s, nil, object.KindVirtualHost, "", "/", object.VirtualHostSpec{})
	client := &Client{Running: []uint64{1, 2}}
	shared := &Lifetime{Processes: client.Running}
	to := func(queue string) object.BindingSpec {
		return object.BindingSpec{Source: "amq.direct", DestinationType: object.DestinationQueue, Destination: queue}
	}
	for i, c := range []struct {
		client *Client
		kind   object.Kind
		name   string
		spec   any
		want   *Lifetime
	}{
		{client, object.KindQueue, "durable", object.QueueSpec{Durable: true}, nil},
		{client, object.KindQueue, "transient", object.QueueSpec{}, shared},
		{nil, object.KindQueue, "applied", object.QueueSpec{}, nil},
		{client, object.KindExchange, "x", object.ExchangeSpec{Type: object.ExchangeFanout}, shared},
		{client, object.KindBinding, "", to("durable"), nil},
		{client, object.KindBinding, "", to("transient"), &Lifetime{}},
		{client, object.KindBinding, "", to("applied"), shared},
		{nil, object.KindBinding, "", to("applied"), nil},
	} {
		r, changes := applyFor(t, s, c.client, c.kind, "/", c.name, c.spec)
		if r.Outcome != object.Created || !reflect.DeepEqual(changes[0].Lifetime, c.want) {
			t.Fatalf("object %d: %+v, %+v", i, r, changes)
		}
		if _, found := s.Get(r.Key); found != (c.want == nil) {
			t.Errorf("object %d is found: %t", i, found)
		}
	}
	if r, _ := applyFor(t, s, client, object.KindQueue, "/", "amq.rabbitmq.reply-to.b", object.QueueSpec{}); r.Reason != object.ReasonProtected {
		t.Errorf("a reply queue: %+v", r)
	}

	restored := New()
	if err := restored.Restore(s.Snapshot()); err != nil || !reflect.DeepEqual(restored.View("").All(), s.View("").All()) {
		t.Errorf("a snapshot has other objects: %v", err)
	}
	transient := 0
	for _, c := range New().ChangesTo(s) {
		if c.Lifetime != nil {
			transient++
		}
	}
	if ended := s.Ended(func(*Lifetime) bool { return true }); len(ended) != 3 || transient != 3 {
		t.Errorf("%d objects can end, and the difference has %d transient ones; want 3", len(ended), transient)
	}
}
