package session

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

// Every node counts a session for its user, also while the client is not connected. The node of the client admits what it adds.

const (
	// exchangeBytes estimates the memory of a message of QoS 2 that waits for PUBREL, in its session and in a shard.
	exchangeBytes = 272
	// exchangeStep is how many of them are admitted at a time.
	exchangeStep = 64
)

// countMemory brings the account of the session up to date, and returns it; nil for a session that has ended.
func (c *Client) countMemory() *budget.Account {
	owner := c.Identity()
	user, bytes := c.host.o.Authority.AccountOf(owner), int64(c.MemoryBytes()+c.Dedup().Len()*exchangeBytes+owner.MemoryBytes())
	c.mu.Lock()
	defer c.mu.Unlock()
	if gone := c.closed || c.Ended(); gone || c.account != nil && c.account.Owner() != user {
		c.account.Close()
		if c.account = nil; gone {
			return nil
		}
	}
	if c.account == nil {
		c.account = c.host.o.Host.Store().Budget().Open(budget.Sessions, user)
	}
	c.account.Add(bytes - c.account.Used())
	return c.account
}

// admitSubscriptions returns an error if the user has no memory for the new ones among subscriptions.
func (c *Client) admitSubscriptions(subs []state.Subscription, existed []bool) error {
	bytes := 0
	for i, sub := range subs {
		if !existed[i] {
			bytes += state.SubscriptionBytes(sub.Filter)
		}
	}
	if bytes == 0 {
		return nil
	}
	return c.countMemory().Check(int64(bytes), "subscriptions")
}

// admitExchange returns an error if the client has many unfinished exchanges of QoS 2, and its user no memory for more.
func (c *Client) admitExchange() error {
	steps := int32(c.Unfinished.Len() / exchangeStep)
	before := c.exchangeSteps.Load()
	if steps == before {
		return nil
	}
	c.exchangeSteps.Store(steps)
	if account := c.countMemory(); steps > before {
		if err := account.Check(exchangeStep*exchangeBytes, "messages of QoS 2"); err != nil {
			c.exchangeSteps.Store(before) // so that the next message is checked too
			return err
		}
	}
	return nil
}
