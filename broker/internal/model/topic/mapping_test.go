package topic

import "testing"

func TestMappings(t *testing.T) {
	for _, x := range []struct {
		mapping           Mapping
		topic, key, again string
	}{
		{SwapDots, "plant/1/temp", "plant.1.temp", "plant/1/temp"},
		{SwapDots, "plant/1.5/temp", "plant.1/5.temp", "plant/1.5/temp"},
		{KeepDots, "plant/1/temp", "plant.1.temp", "plant/1/temp"},
		{KeepDots, "plant/1.5/temp", "plant.1.5.temp", "plant/1/5/temp"},
		{KeepDots, "/a//b", ".a..b", "/a//b"},
	} {
		if key := x.mapping.Key(x.topic); key != x.key || x.mapping.Topic(key) != x.again {
			t.Errorf("mapping %d: %s is %s, and that %s", x.mapping, x.topic, key, x.mapping.Topic(key))
		}
	}
}
