package record

import (
	"math"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

func TestEveryKindHasALevel(t *testing.T) {
	for kind := range math.MaxUint8 + 1 {
		_, err := ReadAt(0, []byte{byte(kind)})
		readable := err == nil || !strings.Contains(err.Error(), "is unknown")
		if k := kinds[kind]; (k != nil) != readable || k != nil && k.level > feature.Supported {
			t.Errorf("kind %d: readable %t, listed as %v", kind, readable, k)
		}
	}
}

// TestOldestIsClosed lists the kinds that the previous release reads.
func TestOldestIsClosed(t *testing.T) {
	for kind, k := range kinds {
		if k != nil && (kind <= int(kindDocument)) != (k.level == feature.Oldest) {
			t.Errorf("kind %d is listed as %v", kind, k)
		}
	}
}

func TestFeatureLevel(t *testing.T) {
	rec, err := ReadAt(0, Append(nil, &FeatureLevel{Level: feature.Supported}))
	if got, ok := rec.(*FeatureLevel); !ok || got.Level != feature.Supported {
		t.Errorf("read %v, %v", rec, err)
	}
	if _, err := ReadAt(0, Append(nil, &FeatureLevel{Level: feature.Supported + 1})); err == nil {
		t.Error("a level of a newer version was read")
	}
}
