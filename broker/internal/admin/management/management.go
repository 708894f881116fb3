// Package management is the service behind the broker's HTTP APIs: it lists what is in a running broker, computes rates,
// and acts on connections, queues and messages for a user. It decides what each Caller may see and do; no handler does.
//
// It has no HTTP in it. Its values are the JSON types of package client, and its errors have an errcode.Code. An action that
// exists in AMQP or MQTT runs with the user's auth.Access, so a tag never replaces a permission; messages go through package
// inproc. In a request about one object, an empty virtual host is "/".
package management

import (
	"log/slog"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Options configure New. Hub and Logger are needed.
type Options struct {
	// MergeKeys stores the encryption keys of a peer, and returns the keys that the node gives to its peers; nil is allowed.
	MergeKeys func([][]byte) ([][]byte, error)

	Hub     *hub.Hub
	Logger  *slog.Logger
	Version string
	// Name is the node's name.
	Name string
	// Connections returns the authenticated connections of all protocols, in any order.
	Connections func() []endpoint.Inspectable
	// Links returns the status of the links that this node runs, without their specs. Rules does so for rules.
	Links func() []client.Link
	Rules func() []client.Rule
	// AllowDiscard is link.Service.AllowDiscard.
	AllowDiscard func(links []object.Key, isAllowed bool)
	// Fleets has the devices of all virtual hosts; nil is none.
	Fleets *fleet.Service
	// Node returns the resources that the hub does not know: listeners, files, disk, and the limit of the process's memory.
	Node func() client.Node
	// Memory returns the resident bytes of the process, without mapped files.
	Memory func() int64
	// Reach returns why the node at a peer address cannot be reached; nil if no reason is known. A member of a cluster needs it.
	Reach func(address string) error
	// ForceNewCluster has the node start again as the only member of a new cluster. It does not wait. A member needs it.
	ForceNewCluster func()
	// Stuck reports whether a component of the broker is stuck; nil is never.
	Stuck func() bool
	// Draining reports whether the node refuses clients; nil is never.
	Draining func() bool
}

// A Service manages one broker. Its methods are safe for concurrent use. Rates and history need a call of Run.
type Service struct {
	Cluster *Cluster
	Logins  *Logins

	options   *Options
	hub       *hub.Hub
	started   time.Time
	sampler   *sampler
	shares    shares
	views     budget.Places // of the live views
	ruleTests chan struct{} // one slot: the memory of a test is known only afterwards
}

// New returns the service of a hub.
func New(o Options) *Service {
	if o.Connections == nil {
		o.Connections = func() []endpoint.Inspectable { return nil }
	}
	if o.Links == nil {
		o.Links = func() []client.Link { return nil }
	}
	if o.AllowDiscard == nil {
		o.AllowDiscard = func([]object.Key, bool) {}
	}
	if o.Rules == nil {
		o.Rules = func() []client.Rule { return nil }
	}
	if o.Node == nil {
		o.Node = func() client.Node { return client.Node{} }
	}
	if o.Memory == nil {
		o.Memory = func() int64 { return 0 }
	}
	if o.Draining == nil {
		o.Draining = func() bool { return false }
	}
	sampler := &sampler{options: &o, hub: o.Hub, wake: make(chan struct{}, 1)}
	return &Service{
		Cluster: &Cluster{options: &o, hub: o.Hub, reports: reports{counted: make(map[string]client.Counters)}},
		Logins:  &Logins{sampler: sampler, callers: make(map[tokenKey]*Caller)},
		sampler: sampler, shares: shares{byUser: make(map[string]*share)},
		options: &o, hub: o.Hub, started: time.Now(), ruleTests: make(chan struct{}, 1),
	}
}

// enter begins a request: it checks the caller's tag, and keeps the sampling of single objects running.
func (s *Service) enter(c *Caller, t Tag) error {
	if err := c.Require(t); err != nil {
		return err
	}
	if c.access != nil {
		s.sampler.markUse(time.Now())
	}
	return nil
}

// logAction records who has removed something, in the log and in the audit log.
func (o *Options) logAction(c *Caller, action string, attrs ...any) {
	o.Logger.Info(action, append([]any{"by", c.User()}, attrs...)...)
	c.actor.Change(action, attrs...)
}
