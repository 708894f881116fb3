package filter

import (
	"fmt"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/selector"
)

// The cost of a message grows with the texts and the properties that are passed over, and evaluation ends at its limit.
func TestCost(t *testing.T) {
	terms := func(format string, n int) string {
		text := "last = 'x'"
		for i := range n {
			text = fmt.Sprintf(format, i) + " OR " + text
		}
		return text
	}
	for _, c := range []struct {
		selector         string
		properties, size int
		least, most      int
	}{
		{"k0 = 'a'", 3, 10, 1, 200},
		{terms("k0 LIKE '%%a_b%d%%'", 10), 1, 10_000, 100_000, 110_000},
		{terms("k0 LIKE '%%b%d%%'", 1000), 1, 60_000, queue.MaxCost + 1, 1000 * 60_000},
		{terms("missing%d = 1", 1000), 2000, 1, queue.MaxCost + 1, queue.MaxCost + 100},
	} {
		var properties frame.Map
		for i := range c.properties {
			properties = frame.AppendString(frame.AppendString(properties, fmt.Sprint("k", i)), strings.Repeat("a", c.size))
		}
		properties = frame.AppendString(frame.AppendString(properties, "last"), "x")
		const applicationProperties = "\x00\x53\x74"
		m := &message.Message{Encoding: message.AMQP10, Properties: frame.AppendMap([]byte(applicationProperties), properties)}
		s, err := selector.Compile(c.selector, selector.DefaultLimits)
		if err != nil {
			t.Fatal(err)
		}
		matches, cost := (&Set{selector: s}).Matches(&queue.Item{Message: m})
		if cost < c.least || cost > c.most || cost > queue.MaxCost && matches {
			t.Errorf("%.30s: %v at a cost of %d", c.selector, matches, cost)
		}
	}
}
