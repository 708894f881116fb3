package definitions

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Imported is the result of reading a file.
type Imported struct {
	// Objects are in the order in which they can be applied; At has the place of each in the file.
	Objects []object.Object
	At      []string
	Skipped []client.Skipped
	// Translated are the items that have another form here with the same meaning.
	Translated []client.Skipped
	// HostChoosers are the places of the skipped parameters by which RabbitMQ keeps MQTT clients in different virtual hosts.
	HostChoosers []string
	into         string // the virtual host into which the definitions go; empty for those of a whole broker
	foreign      bool   // the file is not of this broker, and lacks the settings that only this one has
	// restrictions are those of objects that the file lacks. Keep applies them to present objects.
	restrictions []restriction
	untyped      map[object.Key]bool // queues for which the file names no type
	links        map[object.Key]parameterLink
	// Caller is the user who imports the file, if any. Keep prefers it as the user of links.
	Caller string
}

// Import reads definitions. With a virtual host, everything goes into this one, which is among the objects: Keep removes it
// if it exists already. The error is one of the file as a whole.
func Import(file []byte, vhost string) (*Imported, error) {
	r, err := read(file)
	if err != nil {
		return nil, err
	}
	d := &r.document
	i := &importer{
		vhost: vhost, origin: d.OriginalHost, missing: make(map[object.Key]bool), hosts: make(map[string]bool), sessions: make(map[string]sessions),
		out: Imported{into: vhost, foreign: d.ProductName != product, untyped: make(map[object.Key]bool), links: make(map[object.Key]parameterLink)},
	}
	for _, u := range r.unknown {
		i.out.Skipped = append(i.out.Skipped, u.skipped())
	}
	if vhost != "" {
		i.narrow(d)
	} else if d.ofOneHost() {
		var name string
		if d.OriginalHost != "" {
			name = fmt.Sprintf(" %q", d.OriginalHost)
		}
		i.skip("definitions", "they are an export of one virtual host%s: name the virtual host that they go into, with --vhost NAME or ?vhost=NAME", name)
		return i.sorted(), nil
	}
	i.document(d)
	i.out.assignTypes(nil)
	out := i.sorted()
	out.assignUsers(nil) // only Keep knows whether the broker lacks LinkUser
	return out, nil
}

type importer struct {
	vhost   string
	origin  string // the virtual host of an export of one
	out     Imported
	missing map[object.Key]bool // exchanges and queues that are not taken over
	hosts   map[string]bool     // that the file has
	// sessions are those of MQTT, by virtual host.
	sessions map[string]sessions
}

func (i *importer) skip(subject, format string, args ...any) {
	i.out.Skipped = append(i.out.Skipped, client.Skipped{What: subject, Why: fmt.Sprintf(format, args...)})
}

// advise reports an item for which the import lacks nothing.
func (i *importer) advise(subject, format string, args ...any) {
	i.out.Skipped = append(i.out.Skipped, client.Skipped{What: subject, Why: fmt.Sprintf(format, args...), Advisory: true})
}

func (i *importer) translate(subject, format string, args ...any) {
	i.out.Translated = append(i.out.Translated, client.Skipped{What: subject, Why: fmt.Sprintf(format, args...)})
}

// in returns the virtual host into which an object goes whose virtual host is vhost in the file.
func (i *importer) in(vhost string) string { return cmp.Or(i.vhost, vhost) }

func (i *importer) add(at string, kind object.Kind, vhost, name string, spec any) {
	o, err := object.New(kind, vhost, name, spec)
	if err != nil {
		i.skip(at, "%v", err)
		return
	}
	if kind == object.KindBinding {
		o.Name = spec.(object.BindingSpec).Name()
	}
	i.out.Objects, i.out.At = append(i.out.Objects, o), append(i.out.At, at)
}

func (i *importer) document(d *document) {
	i.virtualHosts(d)
	if i.vhost == "" {
		for n, u := range d.Users {
			i.user(fmt.Sprintf("users[%d] %q", n, u.Name), u)
		}
		i.permissions(d)
	} else if len(d.Users)+len(d.Permissions)+len(d.TopicPermissions) > 0 {
		i.advise("users, permissions", "only what is in %q was asked for: to have them too, import without a virtual host", i.vhost)
	}
	for n, p := range d.Parameters {
		i.parameter(fmt.Sprintf("parameters[%d] %s %q in %q", n, p.Component, p.Name, i.in(p.VirtualHost)), p)
	}
	for n, p := range d.GlobalParameters {
		if i.vhost == "" {
			i.globalParameter(fmt.Sprintf("global_parameters[%d] %q", n, p.Name), p)
		}
	}
	for n, p := range d.Policies {
		i.policy(fmt.Sprintf("policies[%d] %q in %q", n, p.Name, i.in(p.VirtualHost)), object.KindPolicy, p)
	}
	for n, x := range d.Exchanges {
		i.exchange(fmt.Sprintf("exchanges[%d] %q in %q", n, x.Name, i.in(x.VirtualHost)), x)
	}
	for n, q := range d.Queues {
		i.queue(fmt.Sprintf("queues[%d] %q in %q", n, q.Name, i.in(q.VirtualHost)), q)
	}
	for n, b := range d.Bindings {
		i.binding(fmt.Sprintf("bindings[%d] of %q to %q in %q", n, b.Source, b.Destination, i.in(b.VirtualHost)), b)
	}
	i.ownSections(d)
	i.upstreamSets(d)
	i.reportSessions()
}

// upstreamSets follows the links.
func (i *importer) upstreamSets(d *document) {
	for n, p := range d.Parameters {
		if p.Component == UpstreamSet {
			i.upstreamSet(fmt.Sprintf("parameters[%d] %s %q in %q", n, p.Component, p.Name, i.in(p.VirtualHost)), p)
		}
	}
}

// permissions takes over permissions, each with the topic permissions that restrict it.
func (i *importer) permissions(d *document) {
	keyOf := func(vhost, user string) object.Key {
		return object.Key{Kind: object.KindPermission, VirtualHost: vhost, Name: user}
	}
	topics := make(map[object.Key][]object.TopicPermission)
	has := make(map[object.Key]bool)
	alone := make(map[object.Key]string) // the place of the first topic permission whose permission the file lacks
	for _, p := range d.Permissions {
		has[keyOf(p.VirtualHost, p.User)] = true
	}
	for n, p := range d.TopicPermissions {
		k := keyOf(p.VirtualHost, p.User)
		at := fmt.Sprintf("topic_permissions[%d] of %q in %q", n, p.User, p.VirtualHost)
		if p.Exchange == "" {
			i.translate(at, "the default exchange has no topics, so it restricts nothing, as in RabbitMQ")
			continue
		}
		t := object.TopicPermission{Exchange: p.Exchange, Write: i.expression(at+" write", p.Write, noKey), Read: i.expression(at+" read", p.Read, noKey)}
		topics[k] = withTopicPermissions(topics[k], t)
		if has[k] {
			continue
		}
		restrict(i, at, k, func(spec *object.PermissionSpec) {
			spec.TopicPermissions = withTopicPermissions(spec.TopicPermissions, t)
		})
		alone[k] = cmp.Or(alone[k], at)
	}
	for k, at := range alone { // Keep replaces those that the broker has a permission for
		i.add(at, k.Kind, k.VirtualHost, k.Name, object.PermissionSpec{NoAccess: true, TopicPermissions: topics[k]})
	}
	for n, p := range d.Permissions {
		at := fmt.Sprintf("permissions[%d] of %q in %q", n, p.User, p.VirtualHost)
		spec := object.PermissionSpec{
			Configure: i.expression(at+" configure", p.Configure, ""), Write: i.expression(at+" write", p.Write, ""), Read: i.expression(at+" read", p.Read, ""),
			Topics: p.Topics, Roles: p.Roles, TopicPermissions: topics[keyOf(p.VirtualHost, p.User)],
		}
		i.add(at, object.KindPermission, p.VirtualHost, p.User, spec)
	}
}

// noKey is an expression that matches no routing key: an empty one matches the empty key.
const noKey = `\b\B`

// expression returns an expression of a permission, or nothing in place of an invalid one. Were the permission refused, the
// user would keep its former rights.
func (i *importer) expression(at, e, nothing string) string {
	e = i.withoutLookahead(at, e)
	if err := object.CheckExpression(e); err != nil {
		i.skip(at, "%v: it allows nothing until you write another one", err)
		return nothing
	}
	return e
}

// withoutLookahead returns an expression as it is written here.
func (i *importer) withoutLookahead(at, e string) string {
	same, ok := withoutLookahead(e)
	if !ok {
		return e
	}
	i.translate(at, "%s is %s here, where expressions have no lookahead; it matches the same names", e, same)
	return same
}

// virtualHosts takes over virtual hosts. Their limits are those of a parameter, or else their own.
func (i *importer) virtualHosts(d *document) {
	limits := make(map[string]Pairs)
	for _, v := range d.VirtualHosts {
		limits[v.Name] = v.Limits
	}
	for n, p := range d.Parameters {
		if _, has := limits[i.in(p.VirtualHost)]; has && p.Component == vhostLimits {
			limits[i.in(p.VirtualHost)] = i.hostLimits(fmt.Sprintf("parameters[%d] %s of %q", n, p.Component, p.VirtualHost), p.Value)
		}
	}
	queues := make(map[string]int)
	for _, q := range d.Queues {
		if q.untranslatable() == "" && !q.ofSession() {
			queues[i.in(q.VirtualHost)]++
		}
	}
	for n, v := range d.VirtualHosts {
		at := fmt.Sprintf("vhosts[%d] %q", n, v.Name)
		about := v.about(v.Metadata)
		spec := object.VirtualHostSpec{Description: about.Description, Events: v.Events, TopicMapping: v.Mapping, ProtectedFromDeletion: about.Protected}
		spec.Tags, spec.Tracing = about.Tags, v.Tracing
		if i.out.foreign {
			spec.TopicMapping = object.MappingRabbitMQ
		}
		spec.DefaultQueueType = i.defaultQueueType(at, about)
		for _, name := range cmp.Or(v.Metadata, new(nestedMetadata)).unknown {
			i.advise(at+" metadata "+name, "the field is not known")
		}
		i.checkLimits(at, limits[v.Name], maxConnections, maxQueues)
		if v.Tracing {
			i.translate(at+" tracing", "it is stored without effect: publishes and deliveries are not copied to amq.rabbitmq.trace")
		}
		spec.MaxConnections, spec.NoConnections = limits[v.Name].limit(maxConnections)
		spec.MaxQueues, spec.NoQueues = limits[v.Name].limit(maxQueues)
		if has := queues[v.Name]; has > spec.MaxQueues && (spec.NoQueues || spec.MaxQueues > 0) {
			i.skip(at+" "+maxQueues, "it allows %d queues, and the file has %d: these are imported, and no more are allowed", spec.MaxQueues, has)
			spec.MaxQueues, spec.NoQueues = has, false
		}
		i.hosts[v.Name] = true
		i.add(at, object.KindVirtualHost, "", v.Name, spec)
	}
}

// hostLimits reads the limits of a virtual host. Those that cannot be read allow nothing.
func (i *importer) hostLimits(at string, value json.RawMessage) (limits Pairs) {
	if err := json.Unmarshal(value, &limits); err != nil {
		i.skip(at, "%v: without limits that can be read, the virtual host takes neither connections nor new queues", err)
		return Pairs{maxConnections: int64(0), maxQueues: int64(0)}
	}
	return limits
}

// checkLimits reports limits other than the known ones, and values that are no whole numbers.
func (i *importer) checkLimits(at string, limits Pairs, known ...string) {
	for _, name := range slices.Sorted(maps.Keys(limits)) {
		if !slices.Contains(known, name) {
			i.skip(at+" limits "+name, "there is no such limit; there are %v", known)
		} else if _, _, err := object.Arguments(limits).Int(name); err != nil && limits[name] != nil {
			i.skip(at+" limits "+name, "want a whole number, not %v: the limit allows nothing until you correct it", limits[name])
		}
	}
}

// The names of limits, and of the parameter that has those of a virtual host.
const (
	vhostLimits    = "vhost-limits"
	maxConnections = "max-connections"
	maxQueues      = "max-queues"
	maxChannels    = "max-channels"
)

// impersonator is the tag with which RabbitMQ lets a user publish in the name of others.
const impersonator = "impersonator"

func (i *importer) user(at string, u user) {
	spec := object.UserSpec{Password: u.Password, ClientIDs: u.ClientIDs, PasswordHash: u.OwnHash, NoPassword: u.Password == "" && u.Hash == "" && u.OwnHash == ""}
	spec.Disabled, spec.DisplayName, spec.Description = u.Disabled, u.DisplayName, u.Description
	if spec.Tags = u.Tags; slices.Contains(u.Tags, impersonator) {
		i.translate(at+" tag "+impersonator, "it is stored without effect: the user-id of a message must be the user's own")
	}
	if u.Hash != "" && u.Password == "" && u.OwnHash == "" {
		var err error
		if spec.PasswordHash, err = StoredHash(u.Algorithm, u.Hash); err != nil {
			i.skip(at+" password", "%v: the user has no password until you set one", err)
			spec.NoPassword = true
		}
	}
	if spec.PasswordHash != "" {
		spec.Scram = u.Scram
	}
	i.checkLimits(at, u.Limits, maxConnections, maxChannels)
	if u.OwnLimits != nil {
		spec.Limits = *u.OwnLimits
	}
	if n, nothing := u.Limits.limit(maxConnections); n > 0 || nothing {
		spec.Limits.MaxConnections, spec.Limits.NoConnections = n, nothing
	}
	switch n, nothing := u.Limits.limit(maxChannels); {
	case nothing:
		i.skip(at+" limits", "users have no channel limit: since it allows none, the user may not connect")
		spec.Limits.NoConnections = true
	case n > 0:
		i.skip(at+" limits", "users have no channel limit: limits.channels in the configuration applies to every connection")
	}
	i.add(at, object.KindUser, "", u.Name, spec)
}

func (i *importer) exchange(at string, x exchange) {
	vhost := i.in(x.VirtualHost)
	if !slices.Contains(object.ExchangeTypes, x.Type) {
		i.missing[object.Key{Kind: object.KindExchange, VirtualHost: vhost, Name: x.Name}] = true
		i.skip(at, "exchanges of type %s do not exist; there are %v", x.Type, object.ExchangeTypes)
		return
	}
	spec := object.ExchangeSpec{Type: x.Type, Durable: !x.Durable.not, AutoDelete: x.AutoDelete, Internal: x.Internal, Arguments: object.Arguments(x.Arguments)}
	i.add(at, object.KindExchange, vhost, x.Name, spec)
}

// untranslatable returns why there can be no such queue here; empty if there can be.
func (q *queue) untranslatable() string {
	switch {
	case q.Type == "stream" || q.Arguments[object.QueueType] == "stream":
		return "streams do not exist"
	case q.Exclusive:
		return "it is exclusive: it ends with the connection that declared it"
	}
	return ""
}

func (i *importer) queue(at string, q queue) {
	vhost := i.in(q.VirtualHost)
	if why := q.untranslatable(); why != "" {
		i.missing[object.Key{Kind: object.KindQueue, VirtualHost: vhost, Name: q.Name}] = true
		i.skip(at, "%s", why)
		return
	}
	if q.ofSession() {
		if _, ok := i.sessions[vhost]; !ok {
			i.sessions[vhost] = sessions{names: make(map[string]bool), first: q.Name}
		}
		i.sessions[vhost].names[q.Name] = true
		return
	}
	arguments := make(object.Arguments)
	maps.Copy(arguments, catalog.WithoutUndefinedType(object.Arguments(q.Arguments)))
	_, named := arguments[object.QueueType]
	if !named && q.Type != "" && q.Type != "undefined" && !slices.Contains(object.QueueTypes, q.Type) {
		i.skip(at+" type", "queues of type %s do not exist: it is %s", q.Type, object.QueueClassic)
	}
	if !named && q.Type == object.QueueQuorum {
		arguments[object.QueueType] = q.Type
	}
	i.out.untyped[object.Key{Kind: object.KindQueue, VirtualHost: vhost, Name: q.Name}] = !named && (q.Type == "" || q.Type == "undefined")
	i.add(at, object.KindQueue, vhost, q.Name, object.QueueSpec{Durable: !q.Durable.not, AutoDelete: q.AutoDelete, Arguments: arguments})
}

func (i *importer) binding(at string, b binding) {
	if b.Source == "" {
		return // every queue has it
	}
	vhost := i.in(b.VirtualHost)
	if b.DestinationType == string(object.DestinationQueue) && i.sessions[vhost].names[b.Destination] {
		return
	}
	to := object.Key{Kind: object.KindQueue, VirtualHost: vhost, Name: b.Destination}
	if b.DestinationType == string(object.DestinationExchange) {
		to.Kind = object.KindExchange
	}
	for _, end := range []object.Key{to, {Kind: object.KindExchange, VirtualHost: vhost, Name: b.Source}} {
		if i.missing[end] {
			i.skip(at, "%s was not imported", end)
			return
		}
	}
	i.add(at, object.KindBinding, vhost, "", object.BindingSpec{
		Source: b.Source, DestinationType: object.DestinationType(b.DestinationType), Destination: b.Destination, RoutingKey: b.RoutingKey, Arguments: object.Arguments(b.Arguments),
	})
}

// sorted brings the objects into the order in which they can be applied, each once: the last one in the file counts.
func (i *importer) sorted() *Imported {
	last := make(map[object.Key]int, len(i.out.Objects))
	for n, o := range i.out.Objects {
		if before, ok := last[o.Key]; ok && !bytes.Equal(i.out.Objects[before].Spec, o.Spec) {
			i.advise(i.out.At[before], "the file has it again with other settings: %s counts", i.out.At[n])
		}
		last[o.Key] = n
	}
	order := slices.SortedFunc(maps.Values(last), func(a, b int) int { return i.out.Objects[a].Key.Compare(i.out.Objects[b].Key) })
	out := i.out
	out.Objects, out.At = nil, nil
	for _, n := range order {
		out.Objects, out.At = append(out.Objects, i.out.Objects[n]), append(out.At, i.out.At[n])
	}
	return &out
}

var ofSession = regexp.MustCompile(`^mqtt-subscription-.*qos[01]$|^mqtt-will-`)

// sessions are queues in which RabbitMQ keeps sessions and wills of MQTT. Without their clients' sessions they would only fill.
type sessions struct {
	names map[string]bool
	first string
}

func (q *queue) ofSession() bool {
	return ofSession.MatchString(q.Name) || strings.HasPrefix(q.Type, "rabbit_mqtt") || strings.HasPrefix(q.Type, "MQTT")
}

// reportSessions reports the sessions of each virtual host together: there is one for each device.
func (i *importer) reportSessions() {
	for _, vhost := range slices.Sorted(maps.Keys(i.sessions)) {
		s := i.sessions[vhost]
		i.advise(fmt.Sprintf("queues of MQTT sessions in %q", vhost), "sessions are not imported with their queues and bindings, of which there are %d, such as %q: clients subscribe"+
			" again when they connect, and get the messages published from then on", len(s.names), s.first)
	}
}
