package adafruitio

import (
	"cmp"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/history"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// A feed is in the group that its key begins with, and in those that its annotation names. A group exists while it has a feed or a document.

const (
	groupsAnnotation = "groups"
	maxAddedGroups   = 8
	// maxGroupValues bounds the values of one message to a group, each of which is a commit.
	maxGroupValues = 64
)

// A groupDocument is what a group has beside its feeds.
type groupDocument struct {
	Key         string `json:"key"`
	Name        string `json:"name"`
	Description string `json:"description"`
}

// A group is a group as the API has it.
type group struct {
	ID uint32 `json:"id"`
	groupDocument
	Feeds []feed `json:"feeds"`
}

func (a account) topicOfGroup(key string) string { return a.user + "/" + ofGroups + "/" + key }

// groupDocuments returns the table of all users' groups, by their topics.
func (a account) groupDocuments() *document.Table[groupDocument] {
	return &document.Table[groupDocument]{
		Store: a.Host.Documents(), Collection: "series group",
		Indexes: func(*groupDocument) []string { return []string{a.groupIndex()} },
	}
}

// groupIndex returns the collection that lists the user's groups.
func (a account) groupIndex() string { return "series groups of " + a.user }

func addedGroups(s history.Settings) []string {
	added := strings.Fields(s.Annotations[groupsAnnotation])
	return added[:min(len(added), maxAddedGroups)]
}

func groupsOf(key string, s history.Settings) []string {
	if own, _, ok := strings.Cut(key, "."); ok {
		return append(addedGroups(s), own)
	}
	return addedGroups(s)
}

// nameIn returns what a group calls a feed, and keyIn the key of a group's own feed with a name.
func nameIn(group, key string) string { return strings.TrimPrefix(key, group+".") }
func keyIn(group, name string) string { return keyOf(group + "." + nameIn(group, keyOf(name))) }

// memberNamed returns the key of the feed that has a name in a group: a feed that was added to it, or else its own.
func (a account) memberNamed(group, name string) (string, error) {
	s, err := a.History.Get(a.ctx, a.seriesOf(keyOf(name)))
	if err == nil && slices.Contains(addedGroups(s.Settings), group) {
		return keyOf(name), nil
	}
	key := keyIn(group, name)
	return key, cmp.Or(checkKey(ofFeeds, key), registry.IgnoreAbsence(err))
}

// storeInGroup stores values in the feeds of a group, once all have proved valid. The group's message is in the commit of the last value.
func (a account) storeInGroup(group string, values sentValues) (out []datum, err error) {
	if len(values.Feeds) == 0 || len(values.Feeds) > maxGroupValues {
		return nil, registry.Invalid("a group takes the values of 1 to %d feeds at a time", maxGroupValues)
	}
	points, message := make(map[string][]history.Point), &groupMessage{Feeds: make(map[string]string)}
	for name, value := range values.Feeds {
		key, noKey := a.memberNamed(group, name)
		p, noPoint := (&sentValue{value, values.CreatedAt, values.Location}).point()
		if err := cmp.Or(noKey, noPoint, a.mayWrite(a.seriesOf(key))); err != nil {
			return nil, err
		}
		points[key], message.Feeds[nameIn(group, key)], message.Location = append(points[key], p), p.Value, locationIn(p)
	}
	for i, key := range slices.Sorted(maps.Keys(points)) {
		var all *groupMessage
		if i == len(points)-1 {
			all = message
		}
		stored, err := a.storeWith(key, points[key], group, all)
		if err != nil {
			return nil, err
		}
		out = append(out, stored...)
	}
	return out, nil
}

// lastOfGroup returns the last values of a group's feeds, as far as one message has room for them.
func (a account) lastOfGroup(group string) (groupMessage, error) {
	last, bytes := groupMessage{Feeds: make(map[string]string)}, 0
	for s, err := range a.series() {
		if err != nil {
			return last, err
		}
		if f := a.feedOf(s); f.LastValue != nil && slices.Contains(f.groups, group) && a.mayRead(a.seriesOf(f.Key)) == nil {
			if bytes += len(f.Key) + len(*f.LastValue); bytes > history.MaxAppendBytes {
				return last, registry.Invalid("the last values of group %q have more than %d bytes: get them feed by feed", group, history.MaxAppendBytes)
			}
			last.Feeds[nameIn(group, f.Key)] = *f.LastValue
		}
	}
	return last, nil
}

func (a account) newGroup(key string) *group {
	return &group{idOf(a.topicOfGroup(key)), groupDocument{Key: key, Name: key}, []feed{}}
}

func listGroups(c *call) (any, error) {
	all := make(map[string]*group)
	groupWith := func(key string) *group {
		if all[key] == nil {
			all[key] = c.newGroup(key)
		}
		return all[key]
	}
	for d, err := range c.groupDocuments().In(c.ctx, c.groupIndex(), "") {
		if err = cmp.Or(err, c.reserve(d)); err != nil {
			return nil, err
		}
		groupWith(d.Key).groupDocument = *d
	}
	feeds, err := c.feedsWhere(func(f feed) bool { return len(f.groups) > 0 })
	for _, f := range feeds {
		for _, key := range f.groups {
			groupWith(key).Feeds, err = append(groupWith(key).Feeds, f), cmp.Or(err, c.reserve(f))
		}
	}
	out := []*group{}
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if c.mayRead(c.topicOfGroup(key)) == nil {
			out = append(out, all[key])
		}
	}
	return out, err
}

func (c *call) group(key string) (g *group, err error) {
	g = c.newGroup(key)
	if g.Feeds, err = c.feedsWhere(func(f feed) bool { return slices.Contains(f.groups, key) }); err != nil {
		return nil, err
	}
	d, err := c.groupDocuments().Get(c.ctx, c.topicOfGroup(key))
	if err == nil {
		g.groupDocument = *d
	} else if registry.IgnoreAbsence(err) == nil && len(g.Feeds) == 0 {
		return nil, errMissing("group", key)
	}
	return g, registry.IgnoreAbsence(err)
}

// namedGroup returns the group in the path.
func (c *call) namedGroup() (*group, error) { return c.group(c.key) }

func getGroup(c *call) (any, error) { return c.group(c.key) }

func listMembers(_ *call, g *group) (any, error) {
	return g.Feeds, nil
}

// A groupChange has nil for the fields that stay.
type groupChange struct{ Name, Key, Description *text }

func (g *groupChange) apply(d *groupDocument) error {
	const maxTextBytes = 2 << 10
	if d.Name = cmp.Or(orEmpty(g.Name), d.Name); g.Description != nil {
		d.Description = string(*g.Description)
	}
	if len(d.Name)+len(d.Description) > maxTextBytes {
		return registry.Invalid("the name and the description of a group can have at most %d bytes", maxTextBytes)
	}
	return nil
}

func createGroup(c *call, in groupChange) (any, error) {
	d := c.newGroup(keyOf(cmp.Or(orEmpty(in.Key), orEmpty(in.Name)))).groupDocument
	if err := cmp.Or(checkKey(ofGroups, d.Key), c.mayWrite(c.topicOfGroup(d.Key)), in.apply(&d)); err != nil {
		return nil, err
	}
	if _, err := c.groupDocuments().Create(c.ctx, c.topicOfGroup(d.Key), d); errors.Is(err, document.ErrExists) {
		return nil, registry.Invalid("group %q exists already", d.Key)
	} else if err != nil {
		return nil, err
	}
	c.response.Status = http.StatusCreated
	return c.group(d.Key)
}

func updateGroup(c *call) (any, error) {
	var in groupChange
	g, err := c.group(c.key)
	if err = cmp.Or(err, c.decode("group", &in), c.checkSameKey(in.Key)); err != nil {
		return nil, err
	}
	if err := in.apply(&g.groupDocument); err != nil {
		return nil, err
	}
	if _, err = c.groupDocuments().Create(c.ctx, c.topic, g.groupDocument); errors.Is(err, document.ErrExists) {
		_, err = c.groupDocuments().Update(c.ctx, c.topic, in.apply)
	}
	return g, err
}

// deleteGroup deletes a group with its own feeds. Those that were added to it stay.
func deleteGroup(c *call, g *group) (any, error) {
	for _, f := range g.Feeds {
		var err error
		if nameIn(c.key, f.Key) == f.Key {
			_, err = c.setMember(f.Key, false)
		} else if err = c.mayWrite(c.seriesOf(f.Key)); err == nil {
			err = c.History.Delete(c.ctx, c.seriesOf(f.Key))
		}
		if registry.IgnoreAbsence(err) != nil {
			return nil, err
		}
	}
	return g, registry.IgnoreAbsence(c.groupDocuments().Delete(c.ctx, c.topic, nil))
}

// changeMember returns the operation that adds a feed to a group, or takes it out.
func changeMember(isMember bool) func(*call) (any, error) {
	return func(c *call) (any, error) {
		in := struct {
			Key string `json:"feed_key"`
		}{c.query.Get("feed_key")}
		if _, err := c.group(c.key); err != nil {
			return nil, err
		}
		if err := c.decode("", &in); err != nil {
			return nil, err
		}
		return c.setMember(keyOf(in.Key), isMember)
	}
}

func (c *call) setMember(key string, isMember bool) (feed, error) {
	if err := cmp.Or(checkKey(ofFeeds, key), c.mayWrite(c.seriesOf(key)), c.mayRead(c.seriesOf(key))); err != nil {
		return feed{}, err
	}
	return c.configure(key, func(s *history.Settings) error {
		added := slices.DeleteFunc(addedGroups(*s), func(g string) bool { return g == c.key })
		switch isOwn := nameIn(c.key, key) != key; {
		case isOwn && !isMember:
			return registry.Invalid("feed %q has its group in its key: delete it instead", key)
		case isMember && len(added) == maxAddedGroups:
			return registry.Invalid("a feed can be added to at most %d groups", maxAddedGroups)
		case isMember && !isOwn:
			added = append(added, c.key)
		}
		annotate(s, groupsAnnotation, strings.Join(added, " "))
		return nil
	})
}

func postToGroup(c *call, values sentValues) (any, error) {
	if err := c.charge(len(values.Feeds)); err != nil {
		return nil, err
	}
	return c.storeInGroup(c.key, values)
}
