package broker

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/controllers/replica"
)

func TestUnreadyPodIsAskedWhetherItIsStuck(t *testing.T) {
	for readiness, problems := range map[string][]string{
		`{"problems": ["shard 3 is stuck"], "stuck": true}`: {"shard 3 is stuck"},
		`{"problems": ["this node has no lease"]}`:          nil,
	} {
		process := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/readyz" {
				w.WriteHeader(http.StatusServiceUnavailable)
				fmt.Fprint(w, readiness)
			} else {
				fmt.Fprint(w, `{"cluster": "ours"}`)
			}
		}))
		t.Cleanup(process.Close)
		c, err := adminapi.New(adminapi.Options{URL: process.URL})
		if err != nil {
			t.Fatal(err)
		}
		var p replica.Pod
		err = askProcess(t.Context(), c, &p)
		if stuck := problems != nil; p.Stuck != stuck || !slices.Equal(p.Problems, problems) || (p.View == nil) != stuck || (err != nil) != stuck {
			t.Errorf("%s: got %+v, %v", readiness, p, err)
		}
	}
}
