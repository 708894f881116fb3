// Package soak runs a broker with everything that it keeps over restarts in use at once, ends its process again and again,
// and compares the clients' observations with models of their operations.
//
// A workload is a client with objects of its own, and a model of them. A life is one process of the broker.
package soak

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
	"github.com/turnstone-mq/turnstone/test/kit/churn"
	"github.com/turnstone-mq/turnstone/test/kit/fleet"
	"github.com/turnstone-mq/turnstone/test/kit/jobs"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
	ruleledger "github.com/turnstone-mq/turnstone/test/kit/rules"
	"github.com/turnstone-mq/turnstone/test/kit/series"
)

var (
	duration  = flag.Duration("soak.for", time.Minute, "how long the test goes on")
	each      = flag.Duration("soak.each", 10*time.Minute, "how long it stays with one seed and one data directory, before it goes on with the next")
	firstSeed = flag.Uint64("soak.seed", seed.First(), "the first seed, which selects the operations; the kernel's scheduling differs from run to run. 0 is any")
	program   = flag.String("soak.program", "", "the broker's program, in place of one that is built")
	only      = flag.String("soak.only", "", "workloads that take part, separated by commas; empty means all")
	many      = flag.Int("soak.many", 6, "how many of each workload there are")
	off       = flag.String("soak.off", "", "workloads and features that are left out, separated by commas")
	shards    = flag.Int("soak.shards", 0, "shards of the broker; 0 leaves that to the seed")
	endings   = flag.String("soak.endings", "kill,term,power", "how processes end, separated by commas")
)

// ordinaryRun is the length from which a run must replace members of every kind of churn, and get jobs done.
const ordinaryRun = 30 * time.Second

// soak is the work with one seed and one data directory.
type soak struct {
	*testing.T
	rng             *rand.Rand
	random          func() *rand.Rand // makes one for a workload
	churn           []*churn.Client
	jobs            *jobs.Ledger       // nil without that workload
	fleet           *fleet.Ledger      // the same
	rules           *ruleledger.Ledger // the same
	series          *series.Ledger     // the same
	hasGuest        bool
	broker          *broker
	faults          *faults
	max             map[string]float64 // resource usage of the process while all clients were idle
	idleDefinitions string             // exported when all clients were idle; empty after they have worked again
}

// workload is a client with objects of its own and a model of them. One goroutine has it at a time.
type workload interface {
	// live compares the broker's state with the model, and works until stop is closed; then it makes all that it did certain. It
	// returns earlier when the process ends.
	live(l *life, stop <-chan struct{})
	// count adds the model's figures to an account, while the client rests.
	count(a *account)
	// story returns the client's history.
	story() *history
}

// listed reports whether a comma-separated list contains a name.
func listed(names *string, name string) bool {
	return slices.Contains(strings.Split(*names, ","), name)
}

// has reports whether a feature takes part.
func (s *soak) has(feature string) bool { return !listed(off, feature) }

// wanted reports whether a workload takes part.
func wanted(name string) bool { return (*only == "" || listed(only, name)) && !listed(off, name) }

func TestSoak(t *testing.T) {
	if *program == "" {
		*program = loopback.Program(t, "")
	}
	first := *firstSeed
	if first == 0 {
		first = uint64(time.Now().Unix())
	}
	until := time.Now().Add(*duration)
	replaced, done, devices, outputs, points := churn.Counts{}, jobs.Counts{}, fleet.Counts{}, ruleledger.Counts{}, series.Counts{}
	for n := first; time.Now().Before(until) && !t.Failed(); n++ {
		t.Run(fmt.Sprint("seed-", n), func(t *testing.T) { run(t, n, min(*each, time.Until(until)), replaced, done, devices, outputs, points) })
	}
	for name, counts := range map[string]interface{ Check() error }{"churn": replaced, "jobs": done, "fleet": devices, "rules": outputs, "series": points} {
		t.Logf("%s: %v", name, counts)
		if err := counts.Check(); err != nil && wanted(name) && *duration >= ordinaryRun && !t.Failed() {
			t.Error(err)
		}
	}
}

// run works with one seed for so long, and adds the replacements of its churn and the operations of its ledgers to the counts.
func run(t *testing.T, seed uint64, long time.Duration, replaced churn.Counts, done jobs.Counts, devices fleet.Counts, outputs ruleledger.Counts, points series.Counts) {
	panics.Watch(t)
	s := newSoak(t, seed)
	workloads := s.workloads()
	for until := time.Now().Add(long); time.Now().Before(until) && !s.faults.any(); {
		s.life(workloads, time.Duration(50+s.rng.IntN([]int{300, 1000, 5000}[s.rng.IntN(3)]))*time.Millisecond)
	}
	if !s.faults.any() {
		s.life(workloads, 0)
	}
	replaced.Add(s.churn...)
	if s.jobs != nil {
		done.Add(s.jobs)
	}
	if s.fleet != nil {
		devices.Add(s.fleet)
	}
	if s.rules != nil {
		s.rules.AddTo(outputs)
	}
	if s.series != nil {
		s.series.AddTo(points)
	}
	for _, n := range s.faults.notes {
		t.Log(n)
	}
	for _, f := range s.faults.found {
		t.Error(f)
	}
	if t.Failed() {
		t.Logf("%d lives with seed %d; data, log and histories are in %s", s.broker.lives, seed, s.broker.dir)
		return
	}
	compared := s.broker.digests.Compared()
	t.Logf("%d lives, %d equal digests of shards over starts; at rest at most %v", s.broker.lives, compared, s.max)
	if compared == 0 && s.broker.lives > 50 && listed(endings, string(stopped)) {
		t.Error("no digest was compared: the broker does not log them")
	}
	if err := os.RemoveAll(s.broker.dir); err != nil {
		t.Error(err)
	}
}

func newSoak(t *testing.T, seed uint64) *soak {
	t.Helper()
	dir, err := os.MkdirTemp("", "turnstone-soak-")
	if err != nil {
		t.Fatal(err)
	}
	s := &soak{T: t, max: make(map[string]float64), rng: rand.New(rand.NewPCG(seed, 0)), faults: &faults{file: filepath.Join(dir, "faults")}}
	n := uint64(0)
	s.random = func() *rand.Rand { n++; return rand.New(rand.NewPCG(seed, n)) }
	s.broker = &broker{program: *program, dir: dir, faults: s.faults}
	count := []int{1, 2, 4, 16}[s.rng.IntN(4)]
	if *shards != 0 {
		count = *shards
	}
	if err := s.broker.configure(count); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.broker.end() }) //nolint:errcheck // the test is over
	return s
}

func (s *soak) workloads() (all []workload) {
	add := func(name string, make func(n int) workload) {
		if !wanted(name) {
			return
		}
		for i := range *many {
			all = append(all, make(i))
		}
	}
	if s.has("turnover") {
		all = append(all, newTurnover(s, 0))
	}
	add("queue", func(n int) workload { return newQueue(s, n) })
	add("delay", func(n int) workload { return newDelay(s, n) })
	add("transaction", func(n int) workload { return newTransactions(s, n) })
	add("session", func(n int) workload { return newSession(s, n) })
	add("share", func(n int) workload { return newShare(s, n) })
	add("will", func(n int) workload { return newWill(s, n) })
	add("host", func(n int) workload { return newHost(s, n) })
	add("concurrent", func(n int) workload { return newConcurrent(s, n) })
	add("retained", func(n int) workload { return newRetained(s, n) })
	add("manage", func(n int) workload { return newManage(s, n) })
	if wanted("churn") {
		s.churn = churn.Clients(s.random)
	}
	for _, c := range s.churn {
		all = append(all, &churner{history{name: c.Name, soak: s}, c})
	}
	if wanted("jobs") {
		all = append(all, newWorkers(s))
	}
	if wanted("fleet") {
		all = append(all, newDevices(s))
	}
	if wanted("rules") {
		all = append(all, newRuled(s))
	}
	if wanted("series") {
		all = append(all, newRecorder(s))
	}
	return all
}

// life starts the broker, lets the workloads live in it for so long, and ends it; sometimes they come to rest before. A life of no
// time is for comparisons alone.
func (s *soak) life(workloads []workload, long time.Duration) {
	all := strings.Split(*endings, ",")
	how := ending(all[s.rng.IntN(len(all))])
	if long > 0 && s.rng.IntN(5) == 0 {
		if err := s.broker.startAndKill(time.Duration(s.rng.IntN(100)) * time.Millisecond); err != nil {
			s.fail(err)
			return
		}
	}
	if err := s.broker.start(how); err != nil {
		s.fail(err)
		return
	}
	if err := s.addGuest(); err != nil {
		s.fail(err)
		return
	}
	stop, l := make(chan struct{}), s.broker.life // which may end before a client begins
	if s.idleDefinitions != "" {                  // since then, only time has changed the state
		s.audit(l, workloads)
		s.compareDefinitions(l)
	}
	var clients sync.WaitGroup
	for _, w := range workloads {
		clients.Go(func() { w.live(l, stop) })
	}
	time.Sleep(long)
	if long == 0 || s.rng.IntN(3) == 0 {
		close(stop)
		if !finished(&clients, clientTimeout) {
			s.broker.abandon(l, fmt.Sprintf("clients do not come to rest within %v", clientTimeout))
		} else if !s.faults.any() {
			s.audit(l, workloads)
			s.idleDefinitions = s.definitions(l)
		}
	}
	l.awaitAnswers()
	if err := s.broker.end(); err != nil {
		s.fail(err)
	}
	if !finished(&clients, clientTimeout) {
		s.faults.add(nil, "clients go on for %v after the end of life %d. Requests that wait:%s", clientTimeout, l.number, l.requests.list())
	}
}

// addGuest makes guest a real user in the first life, since the users of the churn end the access of the default user.
func (s *soak) addGuest() error {
	if s.hasGuest {
		return nil
	}
	s.hasGuest = true
	ctx, cancel := soon()
	defer cancel()
	return churn.AddUser(ctx, s.broker.life.admin, "guest", "guest", "administrator")
}

// compareDefinitions compares the definitions with those before the start.
func (s *soak) compareDefinitions(l *life) {
	before, now := strings.Split(s.idleDefinitions, "\n"), strings.Split(s.definitions(l), "\n")
	s.idleDefinitions = ""
	if l.over.Load() || slices.Equal(before, now) {
		return
	}
	i := 0 // the first line that differs
	for i < min(len(before), len(now)) && before[i] == now[i] {
		i++
	}
	s.faults.add(nil, "the definitions changed over a start, in line %d, from\n%s\nto\n%s", i,
		strings.Join(before[max(i-5, 0):min(i+5, len(before))], "\n"), strings.Join(now[max(i-5, 0):min(i+5, len(now))], "\n"))
}

// definitions exports the definitions of the broker.
func (s *soak) definitions(l *life) string {
	ctx, cancel := soon()
	defer cancel()
	all := make(map[string]any)
	text, err := l.admin.Export(ctx, "")
	if err == nil {
		err = json.Unmarshal(text, &all)
	}
	delete(all, "product_version") // the broker of a power loss has none
	if err == nil {
		text, err = json.MarshalIndent(all, "", " ")
	}
	if err != nil && !l.over.Load() {
		s.faults.add(nil, "definitions cannot be exported: %v", err)
	}
	return string(text)
}

// fail records an error of a process.
func (s *soak) fail(err error) {
	if !errors.Is(err, loopback.ErrEnded) {
		s.faults.add(nil, "%v", err)
	}
}

// finished waits for goroutines, and reports whether they ended in time.
func finished(all *sync.WaitGroup, timeout time.Duration) bool {
	done := make(chan struct{})
	go func() { // ends with them
		all.Wait()
		close(done)
	}()
	select {
	case <-done:
		return true
	case <-time.After(timeout):
		return false
	}
}
