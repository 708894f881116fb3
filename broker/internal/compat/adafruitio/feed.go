package adafruitio

import (
	"cmp"
	"context"
	"hash/crc32"
	"iter"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/history"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// An account is the feeds and groups of a user, for one request.
type account struct {
	*fleet.Fleet
	ctx      context.Context
	catalog  hub.Catalog
	user     string
	access   *auth.Access // of the peer
	exchange string       // of MQTT
	trail    []byte       // see dialect.Request
}

func (d *Dialect) account(ctx context.Context, in *fleet.Fleet, user string, access *auth.Access) account {
	return account{Fleet: in, ctx: ctx, catalog: d.fleets.Hub().Catalog(), user: user, access: access, exchange: d.fleets.Hub().Configuration().MQTT.Exchange}
}

// mayWrite and mayRead return an error unless the peer's permissions allow it to publish or to subscribe to a topic.
func (a account) mayWrite(topic string) error {
	return deviceapi.MayPublish(a.access, a.exchange, topic)
}

func (a account) mayRead(topic string) error { return deviceapi.MayReceive(a.access, topic) }

func (a account) seriesOf(key string) string { return a.user + "/" + ofFeeds + "/" + key }

// defaultGroup is the group whose feeds have no group in their keys.
const defaultGroup = "default"

var separators = strings.NewReplacer(" ", "-", "_", "-")

// keyOf returns the key for a name.
func keyOf(name string) string {
	key := strings.ToLower(separators.Replace(name))
	for strings.HasPrefix(key, defaultGroup+".") {
		key = key[len(defaultGroup+"."):]
	}
	return key
}

var validKeys = map[string]*regexp.Regexp{
	ofFeeds:  regexp.MustCompile(`^([a-z0-9-]{1,128}\.)?[a-z0-9-]{1,128}$`),
	ofGroups: regexp.MustCompile(`^[a-z0-9-]{1,128}$`),
}

func checkKey(kind, key string) error {
	if !validKeys[kind].MatchString(key) {
		return registry.Invalid("a key must have 1 to 128 letters, digits or dashes, and is %.100q; that of a feed may begin with GROUP and a dot", key)
	}
	return nil
}

// idOf returns the number that responses have beside a key. Requests need the key.
func idOf(topic string) uint32 { return crc32.ChecksumIEEE([]byte(topic)) >> 1 }

// store appends points to a feed, and publishes each of them to the feed and to its groups.
func (a account) store(key string, points []history.Point) ([]datum, error) {
	return a.storeWith(key, points, "", nil)
}

// storeWith is store for a value that has come with others of a group. That group gets only the message for all, which may be nil.
func (a account) storeWith(key string, points []history.Point, group string, all *groupMessage) (out []datum, err error) {
	notify := func(sender history.Sender, s history.Settings, stored []history.Point) {
		send := func(topic string, payload any) {
			sender(topic, a.trail, func() []byte { return deviceapi.Marshal(payload) })
		}
		out = out[:0]
		for _, p := range stored {
			d := a.datumOf(key, p)
			out = append(out, d)
			send(a.seriesOf(key), d)
			for _, g := range groupsOf(key, s) {
				if g != group {
					send(a.topicOfGroup(g), groupMessage{map[string]string{nameIn(g, key): d.Value}, d.location})
				}
			}
		}
		if all != nil {
			send(a.topicOfGroup(group), all)
		}
	}
	if err := checkKey(ofFeeds, key); err != nil {
		return nil, err
	}
	_, err = a.History.Append(a.ctx, history.Append{Key: a.seriesOf(key), Points: points, Settings: new(history.Settings), Notify: notify})
	return out, err
}

// A feed is a series as the API has it.
type feed struct {
	ID          uint32    `json:"id"`
	User        string    `json:"username"`
	Name        string    `json:"name"`
	Key         string    `json:"key"`
	Description string    `json:"description"`
	UnitType    string    `json:"unit_type,omitempty"`
	UnitSymbol  string    `json:"unit_symbol,omitempty"`
	License     string    `json:"license,omitempty"`
	History     bool      `json:"history"`
	Visibility  string    `json:"visibility"`
	LastValue   *string   `json:"last_value"`
	CreatedAt   time.Time `json:"created_at"`
	UpdatedAt   time.Time `json:"updated_at"`
	Details     any       `json:"details,omitempty"`

	groups []string
}

// visibility is the same for all feeds.
const visibility = "private"

func (a account) feedOf(s history.Series) feed {
	key, notes := strings.TrimPrefix(s.Key, a.seriesOf("")), s.Annotations
	f := feed{
		ID: idOf(s.Key), User: a.user, Name: cmp.Or(notes["name"], key[strings.IndexByte(key, '.')+1:]), Key: key, Description: notes["description"],
		UnitType: notes["unitType"], UnitSymbol: notes["unitSymbol"], License: notes["license"], History: s.MaxPoints != 1, Visibility: visibility,
		CreatedAt: s.Created.Truncate(time.Second), UpdatedAt: s.Created.Truncate(time.Second), groups: groupsOf(key, s.Settings),
	}
	if s.Points > 0 {
		f.LastValue, f.UpdatedAt = &s.Last.Value, s.Last.Time().Truncate(time.Second)
	}
	return f
}

// series yields the series of the user's feeds. An error ends it.
func (a account) series() iter.Seq2[history.Series, error] {
	return a.History.All(a.ctx, a.seriesOf(""), "")
}

// feedsWhere returns the feeds that the peer may read, and for which a function is true.
func (c *call) feedsWhere(wanted func(feed) bool) ([]feed, error) {
	all := []feed{}
	for s, err := range c.series() {
		if f := c.feedOf(s); err == nil && wanted(f) && c.mayRead(c.seriesOf(f.Key)) == nil {
			all, err = append(all, f), c.reserve(f)
		}
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

func listFeeds(c *call) (any, error) { return c.feedsWhere(func(feed) bool { return true }) }

func getFeed(c *call) (any, error) {
	s, err := c.History.Get(c.ctx, c.topic)
	return c.feedOf(s), err
}

func getDetails(c *call) (any, error) {
	s, err := c.History.Get(c.ctx, c.topic)
	f, data := c.feedOf(s), map[string]any{"count": s.Points}
	if s.Points > 0 {
		var first history.Point
		first, err = c.History.First(c.ctx, c.topic, history.OldestFirst)
		data["first"], data["last"] = c.datumOf(c.key, first), c.datumOf(c.key, s.Last)
	}
	f.Details = map[string]any{"data": data, "shared_with": []string{}}
	return f, err
}

// A feedChange has nil for the fields that stay. The Python library sends all that it does not set as null.
type feedChange struct {
	Name, Key, Description, License, History, Visibility *text

	UnitType   *text `json:"unit_type"`
	UnitSymbol *text `json:"unit_symbol"`
}

func (f *feedChange) apply(s *history.Settings) error {
	if f.Visibility != nil && !strings.EqualFold(string(*f.Visibility), visibility) {
		return registry.Invalid("visibility must be %s: feeds cannot be shared", visibility)
	}
	for name, value := range map[string]*text{"name": f.Name, "description": f.Description, "license": f.License, "unitType": f.UnitType, "unitSymbol": f.UnitSymbol} {
		if value != nil {
			annotate(s, name, string(*value))
		}
	}
	switch sent := strings.ToLower(orEmpty(f.History)); {
	case sent == "false" || sent == "off":
		s.MaxPoints = 1
	case !slices.Contains([]string{"", "true", "on"}, sent):
		return registry.Invalid("history must be true or false")
	case sent != "" && s.MaxPoints == 1:
		s.MaxPoints = 0
	}
	return nil
}

func orEmpty(t *text) string {
	if t == nil {
		return ""
	}
	return string(*t)
}

func annotate(s *history.Settings, name, value string) {
	if s.Annotations == nil {
		s.Annotations = make(map[string]string)
	}
	if s.Annotations[name] = value; value == "" {
		delete(s.Annotations, name)
	}
}

// createFeed creates a feed, in the group of the path or of the parameter group_key if there is one.
func createFeed(c *call, in feedChange) (any, error) {
	key := keyOf(cmp.Or(orEmpty(in.Key), orEmpty(in.Name)))
	if group := cmp.Or(c.key, keyOf(c.query.Get("group_key"))); group != "" {
		key = keyIn(group, key)
	}
	if err := cmp.Or(checkKey(ofFeeds, key), c.mayWrite(c.seriesOf(key))); err != nil {
		return nil, err
	}
	s, err := c.History.Configure(c.ctx, c.seriesOf(key), func(s *history.Settings, exists bool) error {
		if exists {
			return registry.Invalid("feed %q exists already", key)
		}
		return in.apply(s)
	})
	c.response.Status = http.StatusCreated
	return c.feedOf(s), err
}

// configure changes a feed that exists.
func (a account) configure(key string, edit func(*history.Settings) error) (feed, error) {
	s, err := a.History.Configure(a.ctx, a.seriesOf(key), func(s *history.Settings, exists bool) error {
		if !exists {
			return errMissing("feed", key)
		}
		return edit(s)
	})
	return a.feedOf(s), err
}

func updateFeed(c *call, in feedChange) (any, error) {
	if err := c.checkSameKey(in.Key); err != nil {
		return nil, err
	}
	return c.configure(c.key, in.apply)
}

func deleteFeed(c *call) (any, error) {
	f, err := getFeed(c)
	if err != nil {
		return nil, err
	}
	return f, c.History.Delete(c.ctx, c.topic)
}
