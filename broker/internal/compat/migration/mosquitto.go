package migration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/mosquitto"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A mosquittoBroker is an MQTT client of Mosquitto.
type mosquittoBroker struct {
	access
	imported *mosquitto.Imported // nil without a configuration file
	version  packet.Version

	probe       *probe // reads $SYS; nil without a connection
	firstUptime string // that the probe has read
}

// Mosquitto returns the broker at an address. The users and their rights come from a mosquitto.conf, unless its path is empty. It
// makes no request.
func Mosquitto(a Address, configuration string) (OldBroker, error) {
	schemes := []string{"mqtt", "mqtts"}
	c, err := a.check(schemes, schemes)
	if err != nil {
		return nil, err
	}
	m := &mosquittoBroker{access: c, version: packet.V5}
	if configuration != "" {
		m.imported, err = mosquitto.Import(configuration)
	}
	return m, err
}

func (m *mosquittoBroker) survey(ctx context.Context, present inventory) (*plan, error) {
	sys, err := m.statistics(ctx)
	if errors.Is(err, errVersion) && m.version == packet.V5 {
		m.version = packet.V311
		sys, err = m.statistics(ctx)
	}
	if err != nil {
		return nil, err
	}
	own := m.url.Scheme + "://" + m.url.Host
	end := m.end(cmp.Or(m.linkURL, present.state.LinkURL, own), present)
	if m.version == packet.V311 {
		end.Protocol = object.LinkMQTT311
	}
	p := planMosquitto(m.imported, sys, end)
	// Mosquitto has no name. It is known by the address at which the first run, or the link, has reached it.
	p.Broker = "Mosquitto at " + own
	if s := present.state; strings.HasPrefix(s.Broker, "Mosquitto") && s.LinkURL == cmp.Or(m.linkURL, own) {
		p.Broker = s.Broker
	}
	return p, nil
}

// planMosquitto returns the plan for a Mosquitto with its topics below $SYS/broker/.
func planMosquitto(imported *mosquitto.Imported, sys map[string]string, old object.LinkEnd) *plan {
	const inFlight = 10_000 // Mosquitto drops what exceeds this and its max_queued_messages, and sends all retained messages at once
	qos := uint8(2)
	p := &plan{origin: origin{LinkURL: old.URLs[0]}, routes: []route{{
		key:  object.Key{Kind: object.KindLink, VirtualHost: object.DefaultVirtualHost, Name: linkPrefix + "mosquitto"},
		spec: object.LinkSpec{User: Owner, Source: old, MaxInFlight: inFlight, Topics: []object.LinkTopic{{Filter: "#", Direction: object.LinkBoth, QoS: &qos}}},
	}}}
	p.advice = []note{
		{"persistent sessions", "their subscriptions and queued messages cannot be read from outside: let each client fetch its messages at Mosquitto before it moves, and subscribe again at Turnstone"},
		{"shared subscriptions", "a group with members at both brokers gets each message twice: move its members together"},
		{"topics that begin with $", "the link does not carry them: move their publishers and subscribers together"},
		{"the link's session at Mosquitto", `it needs "topic readwrite #", and loses the messages beyond max_queued_messages when it falls behind: set that to 0`},
	}
	if imported == nil {
		p.advice = append(p.advice, note{"users and access rules", "not imported: name the configuration file with --mosquitto-conf, unless Turnstone has them already"})
	} else {
		p.objects = slices.SortedStableFunc(slices.Values(slices.Concat(imported.Objects, imported.Dynamic)), func(a, b object.Object) int { return a.Compare(b.Key) })
		p.notes = notesOfImport(imported.Skipped, imported.Translated)
		p.advice = append(p.advice, note{
			"listeners, limits and anonymous access", `they are settings, which a migration does not change: take them from "turnstone import mosquitto FILE --dry-run" into Turnstone's configuration`,
		})
	}
	for _, o := range p.objects {
		if o.Kind == object.KindLink {
			p.notes = append(p.notes, note{o.Key.String(), "it is paused in Turnstone while Mosquitto runs the bridge, whose connection counts as a client: resume it when Mosquitto has stopped"})
		}
	}
	if old.Protocol == object.LinkMQTT311 {
		p.notes = append(p.notes, note{"MQTT 5", "the old broker lacks it, so the link speaks MQTT 3.1.1, and messages from Turnstone lose their properties: Mosquitto 1.6 and later have it"})
	}
	if sys[sysClients] == "" {
		p.notes = append(p.notes, note{"$SYS/broker/#", `it cannot be read, so clients cannot be counted: allow "topic read $SYS/#" and set sys_interval, or finish with --force`})
	}
	return p
}

// The topics below $SYS/broker/ that a migration reads.
const (
	sysClients  = "clients/connected"
	sysAbsent   = "clients/disconnected"
	sysRetained = "retained messages/count"
	sysUptime   = "uptime"
)

func (m *mosquittoBroker) observe(ctx context.Context, links []client.Link) (activity, error) {
	sys, err := m.statistics(ctx)
	return mosquittoActivity(sys, links), err
}

func mosquittoActivity(sys map[string]string, links []client.Link) activity {
	connected, err := strconv.Atoi(sys[sysClients])
	if err != nil {
		return activity{clients: []string{"or more: $SYS cannot be read"}}
	}
	for _, l := range links {
		if l.State == client.LinkRunning {
			connected--
		}
	}
	retained, _ := strconv.Atoi(sys[sysRetained]) // it includes the topics of $SYS
	absent, _ := strconv.Atoi(sys[sysAbsent])
	a := activity{count: max(connected, 0), stamp: sys[sysUptime]}
	a.remark = fmt.Sprintf(", about %d retained, %s without a connection", max(retained-len(sys), 0), amount(max(absent, 0), "session"))
	if a.count > 0 {
		a.clients = []string{"as $SYS reports"}
	}
	return a
}

func (m *mosquittoBroker) stranded(ctx context.Context, admin *client.Client, _ []client.Link) ([]note, error) {
	p, err := m.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer p.close()
	missing := make(map[string]bool)
	if err := p.retained(ctx, "#", func(topic string, _ []byte) { missing[topic] = true }); err != nil {
		return nil, err
	}
	err = client.Each(ctx, admin, "retained", client.Query{VirtualHost: object.DefaultVirtualHost, Truncate: 1}, func(m client.Message) error {
		delete(missing, m.Topic)
		return nil
	})
	if err != nil || len(missing) == 0 {
		return nil, err
	}
	return []note{{
		"the retained messages of " + some(slices.Sorted(maps.Keys(missing))),
		`Turnstone lacks them: restart Mosquitto with persistence and max_queued_messages 0, type "turnstone links delete --force ` + linkPrefix + `mosquitto", and finish again`,
	}}, nil
}

// statistics returns the topics below $SYS/broker/; none if the user may not read them. Its connection stays, since Mosquitto would
// count a short one at some times and not at others. The result leaves the connection out as soon as Mosquitto has counted it.
func (m *mosquittoBroker) statistics(ctx context.Context) (sys map[string]string, err error) {
	const prefix = "$SYS/broker/"
	if m.probe == nil {
		if m.probe, err = m.connect(ctx); err != nil {
			return nil, err
		}
		m.firstUptime = ""
	}
	sys = make(map[string]string)
	if err := m.probe.retained(ctx, prefix+"#", func(topic string, payload []byte) { sys[strings.TrimPrefix(topic, prefix)] = string(payload) }); err != nil {
		m.Close()
		return nil, err
	}
	m.firstUptime = cmp.Or(m.firstUptime, sys[sysUptime])
	if n, err := strconv.Atoi(sys[sysClients]); err == nil && sys[sysUptime] != m.firstUptime {
		sys[sysClients] = strconv.Itoa(n - 1)
	}
	return sys, nil
}

func (m *mosquittoBroker) Close() {
	if m.probe != nil {
		m.probe.close()
		m.probe = nil
	}
}
