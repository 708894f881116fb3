package lastvalue

import (
	"strconv"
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

func TestADeviceHoldsNoMoreThanCanBeStored(t *testing.T) {
	vs := &Values{Writer: NewWriter()}
	for n := range MaxNames {
		vs.Note("loud", strconv.Itoa(n), "bin", make([]byte, 128<<10))
	}
	if got := vs.Writer.unwritten(owner{vs, "loud"}); vs.Writer.bytes > maxBytes || got[0].Name != strconv.Itoa(MaxNames-1) {
		t.Errorf("%d bytes wait, and the newest value is %q", vs.Writer.bytes, got[0].Name)
	}
}
