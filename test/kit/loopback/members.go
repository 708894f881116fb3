package loopback

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

type member struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Leads   []int  `json:"leads,omitempty"`
}

// membership is the body of /v1/members.
type membership struct {
	Settled bool     `json:"settled,omitempty"`
	Members []member `json:"members"`
}

// setMembers makes all nodes members. It repeats the request while the joining nodes are not listening yet.
func (c *Cluster) setMembers(ctx context.Context) error {
	var wanted membership
	for _, n := range c.Nodes {
		wanted.Members = append(wanted.Members, member{Name: n.Name, Address: n.Address("peer")})
	}
	founder := c.Nodes[0]
	return founder.Await(ctx, "new members", func(ctx context.Context) error {
		return founder.call(ctx, http.MethodPut, "/v1/members", wanted, nil)
	})
}

// awaitMembership waits until the first node's view of the membership passes a check.
func (c *Cluster) awaitMembership(ctx context.Context, what string, check func(membership) bool) error {
	n := c.Nodes[0]
	return n.Await(ctx, what, func(ctx context.Context) error {
		var m membership
		if err := n.call(ctx, http.MethodGet, "/v1/members", nil, &m); err != nil {
			return err
		}
		if !check(m) {
			return fmt.Errorf("the membership is %+v", m)
		}
		return nil
	})
}

// AwaitSettled waits until all nodes are voters of every group, and ready.
func (c *Cluster) AwaitSettled(ctx context.Context) error {
	err := c.awaitMembership(ctx, "a settled membership", func(m membership) bool { return m.Settled && len(m.Members) == len(c.Nodes) })
	if err != nil {
		return err
	}
	for _, n := range c.Nodes {
		if err := n.AwaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

// AwaitBalanced waits until no node leads more than its share of the groups. Leaderships then stay where they are.
func (c *Cluster) AwaitBalanced(ctx context.Context) error {
	return c.awaitMembership(ctx, "balanced leaderships", func(m membership) bool {
		groups, most := 0, 0
		for _, x := range m.Members {
			groups, most = groups+len(x.Leads), max(most, len(x.Leads))
		}
		return groups > 0 && most <= (groups+len(c.Nodes)-1)/len(c.Nodes)
	})
}

// AwaitLeading waits until a node leads at least one group.
func (c *Cluster) AwaitLeading(ctx context.Context, n *Node) error {
	return c.awaitMembership(ctx, "a group led by "+n.Name, func(m membership) bool {
		return slices.ContainsFunc(m.Members, func(x member) bool { return x.Name == n.Name && len(x.Leads) > 0 })
	})
}

// QueueLeader returns the index in Nodes of the leader of a queue in the virtual host "/".
func (c *Cluster) QueueLeader(ctx context.Context, queue string) (leader int, err error) {
	n := c.Nodes[0]
	err = n.Await(ctx, "the leader of queue "+queue, func(ctx context.Context) error {
		var q client.QueueDetails
		if err := n.call(ctx, http.MethodGet, "/v1/queue?"+url.Values{"vhost": {"/"}, "name": {queue}}.Encode(), nil, &q); err != nil {
			return err
		}
		if leader = slices.IndexFunc(c.Nodes, func(n *Node) bool { return n.Name == q.Queue.Leader }); leader < 0 {
			return errors.New("the queue has no leader")
		}
		return nil
	})
	return leader, err
}
