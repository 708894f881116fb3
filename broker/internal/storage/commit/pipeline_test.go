package commit_test

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

// text is a state that records the results of its operations. Its log has their names.
type text struct {
	*commit.Pipeline[*text]
	happened []string
	refused  []string // records that were offered again
	effects  int      // that are left to do
}

func (t *text) HasEffects() bool { return t.effects > 0 }
func (t *text) RunEffects()      { t.effects = 0 }
func (*text) Proposing(int64)    {}
func (*text) Flush()             {}
func (t *text) Stopped()         { t.note("stopped") }
func (t *text) Refused(_ int64, _ error, records []byte, _ journal.Durability) {
	if records != nil {
		t.refused = append(t.refused, string(records))
	}
}
func (t *text) note(format string, args ...any) {
	t.happened = append(t.happened, fmt.Sprintf(format, args...))
}

func (t *text) Apply(e raftgroup.Entry, proposed any) {
	if !t.Applied(e, proposed) {
		t.note("read %q", e.Data[1:])
	}
}
func (*text) Restore(*raftgroup.Group, *raftgroup.CheckpointReader) error { return nil }
func (*text) Capture() func(*raftgroup.CheckpointWriter) error            { return nil }

// write writes its name, and records the result.
type write struct {
	name    string
	message bool // the record has a message
	lazy    bool // no caller waits for it
	repeats bool // when it is refused for a message beside it
}

func (w write) Size() int64 { return int64(len(w.name)) }
func (w write) Abandon()    {}
func (w write) Run(t *text, now int64) {
	entry, _ := t.Write(now, journal.Always)
	*entry = append(*entry, w.name...)
	if w.message {
		t.SetHasMessages()
	}
	if w.lazy {
		t.OnLazyCommit(w)
	} else {
		t.OnCommit(w)
	}
}
func (w write) Commit(t *text, _ int64, _ uint64) { t.note("%s is durable", w.name) }
func (w write) Fail(t *text, err error) {
	if w.repeats && commit.Repeats(err) {
		w.Run(t, 0)
		return
	}
	t.note("%s was refused", w.name)
}

// start runs a text on a disk.
func start(t *testing.T, disk vfs.FS) (s *text, stop func()) {
	j, err := journal.Open(journal.Options{FS: disk, Dir: "log", SegmentBytes: 1 << 20, OnFatal: func(err error) { t.Error(err) }})
	if err != nil {
		t.Fatal(err)
	}
	store, err := raftgroup.Open(raftgroup.Options{FS: disk, Dir: "log", Journal: j})
	if err != nil {
		t.Fatal(err)
	}
	s = &text{}
	s.Pipeline = commit.New(s, func() int64 { return 0 }, func() int64 { return 1 << 20 })
	if err := s.Join(store, raftgroup.GroupOptions{ID: 1, Machine: s, Replica: 1, Voters: []uint64{1}}); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(store.Replay(s.Group()), s.Group().Start()); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { // ends with Close
		defer close(ended)
		s.Run()
	}()
	<-s.Leads()
	return s, func() {
		s.Close()
		<-ended
		if err := j.Close(); err != nil {
			t.Error(err)
		}
	}
}

func (t *text) expect(tt *testing.T, want ...string) {
	tt.Helper()
	if !slices.Equal(t.happened, want) {
		tt.Errorf("happened: %q, want %q", t.happened, want)
	}
	t.happened = nil
}

// TestActionsRunInOrder: operations taken together form one entry, and a later start reads it as it was written.
func TestActionsRunInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMemory()
		s, stop := start(t, disk)
		s.Ask(func(s *text) {
			for _, name := range []string{"a", "b", "c"} {
				write{name: name, lazy: name == "b"}.Run(s, 0)
			}
		})
		synctest.Wait()
		s.expect(t, "a is durable", "b is durable", "c is durable")
		stop()
		s.expect(t, "stopped")
		s, stop = start(t, disk)
		s.expect(t, `read "abc"`)
		stop()
	})
}

// TestLazyActionsWaitForCompany: an operation that no caller waits for is written with the next entry, or a little later.
func TestLazyActionsWaitForCompany(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, stop := start(t, vfs.NewMemory())
		defer stop()
		s.Post(write{name: "lazy", lazy: true})
		synctest.Wait()
		s.Ask(func(s *text) { s.expect(t) })
		s.Post(write{name: "urgent"})
		synctest.Wait()
		s.expect(t, "lazy is durable", "urgent is durable")
	})
}

// TestLazyActionsWaitTheirOwnInterval: the timer of an entry that has found company does not hurry a later one.
func TestLazyActionsWaitTheirOwnInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, stop := start(t, vfs.NewMemory())
		defer stop()
		after := func(d time.Duration, want ...string) {
			time.Sleep(d)
			synctest.Wait()
			s.Ask(func(s *text) { s.expect(t, want...) })
		}
		s.Post(write{name: "early", lazy: true})
		after(4 * time.Millisecond)
		s.Post(write{name: "urgent"})
		after(0, "early is durable", "urgent is durable")
		s.Post(write{name: "late", lazy: true})
		after(4 * time.Millisecond)
		after(time.Millisecond, "late is durable")
	})
}

// TestFullDiskRefusesMessagesAlone: an entry with messages is refused on a full disk, and its other records are written again.
func TestFullDiskRefusesMessagesAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewFaulty(vfs.NewMemory())
		s, stop := start(t, disk)
		defer stop()
		disk.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
		big := write{name: string(make([]byte, 200<<10)), message: true}
		for len(s.refused) == 0 {
			s.Post(big)
			synctest.Wait()
		}
		s.happened, s.refused = nil, nil
		s.Ask(func(s *text) {
			write{name: "message", message: true}.Run(s, 0)
			write{name: "settled", repeats: true}.Run(s, 0)
		})
		synctest.Wait()
		s.expect(t, "message was refused", "settled is durable")
		if want := []string{"\x00messagesettled"}; !slices.Equal(s.refused, want) {
			t.Errorf("offered again: %q, want %q", s.refused, want)
		}
	})
}

// TestQuiesceWaitsForTheLog: it returns when everything is applied, and gives up when the disk hangs.
func TestQuiesceWaitsForTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewFaulty(vfs.NewMemory())
		s, stop := start(t, disk)
		defer stop()
		quiesce := func() (rests bool) {
			s.Ask(func(s *text) {
				write{name: "x", lazy: true}.Run(s, 0)
				rests = s.Quiesce()
			})
			return rests
		}
		if !quiesce() {
			t.Error("the state does not rest")
		}
		s.expect(t, "x is durable")
		hang := make(chan struct{})
		disk.Inject(vfstest.Fault{Op: vfstest.OpSync, Times: 1, Hang: hang})
		if quiesce() {
			t.Error("the state rests while the disk hangs")
		}
		close(hang)
		synctest.Wait()
		s.expect(t, "x is durable")
	})
}

// bulk writes a quarter of a MiB.
type bulk struct{ ran *int }

func (bulk) Size() int64 { return commit.MaxEntry }
func (bulk) Abandon()    {}
func (b bulk) Run(t *text, now int64) {
	entry, _ := t.Write(now, journal.Always)
	*entry = append(*entry, make([]byte, commit.MaxEntry)...)
	t.Propose(now)
	*b.ran++
}

// TestCongestionHoldsPublishersBack: they wait for a disk that hangs, while the group still gets its ticks.
func TestCongestionHoldsPublishersBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const total = 70 << 20 / commit.MaxEntry
		disk, hang := vfstest.NewFaulty(vfs.NewMemory()), make(chan struct{})
		s, stop := start(t, disk)
		defer stop()
		disk.Inject(vfstest.Fault{Op: vfstest.OpSync, Hang: hang})
		posted, ran, ticked := 0, 0, false
		go func() { // ends when the disk goes on
			for ; posted < total; posted++ {
				s.Post(bulk{&ran})
			}
		}()
		synctest.Wait()
		before := ran
		s.PostToGroup(func(*raftgroup.Group) { ticked = true })
		synctest.Wait()
		if posted == total || ran != before || !ticked {
			t.Errorf("%d of %d were posted; %d ran before the tick, %d after it; ticked: %t", posted, total, before, ran, ticked)
		}
		close(hang)
		synctest.Wait()
		if ran != total {
			t.Errorf("%d of %d ran in the end", ran, total)
		}
	})
}
