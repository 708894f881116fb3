package ignored

import (
	"strings"
	"testing"
)

func TestEachNameIsFoundInItsPlace(t *testing.T) {
	for _, k := range known {
		a := map[string]any{k.name: 1, "x-other": 1}
		found := map[place]Set{
			header:           InHeaders(func(name string) (any, bool) { return nil, name == k.name }),
			queueArgument:    InQueueArguments(a),
			consumerArgument: InConsumerArguments(a),
		}
		for p, s := range found {
			if text := s.String(); strings.Contains(text, k.name) != (p == k.place) || strings.Contains(text, "; ") {
				t.Errorf("%s as %s: got %q", k.name, p, text)
			}
		}
		if k.place == header && !MayBeInProperties([]byte(k.name)) {
			t.Errorf("the header %s has none of the headerParts", k.name)
		}
	}
}
