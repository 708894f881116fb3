package transport

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/transport/wire"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

// TestClusterWideKeys: config.ClusterWide names every setting that the handshake compares, so that the operator can refuse its change.
func TestClusterWideKeys(t *testing.T) {
	notSettings := []string{"MinVersion", "MaxVersion", "Address", "Dialled", "Instance", "Program"}
	changes := map[string]func(*config.Config, *wire.Hello){
		"SegmentBytes": func(c *config.Config, h *wire.Hello) { c.Storage.SegmentBytes++; h.SegmentBytes++ },
	}
	for field := range reflect.TypeFor[wire.Hello]().Fields() {
		if slices.Contains(notSettings, field.Name) {
			continue
		}
		change := changes[field.Name]
		if change == nil {
			t.Fatalf("Hello.%s is new: if members must agree in it, add its key to config.ClusterWide", field.Name)
		}
		changed, own, peer := config.Default(), wire.Hello{Address: "a:1", Instance: 1}, wire.Hello{Address: "b:1", Instance: 2}
		must.Succeed(t, agree(own, peer))
		change(&changed, &peer)
		keys, err := config.ClusterWide(config.Default(), changed), agree(own, peer)
		if len(keys) != 1 || err == nil || !strings.Contains(err.Error(), keys[0]) {
			t.Errorf("%s: ClusterWide returns %v, and the handshake %v", field.Name, keys, err)
		}
	}
}
