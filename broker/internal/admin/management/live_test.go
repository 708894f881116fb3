package management

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestLiveViewDropsAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		view := must(f.Subscribe(t.Context(), f.user("ann", "pw", Management), "", "a/+", 2))
		defer view.Close()
		if e := must(view.Next(t.Context())); e.Message != nil {
			t.Fatalf("first event is %+v", e)
		}
		const kept = 64
		payload := "aéb" + strings.Repeat("c", maxLiveBytes/kept)
		for range kept + 3 {
			must(f.Publish(t.Context(), f.root, client.PublishRequest{Topic: "a/b", QoS: 1, Payload: payload}))
		}
		for range kept {
			if e := must(view.Next(t.Context())); e.Dropped != 3 || e.Message.Payload != "a" || !e.Message.Truncated {
				t.Fatalf("event is %+v with %+v", e, e.Message)
			}
		}
		if e := must(view.Next(t.Context())); e.Message != nil {
			t.Errorf("sign of life is %+v", e)
		}
		if l := must(f.Bindings(f.root, Query{Sessions: true})); l.Total != 0 {
			t.Errorf("the view is listed: %+v", slices.Collect(l.Items))
		}
		f.put(object.KindPermission, "/", "ann", object.PermissionSpec{})
		if _, err := view.Next(t.Context()); errcode.CodeOf(err) != errcode.Refused {
			t.Errorf("without the permission: %v", err)
		}
		view.Close()
		if must(f.Publish(t.Context(), f.root, client.PublishRequest{Topic: "a/b"})).Routed {
			t.Error("a closed view gets messages")
		}
	})
}

func TestLiveViewsAreBounded(t *testing.T) {
	f := newFixture(t)
	for range maxLiveViews {
		t.Cleanup(must(f.Subscribe(t.Context(), f.root, "", "#", 0)).Close)
	}
	if _, err := f.Subscribe(t.Context(), f.root, "", "#", 0); errcode.CodeOf(err) != errcode.Unavailable {
		t.Errorf("one view too many: %v", err)
	}
}
