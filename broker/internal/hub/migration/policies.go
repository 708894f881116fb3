package migration

import (
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/arguments"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/policy"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// PastPolicies are the policies that were in force when an entry was written. Older versions did not write the
// expiry and the key of an item into the log, so a replay computes them.
type PastPolicies struct {
	metadata *metadata.Store
	made     int                             // how many of metadata.Store.PolicyChanges are applied
	hosts    map[string]*policy.Set          // by virtual host
	topics   *auth.Authority                 // has the topic policies
	queues   map[*shard.Queue]shard.Settings // of queues, under these policies
}

// NewPastPolicies returns the policies before the first remembered change.
func NewPastPolicies(m *metadata.Store, configuration func() *config.Config) *PastPolicies {
	p := &PastPolicies{metadata: m, hosts: make(map[string]*policy.Set), topics: auth.New(configuration), queues: make(map[*shard.Queue]shard.Settings)}
	all, _ := m.List("", "")
	for _, o := range all {
		if metadata.IsPolicy(o.Kind) {
			p.change(catalog.Change{After: &o})
		}
	}
	changes := m.PolicyChanges()
	for i := len(changes) - 1; i >= 0; i-- {
		p.change(catalog.Change{Before: changes[i].After, After: changes[i].Before})
	}
	return p
}

func (p *PastPolicies) change(c catalog.Change) {
	clear(p.queues)
	o := c.Object()
	if o.Kind == object.KindTopicPolicy {
		p.topics.Update(c)
		return
	}
	p.host(o.VirtualHost).Update(*o, c.After != nil)
}

func (p *PastPolicies) host(name string) *policy.Set {
	set := p.hosts[name]
	if set == nil {
		set = new(policy.Set)
		p.hosts[name] = set
	}
	return set
}

// advance applies policy changes up to the time of an entry. Entries come in the order of the journal.
func (p *PastPolicies) advance(g *raftgroup.Group, index uint64) {
	changes := p.metadata.PolicyChanges()
	for p.made < len(changes) && g.Entries.Follows(index, p.metadata.Group(), changes[p.made].Index) {
		p.change(changes[p.made].Change)
		p.made++
	}
}

// SettingsAt returns the settings that a queue had when an entry of a shard was written.
func (p *PastPolicies) SettingsAt(g *raftgroup.Group, index uint64, q *shard.Queue) shard.Settings {
	p.advance(g, index)
	if q.IsSession() {
		return shard.Settings{} // policies are for declared queues
	}
	r, known := p.queues[q]
	if !known {
		a := p.host(q.VirtualHost()).Queue(q.Name(), q.Spec().Arguments, p.topics.QueueArguments(q.VirtualHost(), q.Name())).Arguments
		r = shard.Settings{Options: arguments.QueueOptions(a), KeySource: arguments.KeySourceOf(a)}
		p.queues[q] = r
	}
	return r
}
