package journal_test

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

// The sizes of the format's parts.
const headerBytes, recordBytes, batchBytes = 32, 40, 56

// imitation returns the bytes of a record, as the publisher of a message could compute them.
func imitation(kind journal.Type, segment uint64, data []byte) string {
	b := append(make([]byte, recordBytes), data...)
	binary.LittleEndian.PutUint32(b[4:], uint32(len(data)))
	b[8] = byte(kind)
	binary.LittleEndian.PutUint64(b[16:], segment)
	binary.LittleEndian.PutUint32(b, crc32.Checksum(b[4:], crc32.MakeTable(crc32.Castagnoli)))
	return string(b)
}

// imitatedCommit returns a body for the first entry of segment 1. It has a commit of a segment at an offset of the file.
func imitatedCommit(segment uint64, at uint32) string {
	entry := imitation(journal.Entry, segment, []byte("imitated"))
	batch := make([]byte, batchBytes-recordBytes)
	binary.LittleEndian.PutUint32(batch, at)
	binary.LittleEndian.PutUint32(batch[4:], uint32(len(entry)))
	return strings.Repeat("a", int(at)-headerBytes-batchBytes-recordBytes) + imitation(journal.Batch, segment, batch) + entry
}

// reusing returns a journal whose empty third segment is in the file of the first, which had an imitated commit at an offset.
func reusing(t *testing.T, dir string, at uint32) *journal.Journal {
	t.Helper()
	j := open(t, vfs.OS, dir, 1<<20)
	add(t, j, 1, imitatedCommit(3, at))
	must.Succeed(t, j.Seal(1))
	must.Succeed(t, j.Release(1))
	must.Succeed(t, j.Seal(2))
	return j
}

// crashed returns a copy of a directory.
func crashed(t *testing.T, dir string) string {
	t.Helper()
	to := t.TempDir()
	must.Succeed(t, os.CopyFS(to, os.DirFS(dir)))
	return to
}

func checkIntact(t *testing.T, dir string) {
	t.Helper()
	survey, err := journal.NewSurvey(vfs.OS, dir, func(int, int) {})
	must.Succeed(t, err)
	must.Succeed(t, survey.Close())
	if len(survey.Faults) > 0 {
		t.Errorf("the survey finds %v", survey.Faults)
	}
	j := open(t, vfs.OS, dir, 1<<20)
	defer closed(t, j)
	if slices.ContainsFunc(replay(t, j), func(s string) bool { return strings.Contains(s, "imitated") }) {
		t.Error("a part of a body is replayed as an entry")
	}
}

func TestBodyOfAnEarlierUseProvesNoDamage(t *testing.T) {
	dir := t.TempDir()
	j := reusing(t, dir, 100_000)
	empty := crashed(t, dir)
	edit(t, segmentFile(empty, 3), func(b []byte) { clear(b[headerBytes:4096]) })
	checkIntact(t, empty)
	checkIntact(t, crashed(t, dir))
	closed(t, j)
	checkIntact(t, dir)
}

func TestBodyOfAnEarlierUseDoesNotContinueTheLog(t *testing.T) {
	const block = 8192
	dir := t.TempDir()
	j := reusing(t, dir, block)
	defer closed(t, j)
	add(t, j, 2, strings.Repeat("b", block-int(j.End().Offset)-batchBytes-recordBytes))
	if end := j.End(); end != (journal.Position{Segment: 3, Offset: block}) {
		t.Fatalf("the log ends at %v", end)
	}
	checkIntact(t, crashed(t, dir))
}

func TestBodyInATornCommitProvesNoDamage(t *testing.T) {
	dir := t.TempDir()
	j := open(t, vfs.OS, dir, 1<<20)
	defer closed(t, j)
	add(t, j, 1, imitatedCommit(1, 100_000))
	torn := crashed(t, dir)
	edit(t, segmentFile(torn, 1), func(b []byte) { clear(b[4096:8192]) })
	checkIntact(t, torn)
}

func segmentFile(dir string, sequence uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%016x.seg", sequence))
}
