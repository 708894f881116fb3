package hub_test

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/backup"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

func (b *bench) askForBackup(query ...string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(http.MethodGet, "/v1/backup?"+strings.Join(query, "&"), nil), httptest.NewRecorder()
	r.RemoteAddr, r.Host = "127.0.0.1:1", "localhost"
	r.SetBasicAuth("guest", "guest")
	httpapi.New(httpapi.Options{Hub: b.hub, Logger: slog.New(slog.DiscardHandler), Free: func() int64 { return -1 }}).ServeHTTP(w, r)
	return w
}

// restoredDisk returns a disk with the journal of a backup, for open.
func (b *bench) restoredDisk() vfs.FS {
	disk := vfs.NewMemory()
	_, err := backup.Extract(b.askForBackup().Body, disk, "data", nil)
	check(b.T, err)
	names, err := disk.List("data/journal")
	check(b.T, err)
	for _, name := range names {
		check(b.T, disk.Rename("data/journal/"+name, "data/"+name))
	}
	return disk
}

// backUp asks a node for a backup. It returns the response, and the manifest and the journal of the archive in it.
func (n *failoverNode) backUp(query ...string) (w *httptest.ResponseRecorder, m backup.Manifest, journal string) {
	if w = n.askForBackup(query...); w.Code != http.StatusOK {
		return w, m, ""
	}
	disk := vfs.NewMemory()
	m, err := backup.Extract(w.Body, disk, "data", nil)
	check(n.T, err)
	names, err := disk.List("data/journal")
	check(n.T, err)
	var all strings.Builder
	for _, name := range names {
		f, err := disk.Open("data/journal/" + name)
		check(n.T, err)
		_, err = io.Copy(&all, io.NewSectionReader(f, 0, m.Bytes))
		check(n.T, err)
	}
	return w, m, all.String()
}

func TestBackupOfFollowerIsCurrentOrSaysSo(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		leader, behind := f.nodes[0], f.nodes[2]
		f.lead(leader)
		f.starveOf(behind, "t")
		leader.retain("t", "confirmed before")
		f.clients.Go(func() {
			time.Sleep(500 * time.Millisecond)
			f.heal()
		})
		if w, m, journal := behind.backUp(); w.Code != http.StatusOK || m.Behind != "" || !strings.Contains(journal, "confirmed before") {
			f.Errorf("the backup of a follower lacks a confirmed message: %d, %+v", w.Code, m)
		}
		f.isolate(2)
		if w, _, _ := behind.backUp(); w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "--stale") {
			f.Errorf("a node that is cut off does not refuse a backup: %d", w.Code)
		}
		if w, m, _ := behind.backUp("stale=true"); w.Code != http.StatusOK || m.Behind == "" || w.Header().Get(client.BackupBehind) != m.Behind {
			f.Errorf("the backup of a node that is cut off: %d, %+v, %v", w.Code, m, w.Header())
		}
	})
}

func TestJoiningNodeRefusesBackup(t *testing.T) {
	withSeeds(t, func(f *failover) {
		f.found()
		f.starved.Store(&replica{hubtest.Address(1), 1})
		joined := make(chan *failoverNode, 2)
		for _, number := range []int{1, 2} {
			f.clients.Go(func() { joined <- f.open(number, vfstest.NewCrash()) })
		}
		f.want([]int{0, 1, 2})
		for range 2 {
			n := <-joined
			f.nodes = append(f.nodes, n)
			if n.number != 1 {
				continue
			}
			time.Sleep(3 * time.Second)
			if w, _, _ := n.backUp(); w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "is joining") {
				f.Errorf("a node that lacks a shard answers %d", w.Code)
			}
			f.heal()
			hubtest.Patience.Until(f.T, "the node has joined", func() bool { return n.hub.Node().CheckReplicas() == nil })
		}
		hubtest.Patience.Until(f.T, "the members are settled", func() bool { return f.isSettled(3) })
		for _, n := range f.nodes[1:] {
			n.enter()
		}
		f.finish()
	})
}
