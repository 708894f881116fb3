package activemq

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/model/reserved"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// classic converts the element broker of ActiveMQ Classic.
func (i *importer) classic(root, broker *element) error {
	if err := i.loadPlaceholders(root); err != nil {
		return err
	}
	i.expandAll(broker)
	for _, e := range broker.all("transportConnectors", "transportConnector") {
		i.transportConnector(e)
	}
	for _, e := range broker.all("destinations", "queue") {
		for _, name := range list(physicalName(e)) {
			i.queue(e, name, nil)
		}
	}
	for _, e := range broker.all("destinations", "topic") {
		physicalName(e) // a topic needs no declaration
	}
	for _, e := range broker.all("destinationInterceptors", "virtualDestinationInterceptor", "virtualDestinations") {
		i.virtualDestinations(e)
	}
	i.policyMap(broker.child("destinationPolicy", "policyMap"))
	return i.classicAccess(broker)
}

func physicalName(e *element) string { return cmp.Or(e.get("physicalName"), e.get("name")) }

func classicPattern(text string) (pattern, bool) { return parsePattern(text, "*", ">") }

const inexactPattern = "wildcards must be whole words, with > at the end, and placeholders need values"

func (i *importer) virtualDestinations(all *element) {
	topics := &i.out.Config.ActiveMQ.VirtualTopics
	for _, e := range all.all("virtualTopic") {
		t := config.VirtualTopic{Name: cmp.Or(e.get("name"), ">"), Prefix: cmp.Or(e.get("prefix"), "Consumer.*.")}
		_, isExact := classicPattern(t.Name)
		if prefix, ok := classicPattern(t.Prefix); !isExact || !ok || prefix.isOpen || len(t.Prefix) < 2 || !strings.HasSuffix(t.Prefix, ".") || e.get("postfix") != "" {
			i.drop(e, "activemq.virtualTopics needs a name such as Orders.>, a prefix such as Consumer.*. and no postfix: bind the queues to amq.topic")
			continue
		}
		*topics = append(*topics, t)
	}
	if len(*topics) == 0 {
		i.out.Translate(all, "without a virtualTopic, the default VirtualTopic.> with the prefix Consumer.*. applies")
	}
	for _, e := range all.all("compositeQueue") {
		name := e.get("name")
		if p, _ := classicPattern(name); !p.isLiteral() || e.isFalse("forwardOnly") {
			i.drop(e, "only one queue that keeps no messages can forward, so messages stay where they were sent: send to a topic, and bind the queues to it")
			continue
		}
		i.forwards[name] = &forward{at: e, routes: i.forwardTo(e)}
	}
	for _, e := range all.all("compositeTopic") {
		p, isExact := classicPattern(e.get("name"))
		if !isExact {
			i.drop(e, inexactPattern)
			continue
		}
		for _, r := range i.forwardTo(e) {
			i.bind(topicExchange, p.key(), r)
		}
		if !e.isFalse("forwardOnly") {
			i.out.Translate(e, "users who may read the topic also get its messages, as with forwardOnly=false")
		}
	}
}

func (i *importer) forwardTo(composite *element) (routes []route) {
	for _, e := range composite.all("forwardTo", "*") {
		queue, topic := e.get("queue"), e.get("topic")
		switch e.name {
		case "queue":
			queue = physicalName(e)
		case "topic":
			topic = physicalName(e)
		}
		if p, _ := classicPattern(queue + topic); (queue == "") == (topic == "") || !p.isLiteral() || strings.Contains(queue+topic, ",") {
			i.drop(e, "want the name of one queue or topic: bind the destinations yourself")
			continue
		}
		if topic != "" {
			queue = i.toTopic(e, topic)
		}
		routes = append(routes, route{e, queue, e.get("selector")})
	}
	return routes
}

// policyMap converts the entries for queues. Only the most specific entry applies to a queue, as with policies.
func (i *importer) policyMap(policies *element) {
	type entry struct {
		at *element
		pattern
		definition object.Arguments
	}
	var entries []entry
	for _, e := range policies.all("policyEntries", "policyEntry") {
		names := list(e.get("queue"))
		if len(names) == 0 {
			i.drop(e, "only entries for queues become policies: for topics, see the topic policies and limits.sessionQueueMessages")
		}
		for _, name := range names {
			if p, isExact := classicPattern(name); isExact {
				entries = append(entries, entry{e, p, i.policyEntry(e, p)})
			} else {
				i.drop(e, inexactPattern)
			}
		}
	}
	if e := policies.child("defaultEntry", "policyEntry"); e != nil && !slices.ContainsFunc(entries, func(o entry) bool { return o.covers(everything) }) {
		entries = append(entries, entry{e, everything, i.policyEntry(e, everything)})
	} else if e != nil {
		i.drop(e, "the entry for > leaves it no queue; for topics, see the topic policies")
	}
	for _, e := range entries {
		wider, hides := 0, false
		for _, o := range entries {
			if o.covers(e.pattern) && !e.covers(o.pattern) {
				wider, hides = wider+1, hides || len(o.definition) > 0
			} else if !e.covers(o.pattern) && e.overlaps(o.pattern) && len(e.definition) > 0 {
				i.out.Translate(e.at, "it overlaps with the entry at %s: check the priorities of both policies", o.at.place())
			}
		}
		if len(e.definition) == 0 && hides {
			e.definition["dead-letter-expired"] = true // the default; a policy needs some setting
		}
		if len(e.definition) > 0 {
			i.policy(e.at, "queues "+e.key(), e.pattern, reserved.Prefixes, wider, e.definition)
		}
	}
}

func (i *importer) policyEntry(e *element, p pattern) object.Arguments {
	definition := object.Arguments{}
	if buckets, ok := i.number(e.child("messageGroupMapFactory", "messageGroupHashBucketFactory"), "bucketCount"); ok {
		definition["group-buckets"] = min(buckets, object.MaxGroupBuckets)
	}
	for _, s := range e.all("deadLetterStrategy", "*") {
		switch s.name {
		case "sharedDeadLetterStrategy":
			if name := physicalName(s.child("deadLetterQueue", "queue")); name != "" && i.queue(s, name, nil) {
				deadLettersTo(definition, "", name)
			}
		case "individualDeadLetterStrategy":
			prefix, suffix := s.get("queuePrefix"), s.get("queueSuffix")
			if !slices.ContainsFunc(s.attributes, func(a *attribute) bool { return a.name == "queuePrefix" }) {
				prefix = "ActiveMQ.DLQ.Queue."
			}
			if s.isFalse("useQueueForQueueMessages") {
				i.out.Translate(s, "dead letters go to a queue, and not to a topic")
			}
			if name := prefix + p.key() + suffix; p.isLiteral() && i.queue(s, name, nil) {
				deadLettersTo(definition, "", name)
			} else {
				definition["dead-letter-queue"] = true
				i.out.Translate(s, "the dead letters of a queue Q are in Q%s, and not in %sQ%s: change their consumers", object.DeadLetterSuffix, prefix, suffix)
			}
		case "discarding":
			discardDeadLetters(definition)
		default:
			i.drop(s, "the strategy does not exist, so dead letters go to ActiveMQ.DLQ: set dead-letter-exchange in a policy")
			continue
		}
		if s.isFalse("processExpired") {
			definition["dead-letter-expired"] = false
		}
	}
	return definition
}

// harmlessPlugins restrict no client.
var harmlessPlugins = []string{
	"statisticsBrokerPlugin", "loggingBrokerPlugin", "timeStampingBrokerPlugin", "traceBrokerPathPlugin", "redeliveryPlugin",
	"discardingDLQBrokerPlugin", "runtimeConfigurationPlugin", "connectionDotFilePlugin", "destinationDotFilePlugin",
	"destinationPathSeparatorPlugin", "forcePersistencyModeBrokerPlugin", "subQueueSelectorCacheBrokerPlugin", "destinationsPlugin",
}

// classicAccess converts the plug-ins for authentication and authorization.
func (i *importer) classicAccess(broker *element) error {
	var login, authorization *element
	for _, e := range slices.Concat(broker.all("messageAuthorizationPolicy"), broker.all("property")) {
		i.lock(e, "it names Java code")
	}
	for _, a := range broker.attributes {
		if a.name == "plugins" || a.name == "messageAuthorizationPolicy" {
			i.lock(broker.place()+" "+a.name+" "+broker.get(a.name), "it names Java code")
		}
	}
	for _, e := range broker.all("plugins", "*") {
		switch {
		case slices.Contains(harmlessPlugins, e.name):
			e.isRead = false
		case login == nil && slices.Contains([]string{"simpleAuthenticationPlugin", "jaasAuthenticationPlugin", "jaasDualAuthenticationPlugin"}, e.name):
			login = e
		case authorization == nil && e.name == "authorizationPlugin":
			authorization = e
		default:
			i.lock(e, "the plug-in has no counterpart")
		}
	}
	switch {
	case login == nil && authorization == nil:
		return i.open(i.name())
	case login == nil:
		i.out.Skip(authorization, "no plug-in for authentication is imported, so there are no users: add them, and give them roles")
	case login.name == "simpleAuthenticationPlugin":
		for _, e := range login.all("users", "authenticationUser") {
			i.addUser(e, e.get("username"), e.get("password"), list(e.get("groups")))
		}
		login.get("anonymousUser")
		if group := cmp.Or(login.get("anonymousGroup"), anonymous); login.isTrue("anonymousAccessAllowed") {
			i.guest = &user{at: login, groups: []string{group}}
		}
	default:
		if err := i.jaas(login, cmp.Or(login.get("configuration"), "activemq-domain")); err != nil {
			return err
		}
	}
	groups, roles := i.authorizationMap(authorization), make(map[string][]string)
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		roles[group] = i.role([]string{group}, *groups[group])
	}
	return i.grant(func(groups []string) []string {
		names := slices.Clone(roles[allUsers])
		for _, group := range groups {
			if group != allUsers {
				names = append(names, roles[group]...)
			}
		}
		return names
	})
}

// authorizationMap returns the rights by group. A user has the rights of all entries that match a destination.
func (i *importer) authorizationMap(plugin *element) map[string]*rights {
	entries := plugin.child("map", "authorizationMap")
	if plugin != nil && (entries == nil || entries.get("groupClass") != "") {
		i.lock(plugin, "only an authorizationMap with ActiveMQ's own groups is imported")
	}
	if i.isLocked {
		plugin.readAll()
		return nil
	}
	if plugin == nil {
		return map[string]*rights{allUsers: new(allRights())}
	}
	groups := make(map[string]*rights)
	each := func(e *element, action string, add func(*rights)) {
		for _, group := range list(e.get(action)) {
			if hasPlaceholder(group) {
				i.out.Skip(e, "%s gets no rights: %v", group, errPlaceholder)
				continue
			}
			groups[group] = cmp.Or(groups[group], new(rights))
			add(groups[group])
		}
	}
	allow := func(e *element, p pattern, isTopic bool) {
		i.checkGrant(e, p, !isTopic, isTopic)
		if r := (rule{p, true}); isTopic {
			each(e, "write", func(g *rights) { g.publish = append(g.publish, r) })
			each(e, "read", func(g *rights) { g.subscribe = append(g.subscribe, r) })
			e.get("admin") // topics are not created
		} else {
			each(e, "write", func(g *rights) { g.write = append(g.write, r) })
			each(e, "read", func(g *rights) { g.read = append(g.read, r) })
			each(e, "admin", func(g *rights) { g.configure = append(g.configure, r) })
		}
	}
	for _, e := range entries.all("authorizationEntries", "authorizationEntry") {
		queues, topics := e.get("queue"), e.get("topic")
		if (queues == "") == (topics == "") || e.get("groupClass") != "" {
			i.drop(e, "it grants nothing: write entries with either queue or topic, and without groupClass")
			continue
		}
		for _, name := range list(queues + topics) {
			if p, isExact := classicPattern(name); isExact && !strings.Contains(name, "://") {
				allow(e, p, topics != "")
			} else {
				i.drop(e, "%s grants nothing: %s", name, inexactPattern)
			}
		}
	}
	if e := entries.child("defaultEntry", "authorizationEntry"); e != nil {
		for _, isTopic := range []bool{false, true} {
			allow(e, everything, isTopic)
		}
	}
	if limit := entries.child("tempDestinationAuthorizationEntry"); limit != nil {
		e := cmp.Or(limit.child("tempDestinationAuthorizationEntry"), limit)
		each(e, "write", func(g *rights) { g.replies = true })
		readers := list(e.get("read"))
		each(e, "admin", func(g *rights) { g.requests = true })
		for group, g := range groups { // a temporary destination always has its owner as a consumer
			g.requests = g.requests && (slices.Contains(readers, group) || slices.Contains(readers, allUsers))
		}
	} else {
		groups[allUsers] = cmp.Or(groups[allUsers], new(rights))
		groups[allUsers].replies, groups[allUsers].requests = true, true
	}
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		i.allowVirtualTopics(entries, group, groups[group])
	}
	return groups
}

// allowVirtualTopics lets a group read the virtual topics whose queues it may create and read, which gets it their messages in ActiveMQ.
func (i *importer) allowVirtualTopics(at *element, group string, g *rights) {
	covers := func(rules []rule, p pattern) bool {
		return slices.ContainsFunc(rules, func(r rule) bool { return r.covers(p) })
	}
	for _, v := range i.out.Config.ActiveMQ.AllVirtualTopics() {
		all, _ := classicPattern(v.Prefix + v.Name)
		for _, r := range g.read {
			if !r.overlaps(all) {
				continue
			}
			queues := r.meet(all)
			switch topics := (pattern{queues.words[strings.Count(v.Prefix, "."):], queues.isOpen}); {
			case covers(g.subscribe, topics):
			case covers(g.configure, queues):
				g.subscribe = append(g.subscribe, rule{topics, true})
				i.out.Translate(at, "group %s may also subscribe to %s, since it may create and read queues of those virtual topics", group, topics.key())
			default:
				i.out.Translate(at, "the queues %s get no messages of virtual topics until a user that may subscribe to %s has used them, which group %s may not", queues.key(), topics.key(), group)
			}
		}
	}
}
