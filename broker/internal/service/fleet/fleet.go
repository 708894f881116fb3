// Package fleet puts together what a virtual host has for devices: the registry, documents, jobs, and a dialect. It is the one entry for
// the listeners of devices, for the dialects, and for management.
//
//	registry    devices, credentials, groups, types and policies, and the login of a device
//	devicedoc   the documents of devices
//	job         jobs and their executions
//	history     series of points by key and time
//	lastvalue   the last values that devices have sent
//
// They keep their state in hub/document, and know no dialect: a dialect translates requests, and words their notifications.
package fleet

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/devicedoc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/history"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/job"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/lastvalue"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Fleet is the devices of one virtual host. It is safe for concurrent use.
type Fleet struct {
	Host       *hub.VirtualHost
	Registry   *registry.Registry
	Documents  *devicedoc.Documents
	Jobs       *job.Jobs
	LastValues *lastvalue.Values
	History    *history.History

	work *semaphore.Weighted // the bytes of the large requests that are being served
}

const (
	// maxWorkBytes bounds the large requests that a node serves at a time for a fleet, and largeRequest is the size from which one counts.
	maxWorkBytes = 1 << 20
	largeRequest = 4 << 10
)

// Serve calls a function that serves a client's request of a size. Large requests wait for their turn: their JSON takes so long to parse and
// merge that hundreds of them would keep all other clients from the processors.
func (f *Fleet) Serve(ctx context.Context, size int, serve func() error) error {
	if size < largeRequest {
		return serve()
	}
	const patience = 10 * time.Second
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	weight := min(int64(size), maxWorkBytes)
	if err := f.work.Acquire(ctx, weight); err != nil {
		return errcode.Errorf(errcode.Unavailable, "vhost '%s' gets too many large requests about devices: try again", f.Host.Name())
	}
	defer f.work.Release(weight)
	return serve()
}

// A Dialect is the topics of a fleet. If it has topics for changes, it is also a devicedoc.Notifier or a job.Notifier.
type Dialect = dialect.Dialect

// A Runner is a Dialect with work of its own, on every node.
type Runner interface {
	// Run returns when ctx has ended. The hub is open until then.
	Run(ctx context.Context)
}

// A Service has the fleets of a node. It is safe for concurrent use, and implements hub.Dialects and hub.Fleets.
type Service struct {
	Reviews    *registry.Reviews
	LastValues *lastvalue.Writer
	History    history.Totals

	hub        *hub.Hub
	logger     *slog.Logger
	settings   []config.Fleet
	dialects   map[string]Dialect // by virtual host; immutable
	changes    *document.Changes
	jobChanged syncs.Signal

	mu     sync.RWMutex
	byHost map[*hub.VirtualHost]*Fleet // guarded by mu
}

// New returns the service for the configured fleets, and gives the hub their dialects. The caller must Run it.
func New(h *hub.Hub, logger *slog.Logger, newDialect func(*Service, config.Fleet) Dialect) *Service {
	s := &Service{
		Reviews: registry.NewReviews(), LastValues: lastvalue.NewWriter(), hub: h, logger: logger, settings: h.Configuration().AllFleets(), changes: document.NewChanges(),
		dialects: make(map[string]Dialect), byHost: make(map[*hub.VirtualHost]*Fleet),
	}
	for _, f := range s.settings {
		s.dialects[f.VirtualHost] = newDialect(s, f)
	}
	h.SetFleets(s)
	h.SetDialects(s)
	return s
}

// Hub returns the broker of the fleets.
func (s *Service) Hub() *hub.Hub { return s.hub }

// Run reviews logins, advances jobs, writes last values, sweeps histories and runs the dialects until ctx ends.
func (s *Service) Run(ctx context.Context) {
	var running crash.Group
	defer running.Wait()
	running.Go(func() { s.Reviews.Run(ctx) })                           // ends when ctx does
	running.Go(func() { s.LastValues.Run(ctx) })                        // ends soon after ctx
	running.Go(func() { history.Sweep(ctx, s.allHistories, s.logger) }) // ends when ctx does
	for _, d := range s.dialects {
		if r, ok := d.(Runner); ok {
			running.Go(func() { r.Run(ctx) }) // ends when ctx does
		}
	}
	(&job.Runner{All: s.allJobs, Changed: &s.jobChanged, Logger: s.logger}).Run(ctx)
}

// allJobs is job.Runner.All. It also forgets the fleets of deleted virtual hosts.
func (s *Service) allJobs() (all []*job.Jobs) {
	s.mu.Lock()
	maps.DeleteFunc(s.byHost, func(v *hub.VirtualHost, _ *Fleet) bool { return v.Deleted() })
	s.mu.Unlock()
	for _, v := range s.hub.VirtualHosts() {
		if v.Documents().Len() > 0 {
			all = append(all, s.Of(v).Jobs)
		}
	}
	return all
}

// allHistories returns the history of each virtual host that has documents, by the name of the virtual host.
func (s *Service) allHistories() map[string]*history.History {
	all := make(map[string]*history.History)
	for _, v := range s.hub.VirtualHosts() {
		if v.Documents().Len() > 0 {
			all[v.Name()] = s.Of(v).History
		}
	}
	return all
}

// DialectOf implements hub.Dialects.
func (s *Service) DialectOf(vhost string) dialect.Dialect { return s.dialects[vhost] }

// DocumentChanged implements hub.Dialects.
func (s *Service) DocumentChanged(vhost string, key document.Key) {
	if key.Collection == "" || registry.IsWatched(key.Collection) || job.IsWatched(key.Collection) {
		s.changes.Note(vhost, key)
	}
	if job.IsJob(key.Collection) {
		s.jobChanged.Broadcast()
	}
}

// In returns the fleet of a virtual host by its name.
func (s *Service) In(vhost string) (*Fleet, error) {
	v, err := s.hub.VirtualHost(vhost)
	if err != nil {
		return nil, err
	}
	return s.Of(v), nil
}

// Of returns the fleet of a virtual host. Every virtual host has one, though only those in the configuration have clients for it.
func (s *Service) Of(v *hub.VirtualHost) *Fleet {
	s.mu.RLock()
	f := s.byHost[v]
	s.mu.RUnlock()
	if f != nil {
		return f
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byHost[v] == nil {
		s.byHost[v] = s.newFleet(v)
	}
	return s.byHost[v]
}

func (s *Service) newFleet(v *hub.VirtualHost) *Fleet {
	store, d := v.Documents(), s.dialects[v.Name()]
	ofDocuments, _ := d.(devicedoc.Notifier)
	ofJobs, _ := d.(job.Notifier)
	f := &Fleet{Host: v, Documents: &devicedoc.Documents{Store: store, Notifier: ofDocuments}, work: semaphore.NewWeighted(maxWorkBytes)}
	f.Registry = registry.New(registry.Options{
		VirtualHost: v.Name(), Store: store, Changes: s.changes, Reviews: s.Reviews, Authority: s.hub.Authority(), OnDelete: f.clear,
	})
	f.LastValues = &lastvalue.Values{Registry: f.Registry, Writer: s.LastValues}
	f.History = history.New(store, &s.History)
	f.Jobs = job.New(job.Options{VirtualHost: v.Name(), Store: store, Registry: f.Registry, Changes: s.changes, Changed: &s.jobChanged, Notifier: ofJobs})
	return f
}

// clear is registry.Options.OnDelete.
func (f *Fleet) clear(ctx context.Context, device string) error {
	if err := f.Jobs.DeleteAllOf(ctx, device); err != nil {
		return err
	}
	if err := f.LastValues.Delete(ctx, device); err != nil {
		return err
	}
	return f.Documents.DeleteAll(ctx, device)
}

// VirtualHostAt returns the virtual host of the fleet that has a host name, or that has none.
func (s *Service) VirtualHostAt(hostName string) (string, error) {
	i := slices.IndexFunc(s.settings, func(f config.Fleet) bool { return slices.Contains(f.HostNames, hostName) })
	if i < 0 {
		i = slices.IndexFunc(s.settings, func(f config.Fleet) bool { return len(f.HostNames) == 0 })
	}
	if i < 0 {
		return "", auth.OpenRefusal("no fleet has the host name %.255q: see fleets in the broker's configuration", hostName)
	}
	return s.settings[i].VirtualHost, nil
}

// LogIn is auth.Authority.Authenticate for the peers of iot and iots listeners. A token, or a certificate without a password, makes the
// peer a device. Others are users, and none is anonymous. The host name decides about the virtual host, whose dialect may
// be dialect.Logins.
func (s *Service) LogIn(ctx context.Context, c auth.Credentials) (_ *auth.Access, err error) {
	if c.VirtualHost, err = s.VirtualHostAt(c.HostName); err != nil {
		return nil, err
	}
	c.User, _, _ = strings.Cut(c.User, "?") // SDKs append their name and version
	var device string
	if d, ok := s.dialects[c.VirtualHost].(dialect.Logins); ok {
		l, err := d.Login(c)
		if err != nil {
			return nil, err
		}
		if device, c.User, c.ClientID, c.Instance = l.Device, l.User, l.ClientID, l.Instance; l.Instance {
			c.ClientID += ":" + strings.ToLower(rand.Text())
		}
	}
	switch isDevice := device != "" || registry.IsToken(c.Password) || c.Password == "" && c.Unverified != nil; {
	case isDevice:
		access, err := s.hub.Authority().AuthenticateDevice(ctx, c, func(ctx context.Context) (auth.Device, error) {
			f, err := s.In(c.VirtualHost)
			if err != nil {
				return auth.Device{}, auth.Refusal("the fleet has no registry: %v", err)
			}
			if device != "" {
				return f.Registry.AdmitAs(ctx, s.hub.Authority(), c, device)
			}
			return f.Registry.Admit(ctx, c)
		})
		if denied, ok := errors.AsType[*auth.Denied](err); ok && strings.HasPrefix(denied.User, auth.DevicePrefix+registry.Nameless) {
			denied.Why += ", and its credential is not attached to a device with that name"
		}
		return access, err
	case c.Password == "":
		return nil, auth.OpenRefusal("a certificate, a token, a signature or a password is needed")
	}
	return s.hub.Authority().Authenticate(ctx, c)
}

// MayManage returns an error unless a user may read the registry and the jobs of its virtual host, or with changes also change them.
// Whoever changes policies can give any right on topics, so that takes a tag as well as a permission.
func MayManage(access *auth.Access, changes bool) error {
	tags, check := object.Tags, access.Read
	if changes {
		tags, check = EditorTags, access.Configure
	}
	if !slices.ContainsFunc(access.Tags(), func(tag string) bool { return slices.Contains(tags, tag) }) {
		return errcode.Errorf(errcode.Refused, "user %q needs one of the tags %s for this", access.User(), strings.Join(tags, ", "))
	}
	return check(auth.OnExchange, Resource)
}

// EditorTags are the tags of which MayManage needs one for changes.
var EditorTags = []string{"administrator", "policymaker"}

// Resource is the name that the permission of a user must match for MayManage.
const Resource = "$devices"
