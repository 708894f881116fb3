package backup

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

func TestNoteOfDamage(t *testing.T) {
	for _, text := range []string{"", "x", strings.Repeat("x", 2*maxNoteBytes)} {
		var archive bytes.Buffer
		w, err := NewWriter(&archive, Manifest{})
		if err == nil {
			err = errors.Join(w.Close(), w.NoteDamage(text))
		}
		if err != nil {
			t.Fatal(err)
		}
		m, err := Extract(iotest.OneByteReader(&archive), vfs.NewMemory(), "data", nil)
		if want := text[:min(len(text), maxNoteBytes)]; err != nil || m.Damage != want {
			t.Errorf("a note of %d bytes is read as %q: %v", len(text), m.Damage, err)
		}
	}
}
