// Package digests checks in tests that the state of a broker's shards follows from their log: the digests that a shard logs at
// debug level are equal after the same entry, whether the broker lived through it or read it at a start.
// A broker with a Logger also feeds every entry to a detached replica of its shard, and compares the two after each.
package digests

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

// message is that of the lines with digests.
const message = "shard digest"

// difference is the message of a shard whose state differs from that of its detached replica.
const difference = "shard differs from its replica"

// A Directory holds the digests that shards reported for one data directory. The zero Directory is ready for use.
type Directory struct {
	mu       sync.Mutex
	reports  map[[2]uint64]report // guarded by mu; by shard and index
	compared int                  // guarded by mu
}

type report struct{ digest, when string }

// Check compares the digest of a shard after an entry with the one reported before.
func (d *Directory) Check(shard int, index uint64, digest, when string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.reports == nil {
		d.reports = make(map[[2]uint64]report)
	}
	at := [2]uint64{uint64(shard), index}
	before, known := d.reports[at]
	d.reports[at] = report{digest, when}
	if known && when == "recovered" {
		d.compared++
	}
	if known && before.digest != digest {
		return fmt.Errorf("shard %d has another state after entry %d: digest %s when it %s, before %s when it %s", shard, index, digest, when, before.digest, before.when)
	}
	return nil
}

// CheckLine is Check for a line of a log in JSON. It ignores lines that have no digest.
func (d *Directory) CheckLine(text []byte) error {
	var line struct {
		Msg, Digest, When string
		Shard             int
		Index             uint64
	}
	if json.Unmarshal(text, &line) != nil || line.Msg != message {
		return nil
	}
	return d.Check(line.Shard, line.Index, line.Digest, line.When)
}

// Compared returns how many digests after a start were compared with one before it. A shard that is killed in the middle
// of its work has logged none for its last entry.
func (d *Directory) Compared() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.compared
}

// directories has the *Directory of each disk, until the test ends that used it first.
var directories sync.Map

// Of returns the Directory of a disk: a file system, or the path of a data directory.
func Of(t testing.TB, disk any) *Directory {
	d, known := directories.LoadOrStore(disk, new(Directory))
	if !known {
		t.Cleanup(func() { directories.Delete(disk) })
	}
	return d.(*Directory)
}

// Logger returns a logger for a broker on a disk, which checks the digests of its shards and passes everything on to the next
// handler, if there is one. The test also fails if the broker recovers from a panic.
func Logger(t testing.TB, disk any, next slog.Handler) *slog.Logger {
	panics.Watch(t)
	if next == nil {
		next = slog.DiscardHandler
	}
	return slog.New(&handler{Handler: next, t: t, directory: Of(t, disk)})
}

// Copy makes the digests of one disk count for another one, which is a copy of it as it is now.
func Copy(t testing.TB, from, to any) {
	d := Of(t, from)
	d.mu.Lock()
	defer d.mu.Unlock()
	Of(t, to).reports = maps.Clone(d.reports)
}

type handler struct {
	slog.Handler
	t         testing.TB
	directory *Directory
}

// Enabled switches on the digests, at debug level, and the replicas, below it.
func (h *handler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelDebug || !exceptionOf(h.t).noReplicas
}

// fail reports a difference.
func (h *handler) fail(what any) {
	if found := exceptionOf(h.t).found; found != nil {
		found.Store(true)
		return
	}
	h.t.Error(what)
}

func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &handler{h.Handler.WithAttrs(attrs), h.t, h.directory}
}

func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{h.Handler.WithGroup(name), h.t, h.directory}
}

func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	if r.Message == difference {
		text := r.Message
		for a := range r.Attrs {
			text += "\n" + a.String()
		}
		h.fail(text)
	}
	if r.Message == message {
		values := make(map[string]slog.Value)
		for a := range r.Attrs {
			values[a.Key] = a.Value
		}
		if err := h.directory.Check(int(values["shard"].Int64()), values["index"].Uint64(), values["digest"].String(), values["when"].String()); err != nil {
			h.fail(err)
		}
	}
	if !h.Handler.Enabled(ctx, r.Level) {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

// An exception changes the checks for one test and its subtests.
type exception struct {
	noReplicas bool
	found      *atomic.Bool // takes differences in place of the test
}

// exceptions has an exception by the name of its test.
var exceptions sync.Map

func except(t testing.TB, e exception) {
	exceptions.Store(t.Name(), e)
	t.Cleanup(func() { exceptions.Delete(t.Name()) })
}

func exceptionOf(t testing.TB) exception {
	for name := t.Name(); name != "." && name != "/"; name = path.Dir(name) {
		if e, ok := exceptions.Load(name); ok {
			return e.(exception)
		}
	}
	_, measures := t.(*testing.B)
	return exception{noReplicas: measures}
}

// WithoutReplicas switches the detached replicas off for the brokers that a test opens afterwards. It is for tests that
// measure memory or allocations, to which the replicas would add. Benchmarks never have them.
func WithoutReplicas(t testing.TB) { except(t, exception{noReplicas: true}) }

// ExpectDifference keeps differences from failing a test that has broken the broker on purpose. Found reports whether there was one.
func ExpectDifference(t testing.TB) (found func() bool) {
	e := exception{found: new(atomic.Bool)}
	except(t, e)
	return e.found.Load
}
