package hub

import (
	"maps"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Conventions returns the defaults that the configuration gives the virtual host. The caller must not change them.
func (v *VirtualHost) Conventions() *config.Conventions { return &v.publishers.Conventions }

// groupDefaults keep the messages of a group with its first consumer.
var groupDefaults = object.Arguments{"x-group-buckets": int64(1024), "x-group-rebalance": false}

// withHostDefaults adds the defaults of the virtual host to the defaults that topic policies give a queue.
func (qs *Queues) withHostDefaults(q *Queue, defaults object.Arguments) object.Arguments {
	if !qs.host.Conventions().GroupsMessages || q.Exclusive() || q.IsSession() {
		return defaults
	}
	if len(defaults) == 0 {
		return groupDefaults // each queue keeps the result
	}
	all := maps.Clone(groupDefaults)
	maps.Copy(all, defaults)
	return all
}

// MaySendTo returns why a client may not send messages to a queue by its name; nil when it may.
func (qs *Queues) MaySendTo(access *auth.Access, name string) error {
	return qs.host.publishers.MaySendTo(access, name)
}
