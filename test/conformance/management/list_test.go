package management

import (
	"encoding/json"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

var queues = flag.Int("management.queues", 2000, "queues of TestLongList")

// TestLongList checks a list that is streamed, and logs how long lists take and how much memory they need.
func TestLongList(t *testing.T) {
	t.Parallel()
	b := start(t)
	const batch = 10_000
	for from := 0; from < *queues; from += batch {
		var all []string
		for i := from; i < min(from+batch, *queues); i++ {
			all = append(all, fmt.Sprintf(`{"name":"queue-%06d","vhost":"/"}`, i))
		}
		b.expect(200, "POST", "definitions", `{"queues":[`+strings.Join(all, ",")+`]}`)
	}
	memory := func() int { return process.Must(b.client().ListNodes())[0].MemUsed >> 20 }
	for _, c := range []struct {
		path        string
		items, runs int
	}{{"queues?page=2", 100, 21}, {"queues?page=2&sort=messages", 100, 21}, {"queues", *queues, 3}, {"queues?columns=name,messages", *queues, 3}} {
		var times []time.Duration
		before := memory()
		for range c.runs {
			began := time.Now()
			body := b.expect(200, "GET", c.path, "").body
			times = append(times, time.Since(began).Round(time.Millisecond))
			equal(t, "items of "+c.path, strings.Count(body, `"name":`), c.items)
			equal(t, "JSON of "+c.path, json.Valid([]byte(body)), true)
		}
		slices.Sort(times)
		t.Logf("%s: fastest %v, median %v; resident memory from %d to %d MiB", c.path, times[0], times[len(times)/2], before, memory())
	}
}
