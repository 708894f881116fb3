package hub_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func objectOf(kind object.Kind, vhost, name, spec string) object.Object {
	return object.Object{Key: object.Key{Kind: kind, VirtualHost: vhost, Name: name}, Spec: []byte(spec)}
}

var (
	// ofLevelFour are the objects that need feature.Parameters, given the objects in ofEveryLevel.
	ofLevelFour = []object.Object{
		objectOf(object.KindGlobalParameter, "", "site", `{"value":1}`),
		objectOf(object.KindVirtualHost, "", "tagged", `{"tags":["a"]}`),
		objectOf(object.KindVirtualHost, "", "traced", `{"tracing":true}`),
		objectOf(object.KindPermission, "/", "u", `{"noAccess":true,"topicPermissions":[{"exchange":"x"}]}`),
		objectOf(object.KindOperatorPolicy, "/", "full", `{"pattern":"","definition":{"overflow":"reject-publish"}}`),
	}
	ofEveryLevel = []object.Object{
		objectOf(object.KindUser, "", "u", `{"tags":["team"]}`),
		objectOf(object.KindPolicy, "/", "mirrors", `{"pattern":"","definition":{"ha-mode":"all"}}`),
		objectOf(object.KindOperatorPolicy, "/", "size", `{"pattern":"","definition":{"target-group-size":3,"queue-version":2}}`),
	}
)

// want applies an object, and returns why it was refused.
func want(t *testing.T, h *hub.Hub, o object.Object) (refusal string) {
	t.Helper()
	results, err := h.Apply(t.Context(), catalog.Anyone, []object.Change{{Object: o}}, hub.ApplyOptions{})
	check(t, err)
	return results[0].Message
}

func wantAll(t *testing.T, h *hub.Hub, objects ...object.Object) {
	t.Helper()
	for _, o := range objects {
		if refusal := want(t, h, o); refusal != "" {
			t.Fatal(refusal)
		}
	}
}

// openAsOlder returns the error with which the version before feature.Parameters opens a directory.
func openAsOlder(t *testing.T, fs vfs.FS) error {
	defer func() { feature.Readable = feature.Supported }()
	feature.Readable = feature.Claims
	h, err := hub.Open(hub.Options{Config: small(), FS: fs, Dir: "data"})
	if err == nil {
		check(t, h.Close(t.Context()))
	}
	return err
}

func TestSingleNodeIsMarkedOnlyWhileItHasNewerObjects(t *testing.T) {
	for _, o := range ofLevelFour {
		for _, checkpoint := range []bool{false, true} {
			t.Run(fmt.Sprint(o.Name, " checkpoint ", checkpoint), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					fs := vfs.NewMemory()
					run := func(change func(*hub.Hub)) error {
						h, err := hub.Open(hub.Options{Config: small(), FS: fs, Dir: "data"})
						check(t, err)
						if change(h); checkpoint {
							h.Storage().Checkpoint()
						}
						if level := h.Catalog().FeatureLevel(); level != feature.Base {
							t.Errorf("the level has risen to %d, and the shards with it", level)
						}
						check(t, h.Close(t.Context()))
						return openAsOlder(t, fs)
					}
					check(t, run(func(h *hub.Hub) { wantAll(t, h, ofEveryLevel...) }))
					if err := run(func(h *hub.Hub) { wantAll(t, h, o) }); !errors.Is(err, feature.ErrNewer) {
						t.Fatalf("the older version gives %v", err)
					}
					check(t, run(func(h *hub.Hub) {
						results, err := h.Apply(t.Context(), catalog.Anyone, []object.Change{{Object: object.Object{Key: o.Key}, Delete: object.DeleteAlways}}, hub.ApplyOptions{})
						if err != nil || results[0].Outcome != object.Deleted {
							t.Errorf("the deletion after a restart gives %+v, %v", results, err)
						}
						h.Storage().Checkpoint()
					}))
				})
			})
		}
	}
}

func TestClusterStoresNewerObjectsAfterItsUpgrade(t *testing.T) {
	defer func() { feature.Readable = feature.Supported }()
	feature.Readable = feature.Claims
	synctest.Test(t, func(t *testing.T) {
		f := newCluster(t, 1, func(text string) { t.Error(text) })
		f.nodes = []*failoverNode{f.open(0, vfstest.NewCrash(), founds)}
		f.nodes[0].enter()
		f.resizeInOrder(3, func() {})

		synctest.Wait()
		feature.Readable = feature.Supported
		upgrade := func(n *failoverNode) { f.replace(n, f.powerOff(n)).enter() }
		upgrade(f.nodes[0])
		upgrade(f.nodes[1])
		f.lead(f.nodes[0])
		f.awaitLeases()
		wantAll(t, f.nodes[1].hub, ofEveryLevel...)
		for _, o := range ofLevelFour {
			if refusal := want(t, f.nodes[1].hub, o); !strings.Contains(refusal, "upgrade all members") {
				t.Errorf("%s beside an older member: %q", o.Key, refusal)
			}
		}

		f.replace(f.nodes[2], f.powerOff(f.nodes[2])) // the new user has ended the login of guest
		eventually(t, "the level has risen", func() bool { return f.nodes[0].hub.Catalog().FeatureLevel() == feature.Supported })
		f.awaitLeases()
		wantAll(t, f.nodes[1].hub, ofLevelFour...)
		for _, o := range ofLevelFour {
			if _, found := f.nodes[2].hub.Catalog().Get(o.Key); !found {
				t.Errorf("another member lacks %s", o.Key)
			}
		}
	})
}

func TestGlobalParametersAreBoundedAndCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const most, size = 256, 1000
		h := open(t, vfs.NewMemory(), small()).hub
		parameter := func(i int) object.Object {
			return objectOf(object.KindGlobalParameter, "", fmt.Sprint(i), `{"value":"`+strings.Repeat("x", size)+`"}`)
		}
		before := h.Budget().Used()
		var changes []object.Change
		for i := range most + 1 {
			changes = append(changes, object.Change{Object: parameter(i)})
		}
		_, err := h.Apply(t.Context(), catalog.Anyone, changes, hub.ApplyOptions{})
		check(t, err)
		all, _ := h.Catalog().List("", object.KindGlobalParameter)
		if counted := h.Budget().Used() - before; len(all) != most || counted < most*size {
			t.Errorf("%d parameters count as %d bytes", len(all), counted)
		}
		if refusal := want(t, h, parameter(-1)); !strings.Contains(refusal, "delete one") {
			t.Errorf("one more gives %q", refusal)
		}
	})
}

// While an older version may be among the replicas, all count whole messages, as that version does.
func TestMixedClusterCountsWholeMessages(t *testing.T) {
	defer func() { feature.Readable = feature.Supported }()
	feature.Readable = feature.Claims
	withMembers(t, 3, func(f *failover) {
		newTraffic(f).declare("q", false, nil)
		p := f.nodes[0].publisher(message.AMQP091)
		p.send("", "q", durable("m"))
		p.settle()
		synctest.Wait()
		for _, n := range f.nodes {
			q := n.host.Queues.Lookup("q")
			if got := q.Metrics(); got.Bytes != int64(got.Ready*len("q"+"m")) || q.Count().Ready != 1 {
				f.Errorf("node %d shows %+v", n.number, got)
			}
		}
	})
}
