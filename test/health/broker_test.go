package health

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
)

const (
	stuckSeconds   = 1
	restartSeconds = 2
	awaitTimeout   = time.Minute
)

func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", "3"); err != nil { // also with fewer processors: the tests mostly wait
		panic(err)
	}
	m.Run()
}

// A broker is a node that takes the commands of package inject.
type broker struct {
	*loopback.Node
	t *testing.T
}

// start returns a standalone node, or the members of a cluster. The first member is the founder.
func start(t *testing.T, size int) (nodes []*broker) {
	panics.Watch(t)
	file := filepath.Join(t.TempDir(), "config.yaml")
	text := fmt.Sprintf("{health: {stuckSeconds: %d, restartSeconds: %d}, log: {format: json}, limits: {messageBytes: 65536}, storage: {shards: 2, segmentBytes: 1048576}}",
		stuckSeconds, restartSeconds)
	must.Succeed(t, os.WriteFile(file, []byte(text), 0o600))
	c, err := loopback.Start(t.Context(), loopback.Options{
		Program: loopback.Program(t, "faults"), Dir: t.TempDir(), Size: size, Standalone: size == 1, Inject: true, Schemes: []string{"mqtt"}, Args: []string{"--config", file},
	})
	must.Succeed(t, err)
	for _, n := range c.Nodes {
		b := &broker{n, t}
		nodes = append(nodes, b)
		t.Cleanup(func() {
			n.Kill()
			if t.Failed() {
				t.Logf("log of node %s:\n%s", n.Name, b.log())
			}
		})
	}
	return nodes
}

// spin returns when an endless loop runs at a place.
func (b *broker) spin(place string) {
	must.Succeed(b.t, b.Inject("spin "+place))
	b.await("the loop", func() bool { return strings.Contains(b.log(), "inject: spinning") })
}

func (b *broker) await(what string, holds func() bool) {
	b.t.Helper()
	must.Succeed(b.t, b.Await(b.t.Context(), what, func(context.Context) error {
		if !holds() {
			return errors.New("it has not happened")
		}
		return nil
	}))
}

// request returns the status and the body of a response of the admin API; zero and the error if there is none.
func (b *broker) request(method, path, body string) (code int, text string) {
	r, err := http.NewRequest(method, "http://"+b.Address("http")+path, strings.NewReader(body))
	must.Succeed(b.t, err)
	r.SetBasicAuth("guest", "guest")
	r.Header.Set("Content-Type", "application/json")
	response, err := (&http.Client{Timeout: awaitTimeout / 4}).Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	all, err := io.ReadAll(response.Body)
	must.Succeed(b.t, err)
	return response.StatusCode, string(all)
}

// members returns the members of the cluster, in the order of start.
func (b *broker) members() []client.Member {
	var m client.Members
	_, text := b.request(http.MethodGet, "/v1/members", "")
	must.Succeed(b.t, json.Unmarshal([]byte(text), &m))
	return m.Members
}

// check returns the result of a health check.
func (b *broker) check(path string) (ok bool, problems string) {
	code, text := b.request(http.MethodGet, path, "")
	var h client.Health
	if json.Unmarshal([]byte(text), &h) != nil {
		return false, text
	}
	return code == http.StatusOK, strings.Join(h.Problems, "; ")
}

func (b *broker) log() string {
	text, err := b.Log()
	must.Succeed(b.t, err)
	return text
}

// logged returns the lines of the log whose message contains a text.
func (b *broker) logged(text string) (found []map[string]any) {
	for line := range strings.Lines(b.log()) {
		var fields map[string]any
		if json.Unmarshal([]byte(line), &fields) == nil && strings.Contains(fmt.Sprint(fields["msg"]), text) {
			found = append(found, fields)
		}
	}
	return found
}
