package server

import (
	"io/fs"
	"path/filepath"
	"syscall"
)

// storage returns how many bytes of the disk the data directory takes, and how many its file system has; zero when that is
// unknown. Files of other programs on the same file system do not count.
func (s *Server) storage() (used, size int64) {
	dir := s.options.Config.DataDir
	space, err := s.volume.Space(dir)
	if err != nil {
		return 0, 0
	}
	return diskUse(dir), space.Size
}

// diskUse returns how many bytes of the disk the files below a directory take, which is less than their length where a part
// was never written.
func diskUse(dir string) (bytes int64) {
	const block = 512                                                          // the unit of st_blocks on every file system
	filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error { //nolint:errcheck // it never returns an error
		if err != nil {
			return nil // deleted meanwhile
		}
		if info, err := entry.Info(); err == nil {
			bytes += info.Sys().(*syscall.Stat_t).Blocks * block
		}
		return nil
	})
	return bytes
}

// freeSpace returns how many bytes the file system of the data directory has left for the broker, or -1 when that is
// unknown.
func (s *Server) freeSpace() int64 {
	space, err := s.volume.Space(s.options.Config.DataDir)
	if err != nil {
		return -1
	}
	return max(space.Free, 0)
}
