package namespace

import (
	"context"
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The folders of the hub's directory. Each topic also has one for its subscriptions.
const (
	queueFolder = "queues"
	topicFolder = "topics"
	inboxFolder = "inboxes"
)

func subscriptionFolder(topic string) string { return topic + subscriptions }

// filing is the hub.Filing of entities.
func filing(kind object.Kind, name string) string {
	switch topic, _, isSubscription := cutSubscription(name); {
	case kind == object.KindExchange:
		return topicFolder
	case isInbox(name):
		return inboxFolder
	case isSubscription:
		return subscriptionFolder(topic)
	}
	return queueFolder
}

// List returns at most n entities of a kind that the user may manage, sorted by name, after the skipped ones. The topic is nil except for
// subscriptions. Transient queues are not listed.
func (ns Namespace) List(ctx context.Context, kind Kind, topic *Entity, skip, n int) (page []*Entity, err error) {
	if err := ns.Hub.Node().AwaitLease(ctx); err != nil {
		return nil, err
	}
	var folder string
	switch kind {
	case Queue:
		folder = queueFolder
	case Topic:
		folder = topicFolder
	case Subscription:
		folder = subscriptionFolder(topic.Name)
	}
	at := 0
	if ns.own || ns.Access.ConfiguresFreely() { // otherwise only a look at each name tells whether it counts
		at, skip = skip, 0
	}
	for {
		const namesAtOnce = 128
		names, _ := ns.Host.Folder(filing, folder, at, namesAtOnce)
		if at += len(names); len(names) == 0 || ctx.Err() != nil {
			return page, ctx.Err()
		}
		for _, name := range names {
			if len(page) == n {
				return page, nil
			}
			if err := ns.MayManage(&Entity{Kind: kind, Name: name}); errcode.CodeOf(err) == errcode.Refused {
				continue
			} else if err != nil {
				return nil, err
			}
			if skip > 0 {
				skip--
			} else if e, err := ns.FindKind(ctx, kind, name); err == nil {
				page = append(page, e)
			} else if errcode.CodeOf(err) != errcode.NotFound {
				return nil, err
			}
		}
	}
}

// Counts are the numbers of an entity's messages and parts.
type Counts struct {
	Active      int // locked and deferred ones included
	Scheduled   int
	DeadLetters int
	InTransfer  int // on their way to another entity
	Bytes       int64
	InUse       bool // it has messages or consumers

	// Of a topic.
	Subscriptions, SQLFilters, CorrelationFilters int
}

// Count returns the counts of an entity, as the leader of its queue has them. The messages of a topic are those in its inbox.
func (ns Namespace) Count(e *Entity) (c Counts, err error) {
	q := e.Queue
	if e.Kind == Topic {
		q = ns.ExistingInbox(e)
		ns.countParts(e, &c)
	}
	if q == nil {
		return c, nil
	}
	t, err := q.Work().Count()
	if errcode.CodeOf(err) == errcode.NotFound { // it was deleted just now
		return c, nil
	}
	c.Active, c.Scheduled, c.DeadLetters, c.InTransfer, c.Bytes = t.Ready+t.Unacked+t.Deferred+t.Retrying, t.Scheduled, t.Buried, t.Pending, t.Bytes
	c.InUse = c.Active+c.Scheduled+c.DeadLetters+c.InTransfer+q.Metrics().Consumers > 0
	return c, err
}

func (ns Namespace) countParts(topic *Entity, c *Counts) {
	var names []string
	names, c.Subscriptions = ns.Host.Folder(filing, subscriptionFolder(topic.Name), 0, math.MaxInt)
	for _, name := range names {
		for _, b := range ns.bindings(&Entity{Name: name, Topic: topic.Name}) {
			if b.Arguments[object.FilterEquals] != nil {
				c.CorrelationFilters++
			} else {
				c.SQLFilters++
			}
		}
	}
}
