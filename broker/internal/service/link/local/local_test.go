package local

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestBufferTakesTheDefaultTypeOfQueues(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	h := hubtest.Open(t, hub.Options{Config: config.Default()})
	hubtest.Put(t, h, object.KindVirtualHost, "", "jobs", object.VirtualHostSpec{DefaultQueueType: object.QueueQuorum})
	hubtest.Put(t, h, object.KindUser, "", "ann", object.UserSpec{Password: "secret"})
	hubtest.Put(t, h, object.KindPermission, "jobs", "ann", object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
	access, err := h.Authority().Authenticate(t.Context(), auth.Credentials{User: "ann", Password: "secret", VirtualHost: "jobs"})
	check(err)
	source := end.Options{Link: object.Key{Kind: object.KindLink, VirtualHost: "jobs", Name: "copy"}, End: &object.LinkEnd{Exchange: "amq.fanout"}}
	buffer := New(Options{Options: source, Hub: h, Access: access, Buffer: "link:copy"})
	for range 2 { // the second declaration finds the queue
		check(buffer.Declare(t.Context()))
	}

	t.Run("and gets a lost binding back", func(t *testing.T) {
		v, err := h.VirtualHost("jobs")
		check(err)
		check(v.Exchanges.Unbind(t.Context(), access, v.Exchanges.BindingsOf("link:copy")[0]))
		check(buffer.Rebind(t.Context()))
		if got := v.Exchanges.BindingsOf("link:copy"); len(got) != 1 || got[0].Source != "amq.fanout" {
			t.Errorf("the bindings are %v", got)
		}
	})
}
