package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// BackupBytes is the header of GET /v1/backup with the size in bytes of the files in the archive, uncompressed.
const BackupBytes = "Turnstone-Backup-Bytes"

// More headers of GET /v1/backup.
const (
	BackupIncarnation = "Turnstone-Backup-Incarnation"   // of the response: Backup.Incarnation
	BackupBehind      = "Turnstone-Backup-Behind"        // of the response: Backup.Behind
	BackupKeys        = "Turnstone-Backup-Keys"          // of the response: Backup.HasKeys
	BackupLacks       = "Turnstone-Backup-Lacks"         // of the response: Backup.Lacks
	BackupPlain       = "Turnstone-Backup-Plain-Secrets" // of the response: Backup.HasPlainSecrets
	BackupPause       = "Turnstone-Backup-Pause-Seconds" // of the request: BackupOptions.Pause
)

// Backup is an archive as it comes from the broker. A read fails when the broker breaks it off: only after io.EOF it is whole.
type Backup struct {
	Bytes int64 // of the files in it, uncompressed
	// Incarnation is the incarnation of the broker's data; empty if the broker is too old to send it.
	Incarnation string
	// Behind is why the archive may lack what other members of the cluster had confirmed; empty if it lacks nothing.
	Behind string
	// HasKeys means that the broker has followed BackupOptions.Keys.
	HasKeys bool
	// Lacks is backup.Manifest.Lacks.
	Lacks string
	// HasPlainSecrets means that the archive has secrets that an older version has stored without encryption.
	HasPlainSecrets bool
	body            io.ReadCloser
}

// ErrBrokenOff is the error of a backup that the broker did not finish.
var ErrBrokenOff = errors.New("the broker aborted the backup, its log has the reason")

func (b *Backup) Read(p []byte) (int, error) {
	n, err := b.body.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: %w", ErrBrokenOff, err)
	}
	return n, err
}

// Close ends the request.
func (b *Backup) Close() error { return b.body.Close() }

// Backup asks for a backup, which lasts as long as the caller reads.
func (c *Client) Backup(ctx context.Context) (*Backup, error) {
	return c.BackupWith(ctx, BackupOptions{})
}

// BackupOptions of BackupWith.
type BackupOptions struct {
	// Pause is how long the caller may read nothing, such as while it uploads a part. The broker allows from a minute to an hour.
	Pause time.Duration
	// Stale accepts the backup of a member that cannot catch up with its cluster. Otherwise such a member refuses.
	Stale bool
	// Keys asks for the encryption keys and the generated certificates too. The caller must encrypt such an archive.
	Keys bool
}

// BackupWith is Backup with options.
func (c *Client) BackupWith(ctx context.Context, o BackupOptions) (*Backup, error) {
	query := url.Values{}
	if o.Stale {
		query.Set("stale", "true")
	}
	if o.Keys {
		query.Set("keys", "true")
	}
	resp, err := c.send(ctx, http.MethodGet, "/v1/backup", query, nil, http.Header{BackupPause: {strconv.Itoa(int(o.Pause.Seconds()))}})
	if err != nil {
		return nil, err
	}
	n, err := strconv.ParseInt(resp.Header.Get(BackupBytes), 10, 64)
	if err != nil || n < 0 {
		resp.Body.Close()
		return nil, fmt.Errorf("GET /v1/backup: header %s is %q: this is not a Turnstone admin API", BackupBytes, resp.Header.Get(BackupBytes))
	}
	return &Backup{
		Bytes: n, Incarnation: resp.Header.Get(BackupIncarnation), Behind: resp.Header.Get(BackupBehind), body: resp.Body,
		HasKeys: resp.Header.Get(BackupKeys) == "true", Lacks: resp.Header.Get(BackupLacks), HasPlainSecrets: resp.Header.Get(BackupPlain) == "true",
	}, nil
}
