package hub

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/node"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/tally"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/member"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish/batch"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish/throttle"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/session"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/session/producer"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/transaction"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
)

// Types of queues and consumers for endpoints, which import only this package.
type (
	Queue           = client.Queue
	QueueStats      = tally.QueueStats
	Consumer        = client.Consumer
	ConsumerOptions = client.ConsumerOptions
	ConsumerInfo    = client.ConsumerInfo
	QueueMetrics    = tally.QueueMetrics
	Sink            = client.Sink
	Range           = client.Range
	Settlement      = client.Settlement
	LockChange      = client.LockChange
	Work            = client.Work
	GroupLock       = client.GroupLock
	Confirmation    = batch.Confirmation
	Refusal         = batch.Refusal
	Subscription    = state.Subscription
	Producer        = producer.Producer
	Will            = record.Will
	Stats           = counters.Totals
)

// Types of publishers for endpoints.
type (
	Publisher          = publish.Publisher
	Route              = publish.Route
	Announcer          = publish.Announcer
	Death              = publish.Death
	Dead               = publish.Dead
	PublisherOptions   = publish.Options
	Blockage           = counters.Blockage
	RateLimiter        = throttle.Limiter
	RateLimiterOptions = throttle.Options
)

// Types of MQTT sessions for endpoints.
type (
	Session        = session.Session
	SessionClient  = session.Client
	FlowSink       = session.FlowSink
	SessionOptions = session.OpenOptions
)

// FullError is the error of a queue that has no room.
type FullError = queue.FullError

// NeverExpires is the expiry of a session or a producer that does not expire.
const NeverExpires = session.Never

// IsInDoubt reports whether a transaction may be committed although Publisher.Commit has returned an error.
func IsInDoubt(err error) bool { return transaction.IsInDoubt(err) }

// ErrClaimLost refuses the requests of a client that another node may serve by now. It must not be answered: the client repeats them there.
var ErrClaimLost = client.ErrClaimLost

// ErrBacklogFull is the cause of a refusal by a queue that has used up the share of a backlog.
var ErrBacklogFull = batch.ErrBacklogFull

// ErrQueueGone is the cause of the error of a request by Queue.Work whose queue was deleted.
var ErrQueueGone = client.ErrGone

// Peers of Options.
type Peers = node.Peers

// NodeName returns the name of a member, or of a host, in the form of RabbitMQ's nodes.
func NodeName(name string) string { return member.NodeName(name) }

// FailsWhenFull is batch.Fails, for PublisherOptions.Patience.
const FailsWhenFull = batch.Fails
