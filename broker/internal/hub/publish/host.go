package publish

import (
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/node"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/trace"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/model/rule"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Host is a virtual host as its publishers see it. The hub sets the exported fields before the first use.
type Host struct {
	Node       *node.Node
	Running    *crash.Group // of the node
	State      *client.Host
	Router     *router.Table[*client.Queue]
	Authority  *auth.Authority
	DeadLetter func(*message.Message, Death) Dead                // see hub.Options
	Attributes func(*message.Message) router.Attributes          // see hub.Options
	ReadFields func(*message.Message, *rule.Fields)              // see hub.Formats
	Change     func(*message.Message, []rule.Change) bool        // see hub.Formats
	Dialect    func() dialect.Dialect                            // returns nil for none; it may be nil itself
	Payload    func(*message.Message) []byte                     // see hub.Formats
	WithKeys   func(*message.Message, []string) *message.Message // see hub.Formats
	Traces     *trace.Set
	Closing    <-chan struct{} // closed when the hub begins to stop, before the node does
	// AwaitLease returns when the node may use its routes; at once, without lock or allocation, while its lease is valid. Otherwise
	// it waits until ended is closed or for ten seconds, and fails with errcode.Unavailable.
	AwaitLease func(ended <-chan struct{}) error
	// Conventions turn on the defaults in convention.go.
	Conventions config.Conventions
	// DeclareQueue returns the queue with a name, which it makes as a durable one if there is none.
	DeclareQueue func(name string) (*client.Queue, error)
	// Heeds reports whether a queue has the argument object.Scheduling or object.DuplicateWindow.
	Heeds func(q *client.Queue, argument string) bool

	keepsDots atomic.Bool
	holding   sync.Map // has each batch.Stall for which due messages wait
	stalls    sync.Map // has a *batch.Stalls for the mover of each *client.Shard

	newSending sync.Once
	sending    *semaphore.Weighted // bytes of dead letters; see awaitTurn
}

// Name returns the virtual host's name.
func (h *Host) Name() string { return h.State.Name() }

// Mapping returns how topics and routing keys are converted.
func (h *Host) Mapping() topic.Mapping {
	if h.keepsDots.Load() {
		return topic.KeepDots
	}
	return topic.SwapDots
}

// SetKeepsDots sets whether the mapping is topic.KeepDots. A change invalidates all routes.
func (h *Host) SetKeepsDots(keeps bool) {
	if h.keepsDots.Swap(keeps) != keeps {
		h.Router.Refresh()
	}
}
