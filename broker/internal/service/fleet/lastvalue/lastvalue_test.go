package lastvalue

import (
	"testing"
	"time"
)

func TestTheNewestValueWinsUntilItExpires(t *testing.T) {
	now := time.Now()
	stored := []Value{{Name: "a", Format: "stored", Time: now}, {Name: "expired", Time: now.Add(-Lifetime)}}
	late := []Value{{Name: "a", Format: "of a slow node", Time: now.Add(-time.Second)}}
	if got := newest(now, late, stored); len(got) != 1 || got[0].Format != "stored" {
		t.Errorf("the values are %+v", got)
	}
}
