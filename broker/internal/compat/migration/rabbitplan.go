package migration

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// rabbitAdvice is about what RabbitMQ's management API does not show.
var rabbitAdvice = []note{
	{"clients that call each other with reply queues or direct reply-to", "a reply stays at the broker of the client that answers: move callers and their servers together"},
	{"clients that poll with basic.get", "messages follow only consumers: move such a client after the publishers of its queue, and the backlog comes with --finish"},
	{"retained messages of MQTT", "RabbitMQ cannot list them: publish them again"},
}

// planRabbitMQ returns the plan for a RabbitMQ that the links reach as an end without a virtual host. Api is its management API.
func planRabbitMQ(s rabbitSurvey, old, api object.LinkEnd, present inventory) (*plan, error) {
	imported, err := definitions.Import(s.definitions, "")
	if err != nil {
		return nil, fmt.Errorf("read RabbitMQ's definitions: %w", err)
	}
	permanent := slices.DeleteFunc(slices.Clone(present.objects), func(o object.Object) bool { return o.Owner == Owner && o.Ref == refTemporary })
	imported.Keep(permanent, func(string) bool { return isUnused(present) })
	p := &plan{
		origin: origin{Broker: fmt.Sprintf("RabbitMQ %q", s.overview.Cluster), LinkURL: old.URLs[0]},
		notes:  notesOfImport(imported.Skipped, imported.Translated), advice: rabbitAdvice, hasAllLinks: true,
	}
	omitted, known := make(map[object.Key]bool), make(map[object.Key]bool)
	for _, o := range imported.Objects {
		if known[o.Key] = true; isTemporary(o, omitted) || !p.admit(o) {
			omitted[o.Key] = true
			continue
		}
		if o.Kind == object.KindLink {
			o = p.withStandby(o, api)
		}
		if p.objects = append(p.objects, o); o.Kind == object.KindQueue {
			end := old
			end.URLs = []string{p.LinkURL + "/" + url.PathEscape(o.VirtualHost)}
			p.routes = append(p.routes, queueRoute(o.Key, end))
		}
	}
	p.notes = slices.Concat(p.notes, p.missingRights(old.Username), s.queueNotes(p.routes), s.subscriberNotes(), onlyHere(present, known))
	return p, nil
}

// withStandby has the copy of a shovel or an upstream discard the messages that the original has moved, for as long as that exists.
func (p *plan) withStandby(link object.Object, api object.LinkEnd) object.Object {
	spec, err := object.Decode[object.LinkSpec](link)
	component := definitions.ComponentOf(spec)
	if err != nil || !spec.GathersAtPeer() || component == "" || spec.Paused {
		return link
	}
	api.URLs = []string{api.URLs[0] + "parameters/" + component + "/" + url.PathEscape(link.VirtualHost) + "/" + url.PathEscape(link.Name)}
	spec.StandbyFor = api
	p.notes = append(p.notes, note{link.Key.String(), "RabbitMQ does not tell which message of the exchange it has moved last: hold the exchange's " +
		"publishers for three seconds before you delete it at RabbitMQ, or the messages of that time can arrive twice"})
	return mustNew(link.Key, link.Ref, spec)
}

// isTemporary reports whether an object is a temporary queue, or a binding to one of the temporary queues before it. Such a queue
// gets no link, whose consumer would delete it by leaving, or keep it by staying.
func isTemporary(o object.Object, before map[object.Key]bool) bool {
	if o.Kind == object.KindQueue {
		spec, err := object.Decode[object.QueueSpec](o)
		return err == nil && rabbitQueue{Name: o.Name, AutoDelete: spec.AutoDelete}.isTemporary()
	}
	if o.Kind == object.KindBinding {
		b, err := object.Decode[object.BindingSpec](o)
		return err == nil && b.DestinationType == object.DestinationQueue && before[queueKey(o.VirtualHost, b.Destination)]
	}
	return false
}

// admit reports whether an exchange or a link is for Turnstone, and adds its notes. Other objects are.
func (p *plan) admit(o object.Object) bool {
	switch o.Kind {
	case object.KindExchange:
		if x, err := object.Decode[object.ExchangeSpec](o); err == nil && x.Type == object.ExchangeDelayed {
			p.notes = append(p.notes, note{o.Key.String(), "RabbitMQ does not count delayed messages: after its last publisher has moved, wait for the longest delay before --finish"})
		}
	case object.KindLink:
		if spec, err := object.Decode[object.LinkSpec](o); err == nil && spec.Mode == object.LinkOnce {
			p.notes = append(p.notes, note{o.Key.String(), "not imported: the shovel deletes itself; let it end at RabbitMQ"})
			return false
		}
		p.notes = append(p.notes, note{
			o.Key.String(), "it is paused in Turnstone while RabbitMQ runs it: check that it does not name RabbitMQ's host, and delete it at RabbitMQ before --finish, which resumes it",
		})
	default:
	}
	return true
}

// isTemporary reports whether a queue belongs to one client, or ends with its consumers.
func (q rabbitQueue) isTemporary() bool {
	return q.Exclusive || q.AutoDelete || strings.HasPrefix(q.Name, "amq.") || strings.HasPrefix(q.Name, "mqtt-subscription-")
}

// setting returns an argument without its x-, or else the same key of the queue's policy; nil for neither.
func (q rabbitQueue) setting(key string) any {
	if v := q.Arguments["x-"+key]; v != nil {
		return v
	}
	return q.Policy[key]
}

// cares returns what changes for the clients of a queue while it has a link.
func (q rabbitQueue) cares() (all []string) {
	add := func(applies bool, text string) {
		if applies {
			all = append(all, text)
		}
	}
	has := func(keys ...string) bool {
		return slices.ContainsFunc(keys, func(key string) bool { return q.setting(key) != nil })
	}
	overflow, _ := q.setting("overflow").(string)
	limited, rejects := has("max-length", "max-length-bytes"), strings.HasPrefix(overflow, "reject-publish")
	add(q.setting("single-active-consumer") == true, "each broker has its own single active consumer, so two can work at once: stop all consumers at RabbitMQ, then start them at Turnstone")
	add(has("message-ttl"), "a message's time to live begins again when it moves: where that is a delay, let the queue run empty at RabbitMQ before --finish")
	add(has("dead-letter-exchange") && !has("dead-letter-routing-key"),
		"a message that moves to RabbitMQ gets the queue's name as its routing key, and is dead-lettered with it: move the consumers before the publishers, or bind that key too")
	add(has("expires"), "the queue does not expire at either broker until the migration ends, because its link uses it")
	add(limited && !rejects, "the length limit drops the oldest messages if the two copies together exceed it: keep the backlog short, or raise the limit at Turnstone")
	add(limited && rejects, "the link waits while the other copy is at its length limit, and so does --finish: keep consumers running")
	add(has("delivery-limit"), "the count of deliveries begins again when a message moves, and a link that loses its connection adds one: a limit below 3 can drop healthy messages")
	return all
}

// queueNotes returns the notes about single queues.
func (s rabbitSurvey) queueNotes(routes []route) (notes []note) {
	linked := make(map[object.Key]bool)
	for _, r := range routes {
		linked[queueKey(r.key.VirtualHost, r.spec.Target.Queue)] = true
	}
	for _, q := range s.queues {
		switch key := queueKey(q.VHost, q.Name); {
		case q.Type == "stream":
			notes = append(notes, note{key.String(), "a stream and its messages stay at RabbitMQ: keep a RabbitMQ for its clients, or change them to queues"})
		case linked[key]:
			for _, care := range q.cares() {
				notes = append(notes, note{key.String(), care})
			}
		}
	}
	for _, c := range s.consumers {
		if key := c.queue(); c.Exclusive && linked[key] {
			notes = append(notes, note{key.String(), "its consumer is exclusive, and is refused while the link consumes: stop it at RabbitMQ, and let it retry for some seconds at Turnstone"})
		}
	}
	return notes
}

func (c rabbitConsumer) queue() object.Key {
	return queueKey(c.Queue.text("vhost"), c.Queue.text("name"))
}

// subscriberNotes names the clients of temporary queues, by the exchanges whose publishers they must move with.
func (s rabbitSurvey) subscriberNotes() (notes []note) {
	clients, sources := make(map[object.Key][]string), make(map[object.Key][]string)
	for _, c := range s.consumers {
		clients[c.queue()] = append(clients[c.queue()], c.Channel.text("user")+" at "+c.Channel.text("peer_host"))
	}
	for _, b := range s.bindings {
		if key := queueKey(b.VHost, b.Destination); b.Source != "" && b.DestinationType == string(object.DestinationQueue) {
			sources[key] = append(sources[key], b.Source)
		}
	}
	for _, q := range s.queues {
		if !q.isTemporary() {
			continue
		}
		key := queueKey(q.VHost, q.Name)
		who, publishers := clients[key], []string{"the clients that publish to the queue by its name"}
		if len(who) == 0 {
			who = []string{"no consumer at present"}
		}
		if len(sources[key]) > 0 {
			publishers = nil
		}
		for _, exchange := range sources[key] {
			publishers = append(publishers, fmt.Sprintf("the publishers whose messages reach exchange %q in vhost %q", exchange, q.VHost))
		}
		for _, with := range publishers {
			notes = append(notes, note{
				fmt.Sprintf("%s (%s)", key, strings.Join(slices.Compact(slices.Sorted(slices.Values(who))), ", ")),
				"a temporary queue or an MQTT session has no link, and gets only the messages of its own broker: move its clients together with " + with,
			})
		}
	}
	return notes
}

// missingRights names the virtual hosts in which RabbitMQ may refuse the links.
func (p *plan) missingRights(user string) (notes []note) {
	hosts := make(map[string]bool)
	for _, r := range p.routes {
		hosts[r.key.VirtualHost] = true
	}
	all := func(expression string) bool { return strings.Trim(expression, "^$") == ".*" }
	for _, o := range p.objects {
		if o.Kind != object.KindPermission || o.Name != user {
			continue
		}
		if spec, err := object.Decode[object.PermissionSpec](o); err == nil && all(spec.Read) && all(spec.Write) {
			delete(hosts, o.VirtualHost)
		}
	}
	for _, host := range slices.Sorted(maps.Keys(hosts)) {
		notes = append(notes, note{fmt.Sprintf("virtual host %q", host), fmt.Sprintf("the links need all rights at RabbitMQ: type rabbitmqctl set_permissions -p VHOST %q '.*' '.*' '.*'", user)})
	}
	return notes
}

// onlyHere names the bindings and the shared queues that Turnstone has in one of the old broker's virtual hosts, and the old broker lacks.
func onlyHere(present inventory, known map[object.Key]bool) (notes []note) {
	temporary := make(map[object.Key]bool)
	for _, o := range present.objects {
		if o.Kind != object.KindQueue && o.Kind != object.KindBinding {
			continue
		}
		if isTemporary(o, temporary) {
			temporary[o.Key] = true
		} else if !known[o.Key] && known[object.Key{Kind: object.KindVirtualHost, Name: o.VirtualHost}] {
			notes = append(notes, note{o.Key.String(), "only Turnstone has it, so it gets no messages from RabbitMQ's publishers: declare it there too if it needs them"})
		}
	}
	return notes
}
