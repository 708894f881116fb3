package server

import (
	"encoding/base64"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
)

// A copy of the directory of a running broker is what a crash leaves.
func TestWatsonStateAndLastEventFollowACrash(t *testing.T) {
	for name, isMember := range map[string]bool{"standalone": false, "cluster of one": true} {
		t.Run(name, func(t *testing.T) {
			node, running, crashed := newSite(t, isMember).config, t.TempDir(), t.TempDir()
			start := func(t *testing.T, dir string) organization {
				return organization{startManaged(t, func(c *config.Config) {
					c.DataDir, c.Cluster, c.Storage.SegmentBytes, c.Limits.MessageBytes = dir, node.Cluster, 1<<20, 4<<10
					c.Listeners = slices.Concat(node.Listeners, []string{"http://127.0.0.1:0", "iot://127.0.0.1:0"})
					c.Fleets = []config.Fleet{{Dialect: config.DialectWatsonIoT, Organization: "myorg1"}}
				})}
			}
			awaitState := func(o organization, action string) {
				eventually(o.t, "the state is "+action, func() bool {
					states := must(o.root.ListRetained(o.t.Context(), client.Query{Filter: "iot-2/type/lamp/id/l/mon"})).Items
					return len(states) == 1 && strings.Contains(states[0].Payload, `"Action":"`+action+`"`)
				})
			}
			t.Run("before", func(t *testing.T) {
				o := start(t, running)
				o.expect("root", "POST device/types", `{"id":"lamp"}`, http.StatusCreated, "")
				lamp := o.connect("d:myorg1:lamp:l", tokenUser, o.register("lamp", "l"))
				awaitState(o, "Connect")
				for _, payload := range []string{"first", "last"} {
					equal(t, "confirmed", lamp.publishes("iot-2/evt/level/fmt/text", payload), true)
				}
				check(t, os.CopyFS(crashed, os.DirFS(running)))
			})
			o := start(t, crashed)
			awaitState(o, "Disconnect")
			o.expect("root", "GET device/types/lamp/devices/l/events/level", "", http.StatusOK, base64.StdEncoding.EncodeToString([]byte("last")))
		})
	}
}
