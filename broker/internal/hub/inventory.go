package hub

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/session"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/policy"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The methods of this file show a virtual host to package management, which decides who may see it. They check no permission.

// VirtualHosts returns the virtual hosts, sorted by name.
func (h *Hub) VirtualHosts() []*VirtualHost {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return slices.SortedFunc(maps.Values(h.hosts), func(a, b *VirtualHost) int { return strings.Compare(a.Name(), b.Name()) })
}

// Spec returns the virtual host's spec.
func (v *VirtualHost) Spec() object.VirtualHostSpec { return v.hub.hostSpec(v.Name()) }

// Policies returns the policies. The caller must not change them.
func (v *VirtualHost) Policies() *policy.Set { return &v.policies }

// Router returns the exchanges and bindings. The caller must not change them.
func (v *VirtualHost) Router() *router.Table[*Queue] { return v.router }

// Retained returns the retained messages. The caller must not change them.
func (v *VirtualHost) Retained() *retain.Store { return v.state.Retained() }

// LoadRetained replaces the stubs among retained messages by their messages; see client.Host.LoadRetained.
func (v *VirtualHost) LoadRetained(page []*message.Message) []*message.Message {
	return v.state.LoadRetained(page)
}

// CatchUpRetained waits until Retained has the messages of a filter that are committed. It returns at once on a standalone node.
func (v *VirtualHost) CatchUpRetained(ctx context.Context, filter string) error {
	return v.state.CatchUpRetained(ctx, filter)
}

// Sessions returns the MQTT sessions.
func (v *VirtualHost) Sessions() *session.Registry { return v.sessions }

// TopicMapping returns how topics and routing keys are converted.
func (v *VirtualHost) TopicMapping() topic.Mapping { return v.publishers.Mapping() }

// MessageCounts returns how many retained messages of clients and how many delayed messages there are.
func (v *VirtualHost) MessageCounts() (retained, delayed int) {
	return v.state.RetainedCount(), v.state.Delayed()
}

// Tap gives a sink the messages that match an MQTT topic filter, like a subscriber with QoS 0 with a clean session, until
// stop is called. The sink must always have room. The caller follows changes of the permission. In a cluster the sink
// is cancelled when this node has lost its lease.
func (v *VirtualHost) Tap(ctx context.Context, access *auth.Access, filter string, sink Sink) (stop func(), err error) {
	if err := v.MaySubscribe(access, filter); err != nil {
		return nil, err
	}
	return v.sessions.Tap(ctx, access, filter, sink)
}

// IsTap reports whether a queue belongs to a Tap.
func IsTap(q *Queue) bool { return session.IsTap(q) }

// Alarm returns which resources are short, so that the publishers of the virtual host wait; it is empty while there is enough of each.
func (v *VirtualHost) Alarm() string { return v.hub.store.Pressure().AlarmOf(v.state.Memory()) }

// HoldsBack reports whether Publisher.AwaitRoom would wait. A publisher that does not block asks again each second.
func (v *VirtualHost) HoldsBack() bool {
	return v.state.Memory().HoldsBack() || v.hub.store.Pressure().Disk.Blocked()
}
