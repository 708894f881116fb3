package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/internal/testkit/closedport"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

// A site starts brokers with small segments on data directories.
type site struct {
	*testing.T
	config config.Config
}

func newSite(t *testing.T, member bool) *site {
	c := config.Default()
	c.Listeners = []string{"amqp://127.0.0.1:0"}
	c.Storage.SegmentBytes, c.Storage.Shards, c.Limits.MessageBytes = 16<<10, 1, 4<<10
	if member {
		c.Cluster.Name, c.Cluster.Certificates, c.Cluster.Address = "a", filepath.Join(t.TempDir(), "certs"), closedport.Reserve(t)
		c.Listeners = append(c.Listeners, "peer://"+c.Cluster.Address)
		if err := CreatePeerCertificates(c.Cluster.Certificates); err != nil {
			t.Fatal(err)
		}
	}
	return &site{t, c}
}

func (s *site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// run starts a broker, passes it to a function, and stops it. It returns the error of the start.
func (s *site) run(dir string, use func(*managed)) error {
	s.Helper()
	c := s.config
	c.DataDir = dir
	panics.Watch(s.T)
	b := &managed{Server: newServer(Options{Config: c, LogTo: io.Discard}), t: s.T}
	var ctx context.Context
	ctx, b.end = context.WithCancelCause(s.Context())
	err := b.start(ctx)
	if err == nil {
		use(b)
	}
	b.end(nil)
	s.check(b.stop())
	return err
}

// withChannel passes a channel with confirms to a function.
func (s *site) withChannel(b *managed, vhost string, use func(*amqp.Channel)) {
	conn := must(amqp.DialConfig("amqp://guest:guest@"+b.address("amqp"), amqp.Config{Vhost: vhost}))
	ch := must(conn.Channel())
	s.check(ch.Confirm(false))
	use(ch)
	s.check(conn.Close())
}

func storedBody(queue string, i int) []byte {
	return fmt.Appendf(nil, "message %03d of %s %s", i, queue, strings.Repeat(".", 2000))
}

// store has messages with the numbers from first to before end confirmed in a durable queue, each in an entry of its own.
func (s *site) store(b *managed, queue string, first, end int) {
	s.withChannel(b, "/", func(ch *amqp.Channel) {
		must(ch.QueueDeclare(queue, true, false, false, false, nil))
		for i := first; i < end; i++ {
			if !must(ch.PublishWithDeferredConfirm("", queue, false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: storedBody(queue, i)})).Wait() {
				s.Fatalf("message %d was refused", i)
			}
		}
	})
}

// take returns the numbers of the messages that a queue delivers.
func (s *site) take(b *managed, queue string) (numbers []int) {
	s.withChannel(b, "/", func(ch *amqp.Channel) {
		for d, ok, _ := ch.Get(queue, false); ok; d, ok, _ = ch.Get(queue, false) {
			var n int
			must(fmt.Sscanf(string(d.Body), "message %d", &n))
			numbers = append(numbers, n)
		}
	})
	return numbers
}

func (s *site) copyOf(dir string) string {
	to := s.TempDir()
	s.check(os.CopyFS(to, os.DirFS(dir)))
	return to
}

// filesIn returns the contents of the files below a directory by their paths.
func filesIn(dir string) map[string][]byte {
	all := make(map[string][]byte)
	fs.WalkDir(os.DirFS(dir), ".", func(path string, e fs.DirEntry, err error) error { //nolint:errcheck // it never returns an error
		if err == nil && !e.IsDir() {
			all[path], _ = os.ReadFile(filepath.Join(dir, path)) // a spare may have been renamed
		}
		return nil
	})
	return all
}

const storedMessages = 17

// history returns a data directory with storedMessages as a stop and a kill leave it, and copies of it with fewer messages.
func (s *site) history() (stopped, killed string, older []string) {
	stopped = s.TempDir()
	s.check(os.Mkdir(filepath.Join(stopped, journalFolder), 0o700)) // a founder need not listen for its cluster
	must(makeIdentity(stopped))
	s.check(passwordRecord{Format: passwordFormat}.write(stopped))
	s.check(restoreRecord{Source: "old", Finished: true}.write(stopped))
	stored := 0
	for _, end := range []int{2, storedMessages - 1, storedMessages} {
		s.check(s.run(stopped, func(b *managed) {
			s.store(b, "q", stored, end)
			if stored == 0 {
				b.hub.Storage().Checkpoint()
			}
			if stored = end; end == storedMessages {
				s.check(b.hub.Storage().RecordEnd(b.directoryID)) // as it does after witnessInterval
				killed = s.copyOf(stopped)
			}
		}))
		if end < storedMessages {
			older = append(older, s.copyOf(stopped))
		}
	}
	return stopped, killed, older
}

// spoilers returns the ways to spoil a file of a directory.
func spoilers(path string, files map[string][]byte, others map[string]string) map[string]func(dir string) error {
	replace := func(content []byte) func(string) error {
		return func(dir string) error { return os.WriteFile(filepath.Join(dir, path), content, 0o600) }
	}
	content := files[path]
	used := len(bytes.TrimRight(content, "\x00"))
	all := map[string]func(string) error{
		"missing":            func(dir string) error { return os.Remove(filepath.Join(dir, path)) },
		"empty":              replace(nil),
		"halved":             replace(content[:used/2]),
		"a byte shorter":     replace(content[:max(len(content)-1, 0)]),
		"with zeros for end": replace(append(slices.Clone(content[:used/2]), make([]byte, len(content)-used/2)...)),
	}
	for name, dir := range others {
		if other, err := os.ReadFile(filepath.Join(dir, path)); err == nil && !bytes.Equal(other, content) {
			all[name] = replace(other)
		}
	}
	for other := range files {
		if other > path && (!testing.Short() || filepath.Ext(other) == filepath.Ext(path)) {
			all["swapped with "+filepath.Base(other)] = func(dir string) error {
				return errors.Join(replace(files[other])(dir), os.WriteFile(filepath.Join(dir, other), content, 0o600))
			}
		}
	}
	return all
}

// TestEverySpoiledFile: whatever happens to one file, the broker starts with all messages, or refuses and names a remedy.
func TestEverySpoiledFile(t *testing.T) {
	for _, member := range []bool{false, true} {
		if member && testing.Short() {
			continue
		}
		s := newSite(t, member)
		stopped, killed, older := s.history()
		foreign, _, _ := s.history()
		others := map[string]string{"much older": older[0], "older": older[1], "of another directory": foreign}
		for state, dir := range map[string]string{"stopped": stopped, "killed": killed} {
			if dir == killed && testing.Short() {
				continue
			}
			files := filesIn(dir)
			for path := range files {
				if testing.Short() && !slices.Contains([]string{".seg", ".ckpt"}, filepath.Ext(path)) && path != identityFile {
					continue
				}
				for how, spoil := range spoilers(path, files, others) {
					spoiled := s.copyOf(dir)
					s.check(spoil(spoiled))
					what := fmt.Sprintf("member %t, %s, %s %s", member, state, path, how)
					salvages := !testing.Short() && (!member || dir == stopped) || how == "halved"
					intact := salvages && !s.expectSalvage(spoiled, what)
					if refused := s.expectAllOrRefusal(spoiled, what); refused && intact {
						t.Errorf("%s: the broker refuses a directory that check-data calls intact", what)
					}
				}
			}
			for _, pattern := range []string{"journal", "journal/*", "journal/*.seg"} {
				spoiled := s.copyOf(dir)
				for _, path := range must(filepath.Glob(filepath.Join(spoiled, pattern))) {
					s.check(os.RemoveAll(path))
				}
				s.expectAllOrRefusal(spoiled, fmt.Sprintf("member %t, %s, without %s", member, state, pattern))
			}
		}
	}
}

func (s *site) expectAllOrRefusal(dir, what string) (refused bool) {
	s.Helper()
	err := s.run(dir, func(b *managed) {
		if got := s.take(b, "q"); len(got) != storedMessages {
			s.Errorf("%s: the broker starts with the messages %v", what, got)
		}
	})
	remedies := []string{"turnstone check-data", "restore a backup", "put back the files", "delete it to keep", "restore again"}
	if err != nil && !slices.ContainsFunc(remedies, func(r string) bool { return strings.Contains(err.Error(), r) }) {
		s.Errorf("%s: the refusal has no remedy: %v", what, err)
	}
	return err != nil
}

func TestSetAsideIsDue(t *testing.T) {
	for _, c := range []struct {
		age                         time.Duration
		settled, full, quorum, want bool
	}{
		{time.Hour, true, false, true, false},
		{keepSetAside, true, false, true, true},
		{keepSetAside, false, false, true, false},
		{time.Second, false, true, true, true},
		{keepSetAside, false, true, false, false},
	} {
		if got := setAsideIsDue(c.age, c.settled, c.full, c.quorum); got != c.want {
			t.Errorf("%+v: %t", c, got)
		}
	}
}
