package server

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// A rewind is the content of rewindFile. A restore, a salvage and a forced cluster leave it for the next start, since they may have
// undone changes that clients have seen.
type rewind struct {
	To time.Time `json:"to"` // the data has what was confirmed until then, as far as that is known
}

func (r rewind) write(dir string) error { return writeRecord(dir, rewindFile, r) }

// skipVersions raises the versions of the devices' documents after a rewind. To repeat that after a crash does no harm.
func (s *Server) skipVersions(ctx context.Context) error {
	path := filepath.Join(s.options.Config.DataDir, rewindFile)
	var r rewind
	if exists, err := readRecord(path, &r); !exists || err != nil {
		return err
	}
	for _, v := range s.hub.VirtualHosts() {
		if v.Dialect() == nil && v.Documents().Len() == 0 {
			continue
		}
		if err := s.fleets.Of(v).Documents.SkipVersions(ctx, time.Since(r.To)); err != nil {
			return fmt.Errorf("raise the versions of the documents in vhost %q: %w", v.Name(), err)
		}
	}
	return os.Remove(path)
}
