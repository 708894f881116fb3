package server

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/offline"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// salvage checks a directory, which must stay as it is, and returns the result with the salvaged directory.
func (s *site) salvage(dir, what string) (Checked, string) {
	s.Helper()
	before, to := filesIn(dir), filepath.Join(s.TempDir(), "new")
	c, err := CheckData(CheckOptions{Dir: dir, Salvage: to})
	if err != nil {
		s.Fatalf("%s: %v", what, err)
	}
	if !maps.EqualFunc(before, filesIn(dir), bytes.Equal) {
		s.Errorf("%s: the check has changed the directory", what)
	}
	if again, err := CheckData(CheckOptions{Dir: to}); err != nil || len(again.Damage) > 0 || again.Messages != c.Messages {
		s.Errorf("%s: the salvaged directory has %+v: %v", what, again, err)
	}
	return c, to
}

// expectSalvage checks that a salvaged directory starts with as many messages as were reported, and that no loss is silent.
func (s *site) expectSalvage(dir, what string) (damaged bool) {
	s.Helper()
	c, to := s.salvage(dir, what)
	err := s.run(to, func(b *managed) {
		if n := b.hub.Totals().Ready; n != c.Messages || n < storedMessages && (len(c.Lost) == 0 || len(c.Damage) == 0) {
			s.Errorf("%s: the broker has %d messages after %+v", what, n, c)
		}
	})
	if err != nil {
		s.Errorf("%s: the salvaged directory does not start: %v", what, err)
	}
	return len(c.Damage) > 0
}

// flipText changes a bit of the first stored copy of a text.
func (s *site) flipText(dir, pattern, text string) {
	s.Helper()
	for _, path := range must(filepath.Glob(filepath.Join(dir, journalFolder, pattern))) {
		content := must(os.ReadFile(path))
		if at := bytes.Index(content, []byte(text)); at >= 0 {
			content[at] ^= 1
			s.check(os.WriteFile(path, content, 0o600))
			return
		}
	}
	s.Fatalf("%q is not stored", text)
}

func TestSalvageNamesTheLosses(t *testing.T) {
	s, dir := newSite(t, false), t.TempDir()
	s.check(s.run(dir, func(b *managed) {
		s.store(b, "early", 0, 10)
		b.hub.Storage().Checkpoint()
		s.store(b, "middle", 0, 3)
		s.store(b, "late", 0, 2)
	}))
	for _, c := range []struct {
		name, files, text string
		lost              []string
		queues            map[string]int
		unknown           []int // numbers of messages in the queues of the virtual host "salvaged"
	}{
		{"a body before the checkpoint", "*.seg", "message 001 of early", []string{`1 message of queue "early" in vhost "/"`}, map[string]int{"early": 9, "middle": 3, "late": 2}, nil},
		{"a body after it", "*.seg", "message 001 of middle", []string{"1 entry of shard 0", `queue "middle"`, ".seg, bytes "}, map[string]int{"early": 10, "middle": 2, "late": 2}, nil},
		{"the checkpoint of a shard", "1-*.ckpt", "TSNC", nil, map[string]int{"early": 10, "middle": 3, "late": 2}, nil},
		{"the checkpoint of the metadata", "0-*.ckpt", "early", nil, map[string]int{"early": 10, "middle": 3, "late": 2}, nil},
		{"a declaration", "*.seg", `"middle"`, []string{"1 entry of the metadata", "has its 3 messages", "has its 2 messages"}, map[string]int{"early": 10, "late": 0}, []int{3, 2}},
	} {
		spoiled := s.copyOf(dir)
		s.flipText(spoiled, c.files, c.text)
		checked, to := s.salvage(spoiled, c.name)
		lost := strings.Join(checked.Lost, "\n")
		if len(checked.Damage) != 1 || (lost == "") != (c.lost == nil) || slices.ContainsFunc(c.lost, func(part string) bool { return !strings.Contains(lost, part) }) {
			t.Errorf("%s: damage %q, lost:\n%s", c.name, checked.Damage, lost)
		}
		s.check(s.run(to, func(b *managed) {
			for queue, want := range c.queues {
				if got := s.take(b, queue); len(got) != want || !slices.IsSorted(got) {
					t.Errorf("%s: queue %s has %v", c.name, queue, got)
				}
			}
			var unknown []int
			for _, q := range b.hub.Inspect(offline.SalvagedVirtualHost) {
				unknown = append(unknown, q.Ready)
			}
			if slices.Sort(unknown); fmt.Sprint(unknown) != fmt.Sprint(slices.Sorted(slices.Values(c.unknown))) {
				t.Errorf("%s: the unknown queues have %v messages", c.name, unknown)
			}
		}))
	}
}

// TestSalvageWithoutAVirtualHost: the objects in a lost virtual host are listed, and their messages are kept.
func TestSalvageWithoutAVirtualHost(t *testing.T) {
	s, dir := newSite(t, false), t.TempDir()
	s.config.Storage.Shards = 4
	s.check(s.run(dir, func(b *managed) {
		b.put(object.KindVirtualHost, "", "tenant", object.VirtualHostSpec{})
		b.put(object.KindQueue, "tenant", "jobs", object.QueueSpec{Durable: true})
		for _, name := range []string{"a", "b", "c"} {
			s.store(b, name, 0, 2)
		}
	}))
	s.flipText(dir, "*.seg", `"tenant"`)
	c, to := s.salvage(dir, "virtual host")
	if !slices.ContainsFunc(c.Lost, func(line string) bool { return strings.Contains(line, "jobs") && strings.Contains(line, "lost object") }) {
		t.Errorf("lost: %q", c.Lost)
	}
	s.check(s.run(to, func(b *managed) {
		n := 0
		for _, q := range b.hub.Inspect(offline.SalvagedVirtualHost) {
			n += q.Ready
		}
		if n != 6 {
			t.Errorf("%d messages are left", n)
		}
	}))
}

// TestSalvageOfAMemberWithoutItsRoster: the new directory starts as a cluster of one.
func TestSalvageOfAMemberWithoutItsRoster(t *testing.T) {
	s := newSite(t, true)
	dir, _, _ := s.history()
	for _, pattern := range []string{"0-*.ckpt", "*1.seg"} {
		s.check(os.Remove(must(filepath.Glob(filepath.Join(dir, journalFolder, pattern)))[0]))
	}
	s.expectSalvage(dir, "without a roster")
}

func TestCheckDataRefuses(t *testing.T) {
	s, dir := newSite(t, false), t.TempDir()
	expect := func(o CheckOptions, want string) {
		t.Helper()
		if _, err := CheckData(o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", o, err, want)
		}
	}
	expect(CheckOptions{Dir: dir}, "has no folder journal")
	s.check(s.run(dir, func(*managed) { expect(CheckOptions{Dir: dir}, "is in use by process") }))
	expect(CheckOptions{Dir: dir, Salvage: filepath.Join(dir, "new")}, "must not be changed")
	expect(CheckOptions{Dir: dir, Salvage: s.copyOf(dir)}, "is not empty")
	s.check(os.WriteFile(filepath.Join(dir, identityFile), []byte(`{"format":2}`), 0o600))
	expect(CheckOptions{Dir: dir}, "written by a newer version")
}
