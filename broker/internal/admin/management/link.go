package management

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"
	"unsafe"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link"
	"github.com/turnstone-mq/turnstone/broker/object"
)

type linkRow = *client.Link

var linkTable = table[linkRow, client.Link]{
	key: func(l linkRow) (string, string) { return l.VirtualHost, l.Name },
	texts: map[string]func(linkRow) string{
		"vhost": func(l linkRow) string { return l.VirtualHost },
		"name":  func(l linkRow) string { return l.Name },
		"node":  func(l linkRow) string { return l.Node },
		"state": func(l linkRow) string { return string(l.State) },
	},
	numbers: map[string]func(linkRow) float64{
		"moved": func(l linkRow) float64 { return float64(l.Moved) },
		"rate":  func(l linkRow) float64 { return l.Rate },
		"lag":   func(l linkRow) float64 { return float64(l.Lag) },
	},
	item:     func(l linkRow) client.Link { return *l },
	rowBytes: unsafe.Sizeof(client.Link{}),
}

// Links lists the links with their status, whichever node runs them. It needs the tag Monitoring, or Policymaker in their virtual host.
func (s *Service) Links(c *Caller, q Query) (List[client.Link], error) {
	return listRunning(s, c, q, &linkTable, object.KindLink, s.Cluster.runningLinks, s.describeLink)
}

// listRunning lists the links or the rules that a caller sees, joined with their status.
func listRunning[T any](s *Service, c *Caller, q Query, t *table[*T, T], kind object.Kind, status func() map[object.Key]T, join func(object.Object, T) T) (List[T], error) {
	if _, err := s.visibleHosts(c, q.VirtualHost); err != nil {
		return List[T]{}, err
	}
	var rows []*T
	all, _ := s.hub.Catalog().List("", kind)
	running, sees := sync.OnceValue(status), c.seesObjects()
	for _, o := range all {
		if selects(q.VirtualHost, o.VirtualHost) && sees(o.Key) {
			rows = append(rows, new(join(o, running()[o.Key])))
		}
	}
	return t.list(c, rows, q)
}

// describeLink joins a link with the status that a node has reported, unless that belongs to an earlier revision.
func (s *Service) describeLink(o object.Object, l client.Link) client.Link {
	spec := catalog.Stored[object.LinkSpec](&o)
	spec.HideSecrets()
	if l.Revision != o.Revision {
		l = client.Link{LinkProgress: client.LinkProgress{State: client.LinkStarting}, Flows: []client.LinkFlow{}}
	}
	if spec.Paused || spec.Held {
		l.State = client.LinkPaused
	}
	l.VirtualHost, l.Name, l.Owner, l.Revision, l.Spec = o.VirtualHost, o.Name, o.Owner, o.Revision, spec
	l.Aside = link.AsideOf(s.hub, &o)
	return l
}

// peerRuns has the status of the links or the rules that the other nodes run. Requests share it for maxReportAge.
type peerRuns[T any] struct {
	mu     sync.Mutex // held while the nodes are asked; guards all fields
	at     time.Time
	latest []T
}

// with returns the status on all nodes that respond, beside this node's own.
func (p *peerRuns[T]) with(cl *Cluster, question peerRequest, own []T, keyOf func(*T) object.Key) map[object.Key]T {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.at) >= maxReportAge {
		p.latest = nil
		for _, response := range cl.askPeers(context.Background(), question) {
			var some []T
			if json.Unmarshal(response, &some) == nil { // an older version responds with something else
				p.latest = append(p.latest, some...)
			}
		}
		p.at = time.Now()
	}
	running := make(map[object.Key]T)
	for _, some := range [][]T{p.latest, own} {
		for i := range some {
			running[keyOf(&some[i])] = some[i]
		}
	}
	return running
}

// runningLinks returns the status of the links on all nodes that respond.
func (cl *Cluster) runningLinks() map[object.Key]client.Link {
	return cl.links.with(cl, peerRequest{Links: true}, cl.options.Links(), func(l *client.Link) object.Key {
		return object.Key{Kind: object.KindLink, VirtualHost: l.VirtualHost, Name: l.Name}
	})
}

// IsConsumed reports whether a queue has a consumer on any node whose priority is not negative. The links of queue federation consume
// with a negative priority, so two brokers that federate each other do not pass messages back and forth.
func (cl *Cluster) IsConsumed(ctx context.Context, queue object.Key) bool {
	return cl.isConsumedHere(queue) ||
		slices.ContainsFunc(cl.askPeers(ctx, peerRequest{Consumed: queue}), func(response []byte) bool { return string(response) == "true" })
}

func (cl *Cluster) isConsumedHere(queue object.Key) bool {
	v, err := cl.hub.VirtualHost(queue.VirtualHost)
	if err != nil {
		return false
	}
	q := v.Queues.Lookup(queue.Name)
	return q != nil && slices.ContainsFunc(q.Consumers(), func(c hub.ConsumerInfo) bool { return c.Priority >= 0 })
}

// MayActAs returns an error unless a link or a rule acts as the user who makes it, in virtual hosts of that user. The name of a user from
// a login source proves nothing about the internal user of that name.
func MayActAs(by *auth.Access, o object.Object) error {
	var spec object.LinkSpec // of a rule it has only the user
	if json.Unmarshal(o.Spec, &spec) != nil && !hasReadableSpec(o) {
		return nil //nolint:nilerr // the catalogue refuses an invalid spec
	}
	if spec.User != by.User() || by.ExternalSource() != nil {
		return errcode.Errorf(errcode.Refused, "user %q cannot make a %s that acts as %q: only an administrator can, or that internal user",
			by.User(), strings.ToLower(string(o.Kind)), spec.User)
	}
	for _, e := range []object.LinkEnd{spec.Source, spec.Target, spec.StandbyFor} {
		if e.Speaks() != object.LinkLocal || e.VirtualHost == "" {
			continue
		}
		if _, err := by.In(e.VirtualHost); err != nil {
			return err
		}
	}
	return nil
}

// mayReplace returns an error if a key has a link or a rule that acts as an administrator. Only administrators may replace these.
func mayReplace(h *hub.Hub, by *auth.Access, k object.Key) error {
	if k.Kind != object.KindLink && k.Kind != object.KindRule {
		return nil
	}
	k.VirtualHost = cmp.Or(k.VirtualHost, object.DefaultVirtualHost)
	o, exists := h.Catalog().Get(k)
	if !exists {
		return nil
	}
	name := actorOf(&o).user
	user, exists := h.Catalog().Get(object.Key{Kind: object.KindUser, Name: name})
	if !exists || !slices.Contains(catalog.Stored[object.UserSpec](&user).Tags, string(Administrator)) {
		return nil
	}
	return errcode.Errorf(errcode.Refused, "user %q cannot change or delete %s, which acts as the administrator %q: ask an administrator", by.User(), k, name)
}
