package management

import (
	"strconv"
	"strings"
	"sync"
	"testing"

	rabbithole "github.com/michaelklishin/rabbit-hole/v3"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

func TestOddNamesPassUnchanged(t *testing.T) {
	t.Parallel()
	b := start(t)
	c := b.client()
	for _, name := range []string{"a/b/", "100%", "%2F", "<script>alert(1)</script>", `"it's"`, "\u202eשלום", "a\x01\t\nb", "a b+c~d:e?#", ".."} {
		b.status(201)(c.PutVhost(name, rabbithole.VhostSettings{}))
		b.status(201)(c.PutUser(name, rabbithole.UserSettings{PasswordHash: hashOfPassword()}))
		b.status(201)(c.UpdatePermissionsIn(name, name, rabbithole.Permissions{}))
		b.status(201)(c.DeclareExchange(name, name, rabbithole.ExchangeSettings{Type: "direct", Durable: true}))
		b.status(201)(c.DeclareQueue(name, name, rabbithole.QueueSettings{Durable: true}))
		b.status(201)(c.PutPolicy(name, name, rabbithole.Policy{Pattern: ".", Definition: rabbithole.PolicyDefinition{"max-length": 9}}))
		b.status(201)(c.DeclareBinding(name, rabbithole.BindingInfo{Source: name, Destination: name, DestinationType: "queue", RoutingKey: name}))
		equal(t, "routed", process.Must(c.PublishToExchange(name, name, rabbithole.PublishOptions{RoutingKey: name, Payload: name})).Routed, true)

		q := process.Must(c.ListQueuesIn(name))[0]
		equal(t, "queue, vhost and policy", [3]string{q.Name, q.Vhost, q.Policy}, [3]string{name, name, name})
		equal(t, "user", process.Must(c.GetPermissionsIn(name, name)).User, name)
		binding := process.Must(c.ListExchangeBindingsWithSource(name, name))[0]
		equal(t, "routing key", binding.RoutingKey, name)
		b.status(204)(c.DeleteBinding(name, binding))
		b.status(204)(c.DeleteQueue(name, name))
		b.status(204)(c.DeleteVhost(name))
	}
}

func TestPageOfAnotherOriginCannotWrite(t *testing.T) {
	t.Parallel()
	b := start(t)
	for _, header := range [][]string{{"Origin", "http://elsewhere.example"}, {"Sec-Fetch-Site", "cross-site"}} {
		equal(t, "status of a PUT", b.call("admin", "PUT", "queues/%2F/q", "{}", header...).status, 401)
		equal(t, "status of a POST", b.call("admin", "POST", "users/bulk-delete", `{"users":[]}`, header...).status, 401)
	}
	b.expect(404, "GET", "queues/%2F/q", "")
}

func TestBodiesAreBounded(t *testing.T) {
	t.Parallel()
	b := start(t)
	long := strings.Repeat("x", 1<<20)
	b.expect(413, "PUT", "vhosts/v", `{"description":"`+long+`"}`)
	b.expect(200, "POST", "exchanges/%2F/amq.topic/publish", `{"routing_key":"k","payload":"`+long+`"}`)
}

// Terraform writes the parts of one object at the same time.
func TestConcurrentChangesOfOnePermission(t *testing.T) {
	t.Parallel()
	b := start(t)
	c := b.client()
	const exchanges = 10
	b.status(201)(c.UpdateTopicPermissionsIn("/", "admin", rabbithole.TopicPermissions{Exchange: "0"}))
	var writers sync.WaitGroup
	for i := range exchanges {
		writers.Go(func() {
			b.status(204)(c.UpdateTopicPermissionsIn("/", "admin", rabbithole.TopicPermissions{Exchange: strconv.Itoa(i), Write: "a", Read: "b"}))
		})
	}
	writers.Wait()
	b.status(204)(c.UpdatePermissionsIn("/", "admin", rabbithole.Permissions{Read: ".*"}))
	equal(t, "topic permissions", len(process.Must(c.GetTopicPermissionsIn("/", "admin"))), exchanges)
}
