package definitions

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
)

// TestKeep: a setting that only this broker has stays when a file of RabbitMQ comes, and goes when one of this broker comes that does not have it.
func TestKeep(t *testing.T) {
	own := func(t *testing.T) *catalog.State {
		state := catalog.New()
		for _, o := range []struct {
			kind        object.Kind
			vhost, name string
			spec        any
		}{
			{object.KindVirtualHost, "", "/", object.VirtualHostSpec{}},
			{object.KindVirtualHost, "", "old", object.VirtualHostSpec{Events: []object.EventKind{object.EventConnected}}},
			{object.KindUser, "", "u", object.UserSpec{ClientIDs: []string{"a*"}, Limits: object.UserLimits{OnExcess: object.Drop, Client: object.Rate{MessagesPerSecond: 1}}}},
			{object.KindPermission, "/", "u", object.PermissionSpec{Topics: []object.TopicRule{{Filter: "a", Publish: true}}}},
		} {
			made := objecttest.New(t, o.kind, o.vhost, o.name, o.spec)
			if r, _ := apply(t, state)([]object.Change{{Object: made}}); r[0].Outcome != object.Created {
				t.Fatalf("%+v", r)
			}
		}
		return state
	}
	const sections = `"vhosts":[{"name":"/"},{"name":"old"},{"name":"new"}],"users":[{"name":"u","tags":""}],"permissions":[{"user":"u","vhost":"/","configure":"","write":".*","read":""}]}`
	for _, test := range []struct {
		name, file string
		unused     bool
		want       map[string]string
	}{
		{"of RabbitMQ", `{"rabbit_version":"3.13.7",` + sections, true, map[string]string{
			`VirtualHost "/"`: `{"topicMapping":"rabbitmq"}`, `VirtualHost "old"`: `{"events":["connected"]}`, `VirtualHost "new"`: `{"topicMapping":"rabbitmq"}`,
			`User "u"`:                    `{"limits":{"client":{"messagesPerSecond":1},"onExcess":"drop"},"clientIds":["a*"]}`,
			`Permission "u" in vhost "/"`: `{"configure":"","write":".*","read":"","topics":[{"filter":"a","publish":true}]}`,
		}},
		{"into a broker in use", `{"rabbit_version":"3.13.7",` + sections, false, map[string]string{`VirtualHost "/"`: `{}`, `VirtualHost "new"`: `{"topicMapping":"rabbitmq"}`}},
		{"of this broker", `{"product_name":"Turnstone",` + sections, true, map[string]string{
			`VirtualHost "/"`: `{}`, `VirtualHost "old"`: `{}`, `VirtualHost "new"`: `{}`, `User "u"`: `{}`, `Permission "u" in vhost "/"`: `{"configure":"","write":".*","read":""}`,
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			state := own(t)
			i := mustImport(t, []byte(test.file), "")
			i.Keep(state.List("", ""), func(string) bool { return test.unused })
			if report, err := Apply(i, false, apply(t, state)); err != nil || len(report.Skipped) > 0 {
				t.Fatalf("%+v, %v", report, err)
			}
			got := make(map[string]string)
			for _, o := range state.List("", "") {
				got[o.Key.String()] = string(o.Spec)
			}
			for key, want := range test.want {
				if got[key] != want {
					t.Errorf("%s is %s, not %s", key, got[key], want)
				}
			}
		})
	}
}

// TestHostOfDefinitions: the virtual host into which definitions go is made as the file describes it, and stays as it is if it is there.
func TestHostOfDefinitions(t *testing.T) {
	const file = `{"rabbitmq_definition_format":"single_virtual_host","original_vhost_name":"shop","limits":{"max-connections":10},
		"metadata":{"description":"Shop","default_queue_type":"quorum","tags":[]},"queues":[{"name":"q","arguments":{}}]}`
	state := catalog.New()
	for _, test := range []struct{ description, want, skipped string }{
		{"", `{"description":"Shop","maxConnections":10,"defaultQueueType":"quorum","topicMapping":"rabbitmq"}`, ""},
		{"mine", `{"description":"mine","maxConnections":10}`, `metadata: virtual host "new" already exists, and keeps its own`},
	} {
		if test.description != "" {
			host := objecttest.New(t, object.KindVirtualHost, "", "new", object.VirtualHostSpec{Description: test.description})
			if _, err := apply(t, state)([]object.Change{{Object: host}}); err != nil {
				t.Fatal(err)
			}
		}
		i := mustImport(t, []byte(file), "new")
		i.Keep(state.List("", ""), func(string) bool { return true })
		report := mustApply(t, i, state)
		var skipped string
		for _, s := range report.Skipped {
			skipped += s.What + ": " + s.Why
		}
		if skipped != test.skipped {
			t.Errorf("not imported are %q, not %q", skipped, test.skipped)
		}
		if hosts := state.List("", object.KindVirtualHost); len(hosts) != 1 || string(hosts[0].Spec) != test.want {
			t.Errorf("virtual hosts are %v with %s, not %s", hosts, hosts[0].Spec, test.want)
		}
		if queues := state.List("", object.KindQueue); len(queues) != 1 || string(queues[0].Spec) != `{"durable":true,"arguments":{"x-queue-type":"quorum"}}` {
			t.Errorf("queues are %v", queues)
		}
	}
}

func TestRestrictionsInFilesOfTheirOwn(t *testing.T) {
	const permission = `"permissions":[{"user":"u","vhost":"v","configure":"","write":".*","read":""}]`
	state := catalog.New()
	for _, sections := range []string{
		`"vhosts":[{"name":"v"}],"users":[{"name":"u","tags":""}],` + permission,
		`"topic_permissions":[{"user":"u","vhost":"v","exchange":"amq.topic","write":"^dev","read":"^dev"}]`,
		`"parameters":[{"component":"vhost-limits","vhost":"v","name":"limits","value":{"max-connections":0}}]`,
		permission,
	} {
		i := mustImport(t, []byte(`{"rabbit_version":"3.13.7",`+sections+`}`), "")
		i.Keep(state.List("", ""), func(string) bool { return false })
		if report, err := Apply(i, false, apply(t, state)); err != nil || len(report.Skipped) > 0 {
			t.Fatalf("%s: %+v, %v", sections, report, err)
		}
	}
	if p, err := object.Decode[object.PermissionSpec](state.List("", object.KindPermission)[0]); err != nil || len(p.TopicPermissions) != 1 || p.Write != ".*" {
		t.Errorf("the permission is %+v, %v; want it with its topic permission", p, err)
	}
	if v, err := object.Decode[object.VirtualHostSpec](state.List("", object.KindVirtualHost)[0]); err != nil || !v.NoConnections {
		t.Errorf("the virtual host is %+v, %v; want it locked", v, err)
	}
}
