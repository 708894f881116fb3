package fleet_test

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/jsondoc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/devicedoc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/job"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

// A site is a fleet on a hub in memory.
type site struct {
	*testing.T
	*fleet.Fleet
	service *fleet.Service
	disk    vfs.FS
	dialect fleet.Dialect // nil for none

	stopRunner, stop func()
}

func withSite(t *testing.T, test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{T: t, disk: vfs.NewMemory()}
		s.start()
		defer func() { s.stop() }()
		test(s)
	})
}

func (s *site) start() {
	panics.Watch(s)
	c, logger := config.Default(), slog.New(slog.DiscardHandler)
	c.Fleets, c.Storage.Shards, c.Storage.SegmentBytes, c.Limits.MessageBytes = []config.Fleet{{}}, 3, 4<<20, 1<<20
	h := must(hub.Open(hub.Options{Config: c, FS: s.disk, Dir: "journal", Logger: logger}))
	s.service = fleet.New(h, logger, func(*fleet.Service, config.Fleet) fleet.Dialect { return s.dialect })
	s.Fleet = must(s.service.In("/"))
	ctx, cancel := context.WithCancel(s.Context())
	ended := make(chan struct{})
	go func() {
		s.service.Run(ctx)
		close(ended)
	}()
	s.stopRunner = func() {
		cancel()
		<-ended
	}
	s.stop = func() {
		s.stopRunner()
		s.check(h.Close(context.Background()))
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (s *site) check(err error) {
	if s.Helper(); err != nil {
		s.Fatal(err)
	}
}

func (s *site) addDevice(name string, groups ...string) {
	must(s.Registry.Devices.Create(s.Context(), name, registry.Device{Name: name, Groups: groups}))
}

func (s *site) addGroup(name, parent string, policies ...string) {
	must(s.Registry.Groups.Create(s.Context(), name, registry.Group{Name: name, Parent: parent, Policies: policies}))
}

func (s *site) addPolicy(name string, resources ...string) {
	p := registry.Policy{Name: name}
	p.Add([]devicepolicy.Statement{{Actions: devicepolicy.Actions, Resources: resources}}, "")
	must(s.Registry.Policies.Create(s.Context(), name, p))
}

// addCertificate returns the ID and the credentials of a new certificate of a device.
func (s *site) addCertificate(device string, policies ...string) (string, auth.Credentials) {
	c, _, err := registry.WithNewKeys(device, registry.Active)
	s.check(err)
	c.Policies = policies
	must(s.Registry.Credentials.Create(s.Context(), c.ID, c))
	s.check(s.Registry.Attach(s.Context(), device, c.ID, false))
	return c.ID, auth.Credentials{ClientID: device, Unverified: must(x509.ParseCertificate(c.Certificate))}
}

// tick does for some peers what their connections do every second.
func tick(all ...*auth.Access) {
	for _, a := range all {
		a.Tick(time.Now())
	}
	synctest.Wait()
}

func TestAChangeConcernsOnlyItsDevice(t *testing.T) {
	withSite(t, func(s *site) {
		s.addPolicy("own", "${device}", "things/${device}/*")
		s.addPolicy("news", "news")
		s.addGroup("all", "", "news")
		s.addGroup("pumps", "all")
		s.addDevice("a", "pumps")
		s.addDevice("b")
		idOfA, ofA := s.addCertificate("a", "own")
		_, ofB := s.addCertificate("b", "own")
		a, b := must(s.service.LogIn(s.Context(), ofA)), must(s.service.LogIn(s.Context(), ofB))
		if !a.MayReceive("news") || b.MayReceive("news") || a.Subscribe("things/a/+") != nil || a.Subscribe("things/b/+") == nil {
			s.Error("the devices lack the rights of their policies and groups")
		}

		generation := s.service.Hub().Authority().Generation()
		s.addDevice("c")
		must(s.Registry.Devices.Update(s.Context(), "a", func(d *registry.Device) error {
			d.Attributes = map[string]string{"unused": "by policies"}
			return nil
		}))
		if tick(a, b); a.Revoked() || b.Revoked() {
			s.Error("a change without effect has ended a login")
		}
		s.check(s.Registry.SetStatus(s.Context(), idOfA, registry.Revoked))
		if tick(a, b); !a.Withdrawn() || a.MayReceive("news") || b.Revoked() || s.service.Hub().Authority().Generation() != generation {
			s.Error("the revocation has not ended exactly the device's login")
		}
		if _, err := s.service.LogIn(s.Context(), ofA); !errors.Is(err, auth.ErrCredentials) {
			s.Errorf("a revoked certificate is answered with %v", err)
		}
		if err := s.Registry.SetStatus(s.Context(), idOfA, registry.Active); !errors.Is(err, registry.ErrState) {
			s.Errorf("activating a revoked certificate: %v", err)
		}
		s.check(s.Registry.Join(s.Context(), "b", "pumps"))
		if tick(b); !b.Withdrawn() || !must(s.service.LogIn(s.Context(), ofB)).MayReceive("news") {
			s.Error("a new member has not got its group's policy")
		}
	})
}

func TestACredentialStandsOnlyForItsDevice(t *testing.T) {
	withSite(t, func(s *site) {
		s.addPolicy("own", "${device}")
		s.addDevice("a")
		s.addDevice("b")
		_, certified := s.addCertificate("a", "own")
		token := registry.NewToken()
		c := registry.Credential{ID: registry.Fingerprint([]byte(token)), Status: registry.Active, Policies: []string{"own"}}
		must(s.Registry.Credentials.Create(s.Context(), c.ID, c))
		s.check(s.Registry.Attach(s.Context(), "a", c.ID, false))
		for _, c := range []auth.Credentials{certified, {ClientID: "a", Password: token}} {
			if got := must(s.service.LogIn(s.Context(), c)).User(); got != "device:a" {
				s.Errorf("the user is %q", got)
			}
			c.ClientID = "b"
			if _, err := s.service.LogIn(s.Context(), c); errcode.CodeOf(err) != errcode.Refused {
				s.Errorf("another device's client id is answered with %v", err)
			}
		}
		for _, c := range []auth.Credentials{{ClientID: "a"}, {ClientID: "a", Password: registry.NewToken()}} {
			if _, err := s.service.LogIn(s.Context(), c); !errors.Is(err, auth.ErrCredentials) {
				s.Errorf("%+v is answered with %v", c, err)
			}
		}
	})
}

func (s *site) write(name, patch string, version *uint64) (*devicedoc.Change, error) {
	return s.Documents.Write(s.Context(), devicedoc.Edit{Target: devicedoc.Target{Device: "a", Name: name}, Patch: jsondoc.Value(patch), Version: version})
}

func TestVersionsContinueAfterADeletionForTwoDays(t *testing.T) {
	withSite(t, func(s *site) {
		remove := func() { must(s.Documents.Delete(s.Context(), devicedoc.Edit{Target: devicedoc.Target{Device: "a"}})) }
		must(s.write("", `{"a":1}`, new(uint64(0))))
		if _, err := s.write("", `{"a":2}`, new(uint64(0))); !errors.Is(err, registry.ErrVersion) {
			s.Errorf("a write with a stale version: %v", err)
		}
		remove()
		if d := must(s.write("", `{"b":2}`, nil)).After; d.Version != 2 || string(d.Body) != `{"b":2}` {
			s.Errorf("the next document is %s with version %d", d.Body, d.Version)
		}
		remove()
		s.stop()
		time.Sleep(48 * time.Hour)
		s.start()
		if time.Sleep(2 * time.Minute); s.Host.Documents().Len() != 0 || must(s.write("", `{}`, nil)).After.Version != 1 {
			s.Error("a deleted document is remembered for ever")
		}
	})
}

func TestVersionsDoNotGoBackAfterARestore(t *testing.T) {
	withSite(t, func(s *site) {
		stored := must(s.write("old", `{"a":1}`, nil)).After.Version
		s.check(s.Documents.SkipVersions(s.Context(), time.Hour))
		s.stop()
		s.start()
		const undone = 1000
		if _, err := s.write("old", `{"a":2}`, &stored); !errors.Is(err, registry.ErrVersion) {
			s.Errorf("a write for the version of the backup: %v", err)
		}
		now := must(s.Documents.Get(s.Context(), devicedoc.Target{Device: "a", Name: "old"})).Version
		if next := must(s.write("old", `{"a":2}`, &now)).After.Version; now <= stored+undone || next != now+1 {
			s.Errorf("version %d has become %d, and then %d", stored, now, next)
		}
		if created := must(s.write("new", `{"a":1}`, nil)).After.Version; created <= undone {
			s.Errorf("a document that the backup lacks begins at version %d", created)
		}
	})
}

func TestDocumentsAreBounded(t *testing.T) {
	withSite(t, func(s *site) {
		half := strings.Repeat("x", devicedoc.MaxBytes/2)
		must(s.write("", `{"a":"`+half+`"}`, nil))
		if _, err := s.write("", `{"b":"`+half+`"}`, nil); !errors.Is(err, devicedoc.ErrTooLarge) {
			s.Errorf("a document that grows too large: %v", err)
		}
		for i := range devicedoc.MaxPerDevice - 1 {
			must(s.write(fmt.Sprint(i), `{}`, nil))
		}
		if _, err := s.write("more", `{}`, nil); errcode.CodeOf(err) != errcode.TooMany {
			s.Errorf("a document too many: %v", err)
		}
	})
}

func (s *site) expectJob(id string, status job.Status, want map[job.Status]int) {
	s.Helper()
	time.Sleep(2 * time.Second)
	counts := must(s.Jobs.Counts(s.Context(), id))
	maps.DeleteFunc(counts, func(_ job.Status, n int) bool { return n == 0 })
	if got := must(s.Jobs.Table.Get(s.Context(), id)).Status; got != status || !maps.Equal(counts, want) {
		s.Fatalf("job %s is %s with %v, want %s with %v", id, got, counts, status, want)
	}
}

func (s *site) report(device, id string, r job.Report) *job.Execution {
	s.Helper()
	e, _, err := s.Jobs.Report(s.Context(), device, id, r)
	s.check(err)
	return e
}

func TestExecutionsTimeOutThroughARestart(t *testing.T) {
	withSite(t, func(s *site) {
		for _, name := range []string{"fast", "slow", "stepping"} {
			s.addDevice(name)
		}
		must(s.Jobs.Create(s.Context(), job.Job{ID: "j", Document: "{}", Devices: []string{"fast", "slow", "stepping"}, TimeoutMinutes: 10}))
		s.report("fast", "j", job.Report{Status: job.Succeeded})
		s.report("slow", "j", job.Report{Status: job.InProgress})
		s.report("stepping", "j", job.Report{Status: job.InProgress, StepMinutes: 2})
		s.stop()
		s.start()
		time.Sleep(time.Minute)
		s.report("stepping", "j", job.Report{Status: job.InProgress, StepMinutes: 2})
		time.Sleep(90 * time.Second)
		s.expectJob("j", job.InProgress, map[job.Status]int{job.Succeeded: 1, job.InProgress: 2})
		time.Sleep(time.Minute)
		s.expectJob("j", job.InProgress, map[job.Status]int{job.Succeeded: 1, job.InProgress: 1, job.TimedOut: 1})
		time.Sleep(7 * time.Minute)
		s.expectJob("j", job.Completed, map[job.Status]int{job.Succeeded: 1, job.TimedOut: 2})
		if _, _, err := s.Jobs.Report(s.Context(), "slow", "j", job.Report{Status: job.Succeeded}); !errors.Is(err, job.ErrEnded) {
			s.Errorf("a late report: %v", err)
		}
	})
}

func TestAContinuousJobFollowsItsGroupsAndLeavesNothing(t *testing.T) {
	withSite(t, func(s *site) {
		const n = 300 // more than one read of keys has
		s.addGroup("all", "")
		s.addGroup("pumps", "all")
		for i := range n {
			s.addDevice(fmt.Sprint("d", i), []string{"all", "pumps"}[i%2])
		}
		s.addDevice("late")
		before := s.Host.Documents().Len()
		must(s.Jobs.Create(s.Context(), job.Job{ID: "j", Document: "{}", Groups: []string{"all"}, Continuous: true}))
		s.expectJob("j", job.InProgress, map[job.Status]int{job.Queued: n})

		s.report("d1", "j", job.Report{Status: job.InProgress})
		s.check(errors.Join(s.Registry.Leave(s.Context(), "d1", "pumps"), s.Registry.Leave(s.Context(), "d3", "pumps"), s.Registry.Join(s.Context(), "late", "pumps")))
		s.expectJob("j", job.InProgress, map[job.Status]int{job.Queued: n - 1, job.InProgress: 1, job.Removed: 1})
		s.check(s.Registry.Join(s.Context(), "d3", "all"))
		s.expectJob("j", job.InProgress, map[job.Status]int{job.Queued: n, job.InProgress: 1})
		if e := s.report("d3", "j", job.Report{Status: job.Failed}); e.Number != 2 {
			s.Errorf("the execution of a device that has come back has the number %d", e.Number)
		}

		s.check(s.Jobs.DeleteExecution(s.Context(), "d3", "j", nil, false))
		s.stop()
		s.start()
		s.expectJob("j", job.InProgress, map[job.Status]int{job.Queued: n - 1, job.InProgress: 1})

		must(s.Jobs.Cancel(s.Context(), "j", job.Cancellation{}))
		s.expectJob("j", job.Canceled, map[job.Status]int{job.Canceled: n - 1, job.InProgress: 1})
		must(s.Jobs.Cancel(s.Context(), "j", job.Cancellation{Force: true}))
		s.expectJob("j", job.Canceled, map[job.Status]int{job.Canceled: n})
		if s.check(s.Jobs.Delete(s.Context(), "j", false)); s.Host.Documents().Len() != before {
			s.Errorf("the job has left %d documents", s.Host.Documents().Len()-before)
		}
	})
}

func TestNoDeviceStartsACanceledJob(t *testing.T) {
	withSite(t, func(s *site) {
		s.addDevice("a")
		for _, id := range []string{"j1", "j2"} {
			must(s.Jobs.Create(s.Context(), job.Job{ID: id, Document: "{}", Devices: []string{"a"}}))
		}
		s.stopRunner() // as if it were busy with other devices
		must(s.Jobs.Cancel(s.Context(), "j1", job.Cancellation{}))
		if _, _, err := s.Jobs.Report(s.Context(), "a", "j1", job.Report{Status: job.InProgress}); !errors.Is(err, job.ErrEnded) {
			s.Errorf("a report is answered with %v", err)
		}
		if e, _, err := s.Jobs.Start(s.Context(), "a", nil, 0); err != nil || e.Job != "j2" {
			s.Errorf("the device starts %+v: %v", e, err)
		}
	})
}

func TestLargeJobsTakeTurns(t *testing.T) {
	withSite(t, func(s *site) {
		const devices, jobs = 300, 10
		s.addGroup("all", "")
		for i := range devices {
			s.addDevice(fmt.Sprint("d", i), "all")
		}
		var creating sync.WaitGroup
		for i := range jobs {
			creating.Go(func() {
				must(s.Jobs.Create(s.Context(), job.Job{ID: fmt.Sprint("j", i), Document: "{}", Groups: []string{"all"}}))
			})
		}
		creating.Wait()
		for i := range jobs {
			s.expectJob(fmt.Sprint("j", i), job.InProgress, map[job.Status]int{job.Queued: devices})
		}
	})
}

func TestADeletedDeviceTakesItsDocumentsAndExecutions(t *testing.T) {
	withSite(t, func(s *site) {
		s.addDevice("a")
		id, _ := s.addCertificate("a")
		must(s.write("settings", `{}`, nil))
		must(s.Jobs.Create(s.Context(), job.Job{ID: "j", Document: "{}", Devices: []string{"a"}}))
		if err := s.Registry.DeleteDevice(s.Context(), "a", nil); !errors.Is(err, registry.ErrInUse) || len(must(s.Documents.Names(s.Context(), "a"))) != 1 {
			s.Fatalf("deleting a device with a credential: %v", err)
		}
		s.check(s.Registry.Detach(s.Context(), "a", id))
		s.check(s.Registry.DeleteDevice(s.Context(), "a", nil))
		if s.expectJob("j", job.Completed, map[job.Status]int{}); len(must(s.Documents.Names(s.Context(), "a"))) != 0 {
			s.Error("the device's document is left")
		}
	})
}

func TestAnInterruptedDeletionKeepsTheDeviceForTheNextAttempt(t *testing.T) {
	withSite(t, func(s *site) {
		s.addDevice("a")
		must(s.write("settings", `{}`, nil))
		interrupted := errors.New("interrupted")
		failing := registry.New(registry.Options{Store: s.Host.Documents(), OnDelete: func(context.Context, string) error { return interrupted }})
		if err := failing.DeleteDevice(s.Context(), "a", nil); !errors.Is(err, interrupted) {
			s.Fatalf("the deletion ends with %v", err)
		}
		if s.check(s.Registry.DeleteDevice(s.Context(), "a", nil)); len(must(s.Documents.Names(s.Context(), "a"))) != 0 {
			s.Error("the device's document is left")
		}
	})
}
