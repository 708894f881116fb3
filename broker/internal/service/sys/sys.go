// Package sys publishes the broker's statistics below $SYS/broker, under the names that mosquitto(8) gives them. Counts of packets and
// bytes cover MQTT; counts of waiting messages cover all queues. Package server runs it.
//
// In a cluster each node publishes the totals of all nodes with a lease to its own clients. Every node has the sessions, the
// subscriptions and the stored messages in full; the other counts are summed. The messages are the broker's own and stay on their node,
// so they go through a hub.Announcer and not through a user's inproc.Client.
package sys

import (
	"context"
	"fmt"
	"math"
	"runtime"
	"strconv"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/quota"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mqtt"
)

// sysHost is the virtual host of the topics.
const sysHost = "/"

// Options configure Run. All are needed.
type Options struct {
	Hub     *hub.Hub
	Version string
	MQTT    *mqtt.Stats
	// Clients returns how many MQTT clients are connected to this node.
	Clients func() int
	// Sockets returns how many sockets the node has accepted since its start.
	Sockets func() uint64
}

// Run keeps the topics up to date until ctx ends. It looks every second whether they are due: the interval may change at any time.
func Run(ctx context.Context, o Options) {
	b := &bulletin{Options: o, began: time.Now()}
	b.look(time.Now())
	for syncs.Sleep(time.Second, ctx.Done()) {
		b.look(time.Now())
	}
}

// A bulletin is the state from which the topics are published.
type bulletin struct {
	Options
	host      *hub.VirtualHost
	announcer *hub.Announcer
	began     time.Time
	last      time.Time
	peak      int // clients at once
	loads     []load
}

// A load is a count whose growth in a minute is averaged over 1, 5 and 15 minutes.
type load struct {
	name     string
	count    func() uint64
	before   uint64
	averages [3]float64
}

var loadMinutes = [3]float64{1, 5, 15}

func (b *bulletin) look(now time.Time) {
	every := time.Duration(b.Hub.Config().MQTT.SysIntervalSeconds) * time.Second
	if every <= 0 {
		if b.announcer != nil {
			b.announcer.Clear()
		}
		return
	}
	b.share(append(b.counts(), b.connected())...) // the other nodes publish at other times
	if now.Sub(b.last) < every {
		return
	}
	v, err := b.Hub.VirtualHost(sysHost)
	if err != nil {
		return // it was deleted
	}
	if v != b.host {
		b.host, b.announcer = v, v.NewAnnouncer()
		b.loads = b.newLoads()
	} else {
		b.average(now.Sub(b.last))
	}
	b.last = now
	b.publish(now)
}

func (b *bulletin) newLoads() []load {
	stats := b.MQTT
	all := []load{
		{name: "messages/received", count: stats.PacketsIn.Load}, {name: "messages/sent", count: stats.PacketsOut.Load},
		{name: "publish/received", count: stats.PublishesIn.Load}, {name: "publish/sent", count: stats.PublishesOut.Load},
		{name: "publish/dropped", count: b.dropped},
		{name: "bytes/received", count: stats.BytesIn.Load}, {name: "bytes/sent", count: stats.BytesOut.Load},
		{name: "sockets", count: b.Sockets}, {name: "connections", count: stats.Connects.Load},
	}
	for i := range all {
		all[i].before = all[i].count()
	}
	return all
}

// average updates the averages with the counts since the last call.
func (b *bulletin) average(since time.Duration) {
	for i := range b.loads {
		l := &b.loads[i]
		now := l.count()
		perMinute := float64(now-l.before) / since.Minutes()
		l.before = now
		for k, minutes := range loadMinutes {
			keep := math.Exp(-since.Minutes() / minutes)
			l.averages[k] = perMinute + keep*(l.averages[k]-perMinute)
		}
	}
}

func (b *bulletin) dropped() uint64 {
	return b.MQTT.Dropped.Load() + b.Hub.Stats().Dropped.Load()
}

// A figure is a number that each node has for itself.
type figure struct {
	topic string
	value uint64
}

func (f figure) key() quota.Key { return quota.Key{Kind: quota.Statistic, Name: f.topic} }

// share reports figures to the other nodes.
func (b *bulletin) share(figures ...figure) {
	for _, f := range figures {
		b.Hub.Node().Usage().Set(f.key(), f.value)
	}
}

// total shares a figure, and returns its sum over all nodes.
func (b *bulletin) total(f figure) uint64 {
	b.share(f)
	return f.value + b.Hub.Node().Usage().Elsewhere(f.key())
}

func (b *bulletin) connected() figure {
	return figure{"clients/connected", uint64(b.Clients())}
}

// counts returns the figures that only grow while the node runs.
func (b *bulletin) counts() []figure {
	stats := b.MQTT
	return []figure{
		{"clients/expired", b.Hub.Stats().Expired.Load()},
		{"messages/received", stats.PacketsIn.Load()}, {"messages/sent", stats.PacketsOut.Load()},
		{"publish/messages/received", stats.PublishesIn.Load()}, {"publish/messages/sent", stats.PublishesOut.Load()},
		{"publish/messages/dropped", b.dropped()},
		{"bytes/received", stats.BytesIn.Load()}, {"bytes/sent", stats.BytesOut.Load()},
	}
}

func (b *bulletin) say(topic string, value any) {
	b.announcer.Retain("$SYS/broker/"+topic, fmt.Sprint(value))
}

func (b *bulletin) sayTotals(figures ...figure) {
	for _, f := range figures {
		b.say(f.topic, b.total(f))
	}
}

func (b *bulletin) publish(now time.Time) {
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	b.say("version", "turnstone version "+b.Version)
	b.say("uptime", fmt.Sprintf("%d seconds", int(now.Sub(b.began).Seconds())))
	b.publishClients()
	b.sayTotals(b.counts()...)
	b.publishStored()
	b.sayTotals(figure{"heap/current", memory.HeapAlloc}, figure{"heap/maximum", memory.HeapSys})
	b.publishLoads()
}

func (b *bulletin) publishClients() {
	connected, sessions := int(b.total(b.connected())), b.Hub.SessionCount()
	b.peak = max(b.peak, connected)
	b.say("clients/connected", connected)
	b.say("clients/disconnected", max(sessions-connected, 0))
	b.say("clients/total", max(sessions, connected))
	b.say("clients/maximum", b.peak)
}

func (b *bulletin) publishStored() {
	h := b.Hub
	totals := h.Totals()
	subscriptions, shared := h.SubscriptionCount()
	b.say("messages/stored", totals.Ready+totals.Unacked)
	b.say("store/messages/count", totals.Ready+totals.Unacked)
	b.say("store/messages/bytes", totals.Bytes)
	b.say("retained messages/count", h.RetainedCount())
	b.say("subscriptions/count", subscriptions)
	b.say("shared_subscriptions/count", shared)
}

// publishLoads sums the averages of the nodes, in hundredths: a sum of their counts would jump when a node comes or goes.
func (b *bulletin) publishLoads() {
	for _, l := range b.loads {
		for k, minutes := range loadMinutes {
			f := figure{"load/" + l.name + "/" + strconv.Itoa(int(minutes)) + "min", uint64(math.Round(100 * l.averages[k]))}
			b.say(f.topic, strconv.FormatFloat(float64(b.total(f))/100, 'f', 2, 64))
		}
	}
}
