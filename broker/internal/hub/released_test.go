package hub_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
)

// A releasedDirectory describes a data directory that an earlier version wrote; see testdata/released/README.md.
type releasedDirectory struct {
	Made     int64    `json:"made"`               // in seconds since 1970
	User     string   `json:"user,omitempty"`     // of the clients; empty if there is no text with the contents
	Sessions []string `json:"sessions,omitempty"` // clients whose persistent sessions the contents list
	// Details means that the contents also list work queues, pending dead letters and documents.
	Details bool `json:"details,omitempty"`
	// Digests are those of the metadata and of each shard after recovery.
	Digests map[string]string `json:"digests"`
}

func releasedFile(name, suffix string) string {
	return filepath.Join("testdata", "released", name+suffix)
}

func readReleased(t *testing.T, name, suffix string) []byte {
	t.Helper()
	content, err := os.ReadFile(releasedFile(name, suffix))
	check(t, err)
	return content
}

// unpackReleased returns the description and the journal of a directory, an hour after it was made.
func unpackReleased(t *testing.T, name string) (r releasedDirectory, fs vfs.FS) {
	t.Helper()
	check(t, json.Unmarshal(readReleased(t, name, ".json"), &r))
	time.Sleep(time.Until(time.Unix(r.Made, 0).Add(time.Hour)))
	return r, unpack(t, name)
}

// releasedDisk returns a disk that has the journal of a released archive.
func releasedDisk(t *testing.T, name string) *vfstest.Crash {
	t.Helper()
	disk := vfstest.NewCrash()
	for file, content := range fileContents(t, unpack(t, name)) {
		check(t, write(disk, "data/"+file, strings.NewReader(content)))
	}
	check(t, disk.SyncDir("data"))
	return disk
}

// recoveredDigests starts and stops a broker, and returns the digests of its metadata and of each shard after recovery.
func recoveredDigests(t *testing.T, fs vfs.FS) map[string]string {
	t.Helper()
	var log bytes.Buffer
	logger := digests.Logger(t, fs, slog.NewJSONHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	h, err := hub.Open(hub.Options{Config: small(), FS: fs, Dir: "data", Formats: bodyFormats{}, Logger: logger})
	check(t, err)
	digests := map[string]string{"metadata": metadataDigest(h)}
	check(t, h.Close(t.Context()))
	for text := range bytes.Lines(log.Bytes()) {
		var line struct {
			Msg, Digest, When string
			Shard             int
		}
		if json.Unmarshal(text, &line) == nil && line.Msg == "shard digest" && line.When == "recovered" {
			digests[fmt.Sprint("shard ", line.Shard)] = line.Digest
		}
	}
	return digests
}

func metadataDigest(h *hub.Hub) string {
	objects, revision := h.Catalog().List("", "")
	sum := sha256.New()
	fmt.Fprintln(sum, revision)
	for _, o := range objects {
		fmt.Fprintf(sum, "%s %q %q %q %d %d %s\n", o.Kind, o.VirtualHost, o.Name, o.Owner, o.ID, o.Revision, o.Spec)
	}
	return hex.EncodeToString(sum.Sum(nil))
}

// openAs opens a broker that has a user, and waits until expired data is removed.
func openAs(t *testing.T, user string, fs vfs.FS) *bench {
	t.Helper()
	b := begin(t, fs, small())
	b.access = b.login(user, "", "/")
	time.Sleep(5 * time.Second)
	return b
}

// TestReleasedData replays each directory to its digests, and compares its contents with the data that its clients stored.
func TestReleasedData(t *testing.T) {
	archives, err := filepath.Glob(releasedFile("*", ".tar.gz"))
	if err != nil || len(archives) == 0 {
		t.Fatalf("%d archives: %v", len(archives), err)
	}
	for _, archive := range archives {
		name := strings.TrimSuffix(filepath.Base(archive), ".tar.gz")
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, fs := unpackReleased(t, name)
				if got := recoveredDigests(t, unpack(t, name)); !maps.Equal(got, r.Digests) {
					t.Errorf("digests %v, want %v", got, r.Digests)
				}
				if r.User != "" {
					r.checkContents(t, fs, string(readReleased(t, name, ".txt")))
				}
			})
		})
	}
}

// checkContents compares the contents of a directory with a text, after the first start and after another one.
func (r *releasedDirectory) checkContents(t *testing.T, fs vfs.FS, want string) {
	t.Helper()
	for range 2 {
		b := openAs(t, r.User, fs)
		b.expectLevel(feature.Supported)
		compareLines(t, r.contents(b), want)
		if err := b.hub.Audit(); err != nil {
			t.Error(err)
		}
		b.close()
	}
}

// TestReleasedDelays lets the day pass after which delayed messages and a will of an older version are due.
func TestReleasedDelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, fs := unpackReleased(t, "everything")
		b := openAs(t, r.User, fs)
		time.Sleep(24 * time.Hour)
		if got, want := b.browse("later"), []string{`"1 in a day"`, `"2 in a day"`}; !slices.Equal(got, want) {
			t.Errorf("queue has %s, want %s", got, want)
		}
		s := newSink()
		b.connects("ann", "phone", s)
		synctest.Wait()
		for _, want := range []string{"1 delayed fire", "mortal is dead", "2 delayed fire"} {
			if !slices.Contains(s.bodies, want) {
				t.Errorf("%q was not delivered", want)
			}
		}
	})
}

// contents returns the text that a directory's broker should match.
func (r *releasedDirectory) contents(b *bench) string {
	b.Helper()
	if r.Details {
		return b.details() + b.contents(r.Sessions)
	}
	return b.contents(r.Sessions)
}

// details lists pending dead letters, the states of messages and groups in work queues, sub-queues, and the versions of documents.
func (b *bench) details() string {
	b.Helper()
	var text strings.Builder
	for _, q := range b.host.Queues.AppendWithSubQueues(nil) {
		if n := q.Metrics().DeadLetters; n > 0 {
			fmt.Fprintln(&text, "Pending dead letters of", q.Name(), n)
		}
		switch {
		case strings.HasPrefix(q.Name(), "work"):
			all, err := peekAll(q)
			check(b.T, err)
			for _, p := range all {
				fmt.Fprintln(&text, "Message of", q.Name(), nameOf(p.Message), p.State)
			}
		case strings.HasPrefix(q.Name(), "grouped"):
			state, err := q.Work().GroupState("a", 0)
			check(b.T, err)
			fmt.Fprintf(&text, "Group state of %s %q\n", q.Name(), state)
		}
	}
	for owner, err := range b.host.Documents().Owners(b.Context(), counters, "") {
		check(b.T, err)
		version, err := versionOf(b.Context(), b.host, owner)
		check(b.T, err)
		fmt.Fprintln(&text, "Document of", owner, "version", version)
	}
	return text.String()
}

// contents lists a broker's state: objects, messages of queues, retained messages with their first word, and sessions.
func (b *bench) contents(sessions []string) string {
	b.Helper()
	var text strings.Builder
	objects, _ := b.hub.Catalog().List("", "")
	for _, o := range objects {
		spec := string(o.Spec)
		if o.Kind == object.KindUser {
			spec = "" // its hash has a salt
		}
		fmt.Fprintln(&text, strings.TrimSpace(fmt.Sprintf("%s %q %q %s", o.Kind, o.VirtualHost, o.Name, spec)))
	}
	for _, q := range b.hub.Inspect("/") {
		if !q.Session && !strings.HasPrefix(q.Name, "grouped") { // a queue with exclusive groups cannot be browsed
			fmt.Fprintln(&text, "Messages of", q.Name, b.browse(q.Name))
		}
	}
	reader, _ := b.session("reader", true, newSink())
	for _, m := range findMessages(reader, "state/#") {
		value, _, _ := strings.Cut(string(m.Payload), " ")
		fmt.Fprintln(&text, "Retained", m.Topic(), value)
	}
	if err := reader.Close(b.Context()); err != nil {
		b.Fatal(err)
	}
	for _, client := range sessions {
		s := newSink()
		st, present := b.connects(b.access.User(), client, s)
		synctest.Wait()
		var subs []string
		for _, sub := range st.Subscriptions() {
			subs = append(subs, fmt.Sprintf("{%s {%d %t %t %d}}", sub.Filter, sub.QoS, sub.NoLocal, sub.RetainAsPublished, sub.SubscriptionID))
		}
		fmt.Fprintf(&text, "Session %s present %t, subscriptions %v, took packet 7 %t, messages %q\n", client, present, subs, st.HasPacketID(7), s.bodies)
		if err := st.Close(b.Context()); err != nil {
			b.Fatal(err)
		}
	}
	return text.String()
}

// browse returns the messages of a queue with their priorities and how often they came back. It takes none.
func (b *bench) browse(name string) (all []string) {
	b.Helper()
	s := newSink()
	c := b.consume(name, s, hub.ConsumerOptions{Browse: true})
	defer c.Close()
	synctest.Wait()
	for i, d := range s.got {
		m := fmt.Sprintf("%.40q", s.bodies[i])
		if d.Priority > 0 {
			m += fmt.Sprint(" priority ", d.Priority)
		}
		if d.Count > 0 {
			m += fmt.Sprint(" returned ", d.Count)
		}
		all = append(all, m)
	}
	return all
}

// compareLines reports lines that one of two texts alone has.
func compareLines(t *testing.T, got, want string) {
	t.Helper()
	lines := make(map[string]int)
	for line := range strings.Lines(got) {
		lines[line]++
	}
	for line := range strings.Lines(want) {
		lines[line]--
	}
	for _, line := range slices.Sorted(maps.Keys(lines)) {
		switch n := lines[line]; {
		case n > 0:
			t.Errorf("unexpected: %s", line)
		case n < 0:
			t.Errorf("missing: %s", line)
		}
	}
}
