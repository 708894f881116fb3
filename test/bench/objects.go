package main

// The steps that use the admin API.

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

const (
	theQueue     = "queue" // of rows with a single one
	deadLetters  = "dead-letters"
	topologyHost = "topology"
	maxChanges   = 20_000 // of one request
)

// A declaration is an object whose spec is not encoded yet.
type declaration struct {
	kind        object.Kind
	vhost, name string
	spec        any
}

// apply creates or updates objects, in requests of the largest size.
func (t *trial) apply(all ...declaration) error {
	for part := range slices.Chunk(all, maxChanges) {
		changes := make([]object.Change, len(part))
		for i, d := range part {
			var err error
			if changes[i].Object, err = object.New(d.kind, d.vhost, d.name, d.spec); err != nil {
				return err
			}
		}
		if err := t.change(changes...); err != nil {
			return err
		}
	}
	return nil
}

func (t *trial) change(changes ...object.Change) error {
	response, err := t.admin.Apply(t.ctx, client.ApplyRequest{Owner: "*", Changes: changes})
	for _, r := range response.Results {
		if !slices.Contains([]object.Outcome{object.Created, object.Updated, object.Deleted}, r.Outcome) {
			return fmt.Errorf("apply %v: %s %s", r.Key, r.Outcome, r.Message)
		}
	}
	return err
}

// applyEach returns a step that applies n objects of each maker.
func applyEach(makers ...func(i int) declaration) step {
	return func(t *trial) error {
		var all []declaration
		for _, newObject := range makers {
			for i := range t.n {
				all = append(all, newObject(i))
			}
		}
		return t.apply(all...)
	}
}

func deleteObject(kind object.Kind, vhost, name string) step {
	return func(t *trial) error {
		return t.change(object.Change{Object: object.Object{Key: object.Key{Kind: kind, VirtualHost: vhost, Name: name}}, Delete: object.DeleteAlways})
	}
}

// setUp creates the administrator, and the virtual host and queues of the bystander.
func setUp(t *trial) error {
	everything := object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"}
	all := []declaration{
		{object.KindVirtualHost, "", bystanderHost, object.VirtualHostSpec{}},
		{object.KindUser, "", t.user, object.UserSpec{PasswordHash: cheapHash(t.password), Tags: []string{"administrator"}}},
		{object.KindPermission, t.vhost, t.user, everything},
		{object.KindPermission, bystanderHost, t.user, everything},
	}
	for i := range bystanderQueues {
		queue, binding := newQueue(i), newFanoutBinding(i)
		queue.vhost, binding.vhost = bystanderHost, bystanderHost
		all = append(all, queue, binding)
	}
	return t.apply(all...)
}

// cheapHash returns a hash of RabbitMQ's kind. The memory that Argon2 leaves behind would hide the growth of a small work.
func cheapHash(password string) string {
	const salt = "salt"
	sum := sha256.Sum256([]byte(salt + password))
	return object.HashRabbitSHA256 + base64.StdEncoding.EncodeToString(append([]byte(salt), sum[:]...))
}

func userName(i int) string  { return fmt.Sprint("user-", i) }
func queueName(i int) string { return fmt.Sprintf("team-%d.queue-%d", i%1000, i) }

func newVirtualHost(i int) declaration {
	return declaration{object.KindVirtualHost, "", fmt.Sprint("host-", i), object.VirtualHostSpec{}}
}

func newUser(i int) declaration {
	return declaration{object.KindUser, "", userName(i), object.UserSpec{PasswordHash: cheapHash(userName(i))}}
}

func newPermission(i int) declaration {
	own := fmt.Sprintf("^team-%d[.]", i)
	return declaration{object.KindPermission, "/", userName(i), object.PermissionSpec{Configure: own, Write: own, Read: own}}
}

func newRole(i int) declaration {
	return declaration{object.KindRole, "/", fmt.Sprint("role-", i), object.RoleSpec{
		Users: []string{fmt.Sprintf("team-%d-*", i)}, Read: fmt.Sprintf("^team-%d[.]", i),
		Topics: []object.RoleRule{{Filter: fmt.Sprintf("team/%d/#", i), Publish: true, Subscribe: true}},
	}}
}

func newQueue(i int) declaration {
	return declaration{object.KindQueue, "/", queueName(i), object.QueueSpec{Durable: true}}
}

func newBinding(exchange, queue, key string, arguments object.Arguments) declaration {
	return declaration{object.KindBinding, "/", "", object.BindingSpec{
		Source: exchange, DestinationType: object.DestinationQueue, Destination: queue, RoutingKey: key, Arguments: arguments,
	}}
}

func newFanoutBinding(i int) declaration { return newBinding("amq.fanout", queueName(i), "", nil) }

func newHeaderBinding(i int) declaration { return newBinding("amq.headers", theQueue, "", header(i)) }

func header(i int) map[string]any { return map[string]any{"id": fmt.Sprint(i)} }

// newPolicy returns the maker of policies that each match a thousandth of the queues.
func newPolicy(kind object.Kind) func(int) declaration {
	return func(i int) declaration {
		return declaration{kind, "/", fmt.Sprint("policy-", i), object.PolicySpec{
			Pattern: fmt.Sprintf("^team-%d[.]", i), ApplyTo: object.ApplyToQueues, Definition: object.Arguments{"max-length": 1000},
		}}
	}
}

func newTopicPolicy(i int) declaration {
	return declaration{object.KindTopicPolicy, "/", fmt.Sprint("policy-", i), object.TopicPolicySpec{Filter: fmt.Sprintf("team/%d/#", i), MaxPayloadBytes: 1024}}
}

func addQueue(t *trial) error {
	return t.apply(declaration{object.KindQueue, "/", theQueue, object.QueueSpec{Durable: true}})
}

// addWorkQueue returns addQueue for a queue with an argument.
func addWorkQueue(argument string, value any) step {
	return func(t *trial) error {
		return t.apply(declaration{object.KindQueue, "/", theQueue, object.QueueSpec{Durable: true, Arguments: object.Arguments{argument: value}}})
	}
}

// overflow makes dead letters of all messages in theQueue, by a policy that limits its length.
func overflow(t *trial) error {
	limit := object.Arguments{"max-length": 0, "dead-letter-exchange": "amq.fanout"}
	return t.apply(declaration{object.KindPolicy, "/", "limit", object.PolicySpec{Pattern: "^" + theQueue + "$", Definition: limit}})
}

func addDeadLetterQueue(t *trial) error {
	return t.apply(declaration{object.KindQueue, "/", deadLetters, object.QueueSpec{Durable: true}}, newBinding("amq.fanout", deadLetters, "", nil))
}

func purgeQueue(t *trial) error {
	removed, err := t.admin.Purge(t.ctx, t.vhost, theQueue)
	return expect("purged messages", removed.Messages, t.n, err)
}

// expect returns err, or else an error unless a count is the wanted one.
func expect(what string, got, want int, err error) error {
	if err == nil && got != want {
		return fmt.Errorf("%d %s; want %d", got, what, want)
	}
	return err
}

// await waits until a count is the wanted one. It asks only while the broker is idle, because the cost of asking often
// could grow faster than the cost of the work.
func (t *trial) await(what string, want int, count func() (int, error)) error {
	for {
		if err := t.settle(); err != nil {
			return fmt.Errorf("wait for %d %s: %w", want, what, err)
		}
		if got, err := count(); err != nil || got == want {
			return err
		}
	}
}

// count returns the length of a list of the admin API.
func (t *trial) count(list string, q client.Query) (n int, err error) {
	err = client.Each(t.ctx, t.admin, list, q, func(struct{}) error { n++; return nil })
	return n, err
}

// awaitNone returns a step that waits until a list has nothing in the trial's virtual host.
func awaitNone(list string) step {
	return func(t *trial) error {
		return t.await(list, 0, func() (int, error) { return t.count(list, client.Query{VirtualHost: t.vhost}) })
	}
}

func expectNoBindings(t *trial) error {
	n, err := t.count("bindings", client.Query{VirtualHost: t.vhost, Source: "amq.headers"})
	return expect("bindings", n, 0, err)
}

// awaitMessages returns a step that waits until a queue has n messages that are ready.
func awaitMessages(queue string) step {
	return func(t *trial) error {
		return t.await("messages in "+queue, t.n, func() (int, error) {
			details, err := t.admin.Queue(t.ctx, t.vhost, queue)
			return details.Queue.Ready, err
		})
	}
}

// topology returns n objects: a third are queues, and each queue has two bindings.
func topology(n int) (all []declaration) {
	for i := range n {
		d := newQueue(i / 3)
		if i%3 > 0 {
			d = newBinding("amq.topic", d.name, fmt.Sprint("key.", i), nil)
		}
		d.vhost = topologyHost
		all = append(all, d)
	}
	return all
}

func addTopologyHost(t *trial) error {
	return t.apply(declaration{object.KindVirtualHost, "", topologyHost, object.VirtualHostSpec{}})
}

func applyTopology(t *trial) error {
	if err := addTopologyHost(t); err != nil {
		return err
	}
	return t.apply(topology(t.n)...)
}

// A definitionsFile has the parts of RabbitMQ's definitions that a topology needs.
type definitionsFile struct {
	Queues   []map[string]any `json:"queues"`
	Bindings []map[string]any `json:"bindings"`
}

func writeDefinitions(t *trial) (err error) {
	var file definitionsFile
	for _, d := range topology(t.n) {
		if b, ok := d.spec.(object.BindingSpec); ok {
			file.Bindings = append(file.Bindings, map[string]any{
				"source": b.Source, "destination": b.Destination, "destination_type": b.DestinationType, "routing_key": b.RoutingKey,
			})
		} else {
			file.Queues = append(file.Queues, map[string]any{"name": d.name, "durable": true})
		}
	}
	if t.definitions, err = json.Marshal(file); err != nil {
		return err
	}
	return addTopologyHost(t)
}

func importDefinitions(t *trial) error {
	report, err := t.admin.Import(t.ctx, t.definitions, topologyHost, false)
	return expect("imported objects", report.Created, t.n, err)
}

func exportDefinitions(t *trial) error {
	text, err := t.admin.Export(t.ctx, topologyHost)
	if err != nil {
		return err
	}
	var file struct{ Queues, Bindings []struct{} }
	err = json.Unmarshal(text, &file)
	return expect("exported objects", len(file.Queues)+len(file.Bindings), t.n, err)
}

// listTopology reads the lists of the web page, and the objects as the operator does.
func listTopology(t *trial) error {
	queues, err := t.count("queues", client.Query{VirtualHost: topologyHost, Sort: "ready"})
	if err != nil {
		return err
	}
	bindings, err := t.count("bindings", client.Query{VirtualHost: topologyHost, Source: "amq.topic"})
	if err == nil {
		_, err = t.admin.Objects(t.ctx, "", "")
	}
	return expect("listed objects", queues+bindings, t.n, err)
}

func scrape(t *trial) error {
	_, err := t.admin.Metrics(t.ctx, true)
	return err
}
