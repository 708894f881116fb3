package s3

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/backup"
)

func TestBackupOfDamagedDataIsNeitherTheNewestNorCounted(t *testing.T) {
	s := &store{}
	withStore(t, s, func(t *testing.T, p *Place) {
		put := func(year int, damage string) {
			var archive bytes.Buffer
			w, err := backup.NewWriter(&archive, backup.Manifest{})
			if err != nil || w.Close() != nil || damage != "" && w.NoteDamage(damage) != nil {
				t.Fatal("cannot write an archive", err)
			}
			if _, err := p.Put(t.Context(), Object{Name: nameIn(year)}, backup.NewNoteReader(&archive), 1<<20); err != nil {
				t.Fatal(err)
			}
		}
		put(2001, "a flipped bit")
		if _, _, err := p.Get(t.Context()); err == nil || !strings.Contains(err.Error(), "only backups of damaged data") {
			t.Fatalf("the only backup is damaged: %v", err)
		}
		put(2002, "")
		put(2003, "a flipped bit")
		newest, from, err := p.Get(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(io.Discard, from); err != nil || from.Close() != nil || newest.Name != nameIn(2002) {
			t.Errorf("the newest backup is %s: %v", newest.Name, err)
		}
		put(2004, "")
		if err := p.Trim(t.Context(), "data", 2); err != nil || !slices.Contains(s.objects, nameIn(2002)) {
			t.Errorf("two good backups should stay: %v, %v", s.objects, err)
		}
	})
}
