package cli

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

func damageFirstSegment(t *testing.T, dir string) {
	t.Helper()
	segment, err := os.OpenFile(filepath.Join(dir, "journal", "0000000000000001.seg"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer segment.Close() //nolint:errcheck // the write has reported its error
	if _, err := segment.WriteAt([]byte("damage"), 100); err != nil {
		t.Fatal(err)
	}
}

// TestBackupOfDamagedData: the backup is saved beside the earlier one, and neither it nor its restore passes for intact.
func TestBackupOfDamagedData(t *testing.T) {
	dir := t.TempDir()
	p := serveSmall(t, dir)
	file := backupOf(t, p)
	earlier := testfile.Read(t, file)
	damageFirstSegment(t, dir)
	expect(t, exitDamaged, file+".damaged has a backup of damaged data", "backup", "--url", "http://"+p.address("http"), "--user", "root:secret", file)
	if now, err := os.ReadFile(file); err != nil || !bytes.Equal(now, earlier) {
		t.Errorf("the earlier backup was replaced: %v", err)
	}
	expect(t, exitFailed, "the data was damaged when the backup was made", "restore", "--verify", "--data", t.TempDir(), file+".damaged")
}

func TestBackupOfDamagedDataDeletesNothing(t *testing.T) {
	dir := t.TempDir()
	p := serveSmall(t, dir)
	damageFirstSegment(t, dir)
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body) //nolint:errcheck // the command reports a failed upload
		w.Header().Set("ETag", `"e"`)
		switch {
		case r.Method == http.MethodPut:
		case r.URL.Query().Has("uploads"):
			fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>")
		case r.Method == http.MethodPost:
			fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>bucket</Bucket></CompleteMultipartUploadResult>")
		default:
			t.Errorf("--keep looks for backups to delete: %s %s", r.Method, r.URL)
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer store.Close()
	t.Setenv("AWS_ENDPOINT_URL_S3", store.URL)
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	expect(t, exitDamaged, "has a backup of damaged data", "backup", "--url", "http://"+p.address("http"), "--user", "root:secret", "--keep", "1", "s3://bucket/a")
}
