package hub_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func objectOf(kind object.Kind, vhost, name, spec string) object.Object {
	return object.Object{Key: object.Key{Kind: kind, VirtualHost: vhost, Name: name}, Spec: []byte(spec)}
}

// want applies an object, and returns why it was refused.
func want(t *testing.T, h *hub.Hub, o object.Object) (refusal string) {
	t.Helper()
	results, err := h.Apply(t.Context(), catalog.Anyone, []object.Change{{Object: o}}, hub.ApplyOptions{})
	check(t, err)
	return results[0].Message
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
