package hub_test

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"sync"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The review after a change of the role does not see a subscription that is still on its way to the log.
func TestPlaceholderThatComesDuringASubscribeHoldsOnAllNodes(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		leader, home := f.nodes[0], f.nodes[1]
		f.lead(leader)
		allow := func(filter string) {
			role, err := object.New(object.KindRole, "/", "unit", object.RoleSpec{Users: []string{"device"}, Topics: []object.RoleRule{{Filter: filter, Subscribe: true}}})
			check(f.T, err)
			if r := leader.bench.apply(object.Change{Object: role}, false); r.Outcome == object.Refused {
				f.Error(r.Message)
			}
		}
		leader.bench.user("root", object.UserLimits{})
		leader.access = leader.login("root", "", "/")
		leader.want(object.KindUser, "", "device", object.UserSpec{Password: "device"})
		allow("t/#")
		access, err := home.hub.Authority().Authenticate(f.Context(), auth.Credentials{
			User: "device", Password: "device", VirtualHost: "/", ClientID: "c",
			Certificate: &x509.Certificate{Subject: pkix.Name{CommonName: "device", OrganizationalUnit: []string{"north"}}},
		})
		check(f.T, err)
		got := newSink()
		s, _, err := home.host.OpenSession(f.Context(), hub.SessionOptions{ClientID: "c", Expiry: 60, Access: access, Sink: got, Origin: home.hub.NewOrigin(), Limit: 10})
		check(f.T, err)
		s.Resume()
		home.subscribes(s, "t/north", 1)

		f.loseOf(replication.Requests, 100)
		var subscribing sync.WaitGroup
		subscribing.Go(func() { home.subscribes(s, "t/south", 1) })
		allow("t/{certificate.organizational-unit}")
		time.Sleep(100 * time.Millisecond)
		f.loseOf(replication.Requests, 0)
		subscribing.Wait()

		p := leader.publisher(message.MQTT)
		p.send("amq.topic", "t/south", durable("south"))
		p.send("amq.topic", "t/north", durable("north"))
		p.settle()
		if all := got.all(); len(all) != 1 || all[0] != "north" {
			f.Errorf("the device of the unit north got %q", all)
		}
	})
}
