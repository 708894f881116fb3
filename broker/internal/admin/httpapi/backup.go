package httpapi

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/backup"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// backup streams an archive of the data directory. One client at a time may do that: while it reads, the disk keeps
// replaced files.
func (s *Server) backup(w http.ResponseWriter, r *http.Request) error {
	select {
	case s.backups <- struct{}{}:
		defer func() { <-s.backups }()
	default:
		return failf(http.StatusConflict, "another backup is under way: wait until it finishes")
	}
	if err := s.roomForBackup(); err != nil {
		return failf(http.StatusServiceUnavailable, "%v", err)
	}
	m := backup.Manifest{Version: s.Version, Incarnation: s.Hub.Incarnation(), Time: time.Now().UTC(), HasPeers: !s.Hub.Node().Alone()}
	if err := s.Hub.Node().CheckReplicas(); err != nil {
		return err
	}
	if err := s.Hub.Node().CatchUp(r.Context()); err != nil {
		if r.URL.Query().Get("stale") != "true" {
			return failf(http.StatusServiceUnavailable, "the backup could lack what other members have confirmed, because %v: "+
				"back up another member, or accept that with --stale (stale=true)", err)
		}
		m.Behind = err.Error()
		s.Logger.Warn("backup may lack what other members have confirmed", "reason", err)
		w.Header().Set(client.BackupBehind, m.Behind)
	}
	if s.IsSealed != nil && !s.IsSealed(r.Context()) {
		w.Header().Set(client.BackupPlain, "true")
	}
	m.HasKeys = r.URL.Query().Get("keys") == "true"
	var files map[string]string
	if s.Files != nil {
		var lacks []string
		var err error
		if files, lacks, err = s.Files(m.HasKeys); err != nil {
			return err
		}
		m.Lacks = strings.Join(lacks, " ")
	}
	if m.HasKeys {
		callerOf(r).Audit().Change("backup begun", "keys", true)
	} else {
		callerOf(r).Audit().Change("backup begun")
	}
	image, err := s.Hub.Storage().Image()
	if err != nil {
		return err
	}
	defer image.Close()
	m.Files, m.Bytes = image.Files()+len(files), image.Bytes()
	for _, content := range files {
		m.Bytes += int64(len(content))
	}
	h := w.Header()
	h.Set("Content-Type", "application/zstd")
	h.Set("Content-Disposition", fmt.Sprintf("attachment; filename=%q", backup.NameAt(m.Time, m.Incarnation)))
	h.Set(client.BackupBytes, strconv.FormatInt(m.Bytes, 10))
	h.Set(client.BackupIncarnation, m.Incarnation)
	h.Set(client.BackupKeys, strconv.FormatBool(m.HasKeys))
	h.Set(client.BackupLacks, m.Lacks)
	if r.Method == http.MethodHead {
		return nil
	}
	t := &transfer{server: s, request: r, response: http.NewResponseController(w)}
	t.run(func() error { return t.write(w, m, files, image) })
	return nil
}

// A transfer for which the disk keeps files must continue.
const (
	usualPause = time.Minute // for which a client may read nothing
	maxPause   = time.Hour   // that a client may ask for
	roomEvery  = time.Second // between two checks of the disk
)

// transfer is a backup on its way to a client.
type transfer struct {
	server   *Server
	request  *http.Request
	response *http.ResponseController
	read     atomic.Int64 // bytes of files
}

// run writes the archive, watches that it continues, and breaks the response off when it is not whole: a client must not take a part of a
// backup for all of it.
func (t *transfer) run(write func() error) {
	began, done, watched := time.Now(), make(chan struct{}), make(chan error, 1)
	t.response.SetWriteDeadline(time.Time{})      //nolint:errcheck // recorders of tests have none
	crash.Go(func() { watched <- t.watch(done) }) // ends with done
	err := write()
	close(done)
	if cause := <-watched; cause != nil {
		err = cause
	}
	log := t.server.Logger.With("client", t.request.RemoteAddr, "bytes", t.read.Load(), "took", time.Since(began))
	if err != nil {
		t.breakOff()
		log.Warn("backup was aborted", "error", err)
		return
	}
	log.Info("backup was sent")
}

func (t *transfer) write(w io.Writer, m backup.Manifest, files map[string]string, image *raftgroup.Image) error {
	archive, err := backup.NewWriter(w, m)
	if err != nil {
		return err
	}
	for name, content := range files {
		if err := archive.Add(name, int64(len(content)), &counted{strings.NewReader(content), &t.read}); err != nil {
			return err
		}
	}
	err = image.Each(func(name string, size int64, content io.Reader) error {
		return archive.Add(backup.JournalFolder+"/"+name, size, &counted{content, &t.read})
	})
	if err != nil {
		return err
	}
	damage := image.Damage()
	if err := archive.Close(); err != nil || len(damage) == 0 {
		return err
	}
	note := damage[0].Error()
	if len(damage) > 1 {
		note = fmt.Sprintf("%d files, the first: %s", len(damage), note)
	}
	t.server.Logger.Error("backup has damaged data", "error", note)
	return archive.NoteDamage(note)
}

// watch returns why the transfer cannot continue, after it has broken it off, or nil when it is done.
func (t *transfer) watch(done <-chan struct{}) error {
	look := time.NewTicker(roomEvery)
	defer look.Stop()
	p := pace{since: time.Now(), pause: pauseOf(t.request)}
	for {
		var err error
		select {
		case <-done:
			return nil
		case <-t.server.stopping:
			err = errors.New("the broker is stopping")
		case <-t.request.Context().Done():
			err = errors.New("the client disconnected")
		case now := <-look.C:
			if err = t.server.roomForBackup(); err == nil {
				err = p.check(now, t.read.Load())
			}
		}
		if err != nil {
			t.breakOff()
			return err
		}
	}
}

// breakOff lets every write fail from now on, that of the response's end too.
func (t *transfer) breakOff() {
	t.response.SetWriteDeadline(time.Unix(1, 0)) //nolint:errcheck // recorders of tests have none
}

// pauseOf returns how long the client of a request may read nothing.
func pauseOf(r *http.Request) time.Duration {
	seconds, err := strconv.ParseUint(r.Header.Get(client.BackupPause), 10, 32)
	if err != nil {
		return usualPause
	}
	return min(max(time.Duration(seconds)*time.Second, usualPause), maxPause)
}

// pace is when a client has last read.
type pace struct {
	pause time.Duration // the longest that is allowed
	since time.Time
	read  int64 // bytes until then
}

// check returns an error when the client has read nothing for too long.
func (p *pace) check(now time.Time, read int64) error {
	if read > p.read {
		p.since, p.read = now, read
	}
	if now.Sub(p.since) >= p.pause {
		return fmt.Errorf("the client has read nothing for %v", p.pause)
	}
	return nil
}

// roomForBackup returns an error when the disk has no room for the files that a backup holds. Two segments are left to
// publishers.
func (s *Server) roomForBackup() error {
	if _, alarm := s.Hub.Storage().Alarms(); alarm && (s.Hub.Node().Alone() || s.Hub.Node().DiskFull()) {
		return errors.New("the disk is full, and a backup would hold back space: make room first")
	}
	if free, minimum := s.Free(), 2*s.Hub.Configuration().Storage.SegmentBytes; free >= 0 && free < minimum {
		return fmt.Errorf("the disk has %d MiB left, and a backup needs %d MiB, since it holds back space: make room first", free>>20, minimum>>20)
	}
	return nil
}

// counted counts the bytes that are read.
type counted struct {
	io.Reader
	read *atomic.Int64
}

func (c *counted) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.read.Add(int64(n))
	return n, err
}
