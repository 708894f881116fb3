package state

import (
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/claim"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/dedup"
)

// A Client is the state that sessions and producers have in common. It is safe for concurrent use.
type Client struct {
	// Unfinished and Claim are not from the log; package client keeps them here. Unfinished has the client's deduplication entries,
	// with the replicas that have them. Claim is the last claim by which this node has held the client; nil on a standalone node.
	Unfinished dedup.Set[*Replica]
	Claim      atomic.Pointer[claim.Claim]

	mu     sync.Mutex
	owner  auth.Identity // guarded by mu
	expiry uint32        // guarded by mu
	ended  atomic.Bool
}

// Ended reports whether the log has the end of the client.
func (c *Client) Ended() bool { return c.ended.Load() }

// Identity returns the user that the client belongs to; empty if the log of an older version names none.
func (c *Client) Identity() auth.Identity {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.owner
}

// RememberOwner sets the owner in memory.
func (c *Client) RememberOwner(owner auth.Identity) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.owner = owner
}

// Expiry returns for how many seconds the client outlives its connection; record.NeverExpires is for ever.
func (c *Client) Expiry() uint32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.expiry
}

// RememberExpiry sets the expiry in memory.
func (c *Client) RememberExpiry(seconds uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expiry = seconds
}

func (c *Client) captureOwner(saved *checkpoint.State, id uint64) {
	if c.owner != "" {
		saved.Owners = append(saved.Owners, record.Owner{ID: id, Identity: c.owner})
	}
}

// ProducerClaim begins the names of the claims of producers. No client id has a zero.
const ProducerClaim = "producer\x00"

// A Producer is the durable state of a publisher whose messages have tags.
type Producer struct {
	Client
	host  *Host
	name  string
	id    uint64
	shard int
}

// Name returns the producer's name.
func (p *Producer) Name() string { return p.name }

// Host returns the producer's virtual host.
func (p *Producer) Host() *Host { return p.host }

// ID returns the producer's id in records.
func (p *Producer) ID() uint64 { return p.id }

// ShardNumber returns the number of the producer's shard.
func (p *Producer) ShardNumber() int { return p.shard }

func (p *Producer) capture(c *checkpoint.State) {
	c.Producers = append(c.Producers, record.Producer{VirtualHost: p.host.name, Name: p.name, ID: p.id, Expiry: p.expiry})
	p.captureOwner(c, p.id)
}
