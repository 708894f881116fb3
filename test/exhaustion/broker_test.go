package exhaustion

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
)

const (
	administrator = "root"
	password      = "secret" // of all users

	// runtimeShare is the percentage of a container's limit that the broker gives to the Go runtime. From a GOMEMLIMIT it infers that limit.
	runtimeShare = 90

	// backlogLimit keeps stalled queues from filling the share of a large disk.
	backlogLimit = "limits: {backlogBytes: 268435456}\n"

	maxDiskBytes   = 8 << 30
	maxFailures    = 5 // that are reported for one broker, beside too much memory
	sampleInterval = 50 * time.Millisecond
	adminTimeout   = time.Minute
)

// A broker is the program under test, with a watcher that takes the place of a control group: it needs no privileges, and can save a
// heap profile before it ends the process. It counts anonymous memory, not the kernel's buffers and caches.
type broker struct {
	*loopback.Node
	t     *testing.T
	dir   string
	admin *client.Client
	began time.Time

	life     context.Context // ends when the process has exceeded a limit, has ended, or is about to be killed
	endLife  context.CancelFunc
	watchers sync.WaitGroup
	peak     int64 // bytes; the watcher's until it has ended
	exceeded bool  // the same
	metrics  atomic.Pointer[string]
	failures atomic.Int32
}

// startBroker starts a broker with the default limits, and creates the users and virtual hosts.
func startBroker(t *testing.T) *broker {
	dir, err := os.MkdirTemp(*keep, "exhaustion-"+filepath.Base(t.Name())+"-")
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOMEMLIMIT", fmt.Sprint(*limitMiB*mib/100*runtimeShare))
	t.Setenv("GOGC", "")
	t.Setenv("GODEBUG", "")
	configuration := filepath.Join(dir, "turnstone.yaml")
	testfile.Write(t, configuration, slices.Concat([]byte(backlogLimit), serviceBusConfiguration(), fleetConfiguration(), activeMQConfiguration()))
	single, err := loopback.Start(t.Context(), loopback.Options{
		Program: *program, Dir: dir, Size: 1, Standalone: true, Schemes: []string{"mqtt", "amqp", "sb", "iot", "stomp", "openwire"},
		User: administrator, Password: password, Args: []string{"--config", configuration, "--user", administrator + ":" + password},
	})
	if err != nil {
		t.Fatal(err)
	}
	b := &broker{Node: single.Nodes[0], t: t, dir: dir, began: time.Now()}
	b.watch()
	t.Cleanup(b.close)
	if b.admin, err = client.New(client.Options{URL: "http://" + b.Address("http"), User: administrator, Password: password}); err != nil {
		t.Fatal(err)
	}
	err = errors.Join(b.addUser(bystanderName), b.addHost(bystanderName, bystanderName))
	for i := range tenants {
		err = errors.Join(err, b.addUser(userName(i)))
	}
	for i := range tenants {
		err = errors.Join(err, b.addGreedyHost(i))
	}
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func (b *broker) data() string { return filepath.Join(b.dir, b.Name) }

func (b *broker) close() {
	b.endLife()
	b.watchers.Wait()
	b.Kill()
	unwanted := b.dir
	if b.t.Failed() || *keep != "" {
		b.t.Logf("the broker's log and profiles are in %s; see go tool pprof -top FILE", b.dir)
		unwanted = b.data()
	}
	if err := os.RemoveAll(unwanted); err != nil {
		b.t.Error(err)
	}
}

// apply makes one change as the administrator. Without a spec, it deletes the object.
func (b *broker) apply(kind object.Kind, host, name string, spec any) (err error) {
	change := object.Change{Object: object.Object{Key: object.Key{Kind: kind, VirtualHost: host, Name: name}}}
	if spec == nil {
		change.Delete = object.DeleteAlways
	} else if change.Object, err = object.New(kind, host, name, spec); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(b.life, adminTimeout)
	defer cancel()
	response, err := b.admin.Apply(ctx, client.ApplyRequest{Owner: "*", Changes: []object.Change{change}})
	if err == nil && response.Results[0].Reason != "" {
		err = errors.New(response.Results[0].Message)
	}
	if err != nil {
		return fmt.Errorf("apply %s %q: %w", kind, name, err)
	}
	return nil
}

func (b *broker) addUser(name string) error {
	return b.apply(object.KindUser, "", name, object.UserSpec{Password: password, PrimaryKey: accessKey, Tags: []string{"policymaker"}})
}

func (b *broker) addHost(name string, users ...string) error {
	err := b.apply(object.KindVirtualHost, "", name, object.VirtualHostSpec{})
	for _, user := range users {
		err = errors.Join(err, b.apply(object.KindPermission, name, user, object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"}))
	}
	return err
}

func (b *broker) addGreedyHost(i int) error {
	var users []string
	for u := range tenants {
		users = append(users, userName(u))
	}
	return b.addHost(hostName(i), users...)
}

// watch starts the watchers of a new process, which end with b.life.
func (b *broker) watch() {
	b.life, b.endLife = context.WithCancel(context.Background())
	b.peak = 0
	b.metrics.Store(new(string))
	b.watchers.Go(func() {
		defer b.endLife()
		for b.checkMemory() && sleep(b.life, sampleInterval) {
		}
	})
	b.watchers.Go(func() {
		for sleep(b.life, time.Second) {
			b.readMetrics()
			if size := sizeOf(b.data()); size > maxDiskBytes {
				b.fail("the data directory has %d MiB", size/mib)
				b.endLife()
			}
		}
	})
}

// checkMemory reports whether the process lives, and has always been within its limit.
func (b *broker) checkMemory() bool {
	if b.Ended() {
		b.exceeded = true
		b.fail("the broker has ended; %s", b.LogTail())
		return false
	}
	b.peak = max(b.peak, peakAnonymous(b.PID()))
	if b.exceeded = b.peak > *limitMiB*mib; b.exceeded {
		b.fail("the broker has %d MiB, and its limit is %d MiB", b.peak/mib, *limitMiB)
	}
	return !b.exceeded
}

// isBeyondLimit reports whether the process has ever had too much memory, which ends the run.
func (b *broker) isBeyondLimit() bool { return peakAnonymous(b.PID()) > *limitMiB*mib }

// peakAnonymous returns the highest resident memory of a process without its mapped files, or 0 if it has ended.
func peakAnonymous(pid int) (bytes int64) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0
	}
	signs := map[string]int64{"VmHWM:": 1, "RssFile:": -1}
	for line := range strings.Lines(string(status)) {
		if f := strings.Fields(line); len(f) > 1 {
			if n, err := strconv.ParseInt(f[1], 10, 64); err == nil {
				bytes += signs[f[0]] * n * kib
			}
		}
	}
	return bytes
}

// sizeOf returns the bytes of the files below a directory that do not vanish meanwhile.
func sizeOf(dir string) (bytes int64) {
	filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { //nolint:errcheck // the function returns no error
		if info, err := os.Stat(path); err == nil {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}

// readMetrics keeps the metrics of memory that are not zero, or the previous ones if the broker does not respond.
func (b *broker) readMetrics() {
	ctx, cancel := context.WithTimeout(context.Background(), *patience)
	defer cancel()
	text, err := b.Get(ctx, "/metrics")
	if err != nil {
		return
	}
	var kept string
	for line := range strings.Lines(string(text)) {
		if (strings.HasPrefix(line, "turnstone_memory_") || strings.HasPrefix(line, "turnstone_alarm_")) && !strings.HasSuffix(line, " 0\n") {
			kept += "\n" + strings.TrimSpace(line)
		}
	}
	b.metrics.Store(&kept)
}

// saveProfiles writes what the heap had at the last collection, and the goroutines, to files whose names begin with a prefix.
func (b *broker) saveProfiles(prefix string) {
	ctx, cancel := context.WithTimeout(context.Background(), 2**patience)
	defer cancel()
	for _, kind := range []string{"heap", "goroutine"} {
		profile, err := b.Get(ctx, "/debug/pprof/"+kind)
		if err == nil {
			err = os.WriteFile(filepath.Join(b.dir, prefix+"-"+kind+".pprof"), profile, 0o600)
		}
		if err != nil {
			b.t.Logf("no %s profile: %v", kind, err)
		}
	}
}

// logf logs with the time since the first start.
func (b *broker) logf(format string, args ...any) {
	b.t.Helper()
	b.t.Logf("%5.1f s: %s", time.Since(b.began).Seconds(), fmt.Sprintf(format, args...))
}

// fail fails the test, and keeps the broker's metrics and profiles of this moment.
func (b *broker) fail(format string, args ...any) {
	b.t.Helper()
	b.t.Fail()
	n := b.failures.Add(1)
	if n > maxFailures && !b.isBeyondLimit() {
		return
	}
	b.logf("failure %d: %s", n, fmt.Sprintf(format, args...))
	b.saveProfiles(fmt.Sprint("failure", n))
	b.readMetrics()
	b.t.Logf("metrics after failure %d:%s", n, *b.metrics.Load())
}

// kill ends the process as a crash does.
func (b *broker) kill() {
	b.endLife()
	b.watchers.Wait()
	if !b.exceeded && b.checkMemory() && *keep != "" {
		b.saveProfiles(fmt.Sprint("end", b.PID()))
	}
	b.Kill()
	b.logf("killed after a peak of %d MiB, with %d MiB on disk%s", b.peak/mib, sizeOf(b.data())/mib, *b.metrics.Load())
}

// restart starts a process on the same data, and waits until it is ready.
func (b *broker) restart() {
	if err := b.Start(); err != nil {
		b.t.Fatal(err)
	}
	b.watch()
	if err := b.AwaitReady(b.life); err != nil {
		b.t.Fatalf("restart: %v; %s", err, b.LogTail())
	}
	b.logf("ready again")
}
