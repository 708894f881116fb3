// Package adafruitio is the dialect of Adafruit IO. It only translates. An account is a user, and its key is that user's password. A feed is
// the series USER/feeds/KEY of service/fleet/history, and each of its values is published once, in JSON, on the topic with that name.
//
//	adafruitio.go   logins, access to topics, refusals and the time
//	vendor.go       the row in the server's table, and the first credentials
//	topic.go        the names and formats of topics, and the requests over MQTT
//	format.go       values in JSON and CSV
//	api.go          HTTP: routes, bodies and errors
//	feed.go         feeds, with their data.go and chart.go
//	group.go        groups
//	owner.go        whose the feeds are when a name is used again
package adafruitio

import (
	"context"
	"fmt"
	"math"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// A Dialect serves one fleet.
type Dialect struct {
	fleets *fleet.Service
	vhost  string
	owners sync.Map // of owner by name: the users that are known to own their feeds
}

var _ interface {
	deviceapi.Dialect
	dialect.Logins
	dialect.Publishing
	dialect.Subscribing
	dialect.Refusals
	fleet.Runner
} = (*Dialect)(nil)

// New returns the dialect for an entry of config.Config.AllFleets.
func New(fleets *fleet.Service, settings config.Fleet) fleet.Dialect {
	return &Dialect{fleets: fleets, vhost: settings.VirtualHost}
}

// Login implements dialect.Logins. Sketches share their client ids, so each user gets ids of its own.
func (*Dialect) Login(sent auth.Credentials) (dialect.Login, error) {
	l := dialect.Login{User: sent.User, ClientID: sent.ClientID}
	if sent.User != "" && sent.ClientID != "" && !registry.IsToken(sent.Password) {
		l.ClientID = url.QueryEscape(sent.User) + ":" + sent.ClientID
	}
	return l, nil
}

// mayUse returns an error unless a peer may use the topics below a first level, as far as its permissions go. The tags with which a user
// manages all series also open all topics, and a device has only its policies.
func mayUse(a *auth.Access, level string) error {
	isOwn := level == a.User() && !strings.ContainsAny(level, "+#")
	if isOwn || a.IsDevice() || isEditor(a) {
		return nil
	}
	return errcode.Errorf(errcode.Refused, "user %q is not authorized for what does not begin with %s/", a.User(), a.User())
}

// Refused implements dialect.Refusals. The client stays connected, so that it can read the notice.
func (*Dialect) Refused(r *dialect.Refusal) dialect.Notice {
	verb := "PUBLISH"
	if r.Subscribe {
		verb = "SUBSCRIBE"
	}
	kind, text := ofErrors, fmt.Sprintf("%s %s %s %.256s rejected, %v", r.Access.ClientID(), r.Address, verb, r.Topic, r.Err)
	if code := errcode.CodeOf(r.Err); code == errcode.TooFast || code == errcode.Excess {
		kind, text = ofThrottle, throttled(r.Access)
	}
	return dialect.Notice{Topic: r.Access.User() + "/" + kind, Payload: []byte(text), KeepsConnection: true}
}

// throttled returns the text for a user that has exceeded a rate. It has the seconds until the lowest rate allows one more value.
func throttled(a *auth.Access) string {
	seconds, rates := 1.0, a.Rates()
	for _, perSecond := range [...]float64{rates.User.MessagesPerSecond, rates.Client.MessagesPerSecond} {
		if perSecond > 0 {
			seconds = max(seconds, math.Ceil(1/perSecond))
		}
	}
	return fmt.Sprintf("%s data rate limit reached, %.0f seconds until throttle released", a.User(), seconds)
}

// ofTime is the first level of the topics that tell the time.
const ofTime = "time"

// Run implements fleet.Runner. One node tells all subscribers the time, at the beginning of each second.
func (d *Dialect) Run(ctx context.Context) {
	for before := time.Now(); syncs.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)), ctx.Done()); {
		now := time.Now().UTC()
		if v, err := d.fleets.Hub().VirtualHost(d.vhost); err == nil && v.Documents().Leads(ofTime) {
			a := v.NewAnnouncer()
			for name, text := range times(before, now) {
				a.Publish(ofTime+"/"+name, text, nil)
			}
		}
		before = now
	}
}

// times returns the payloads that are due, by the last levels of their topics.
func times(before, now time.Time) map[string]string {
	due := map[string]string{
		"seconds": strconv.FormatInt(now.Unix(), 10), "millis": strconv.FormatInt(now.UnixMilli(), 10), "ISO-8601": now.Format("2006-01-02T15:04:05.000Z"),
	}
	if before.Before(now.Truncate(time.Hour)) {
		due["hours"] = strconv.Itoa(now.Hour())
	}
	return due
}
