package definitions

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Parameters are the settings of RabbitMQ's plug-ins: limits of virtual hosts, policies of operators, shovels, federation.
// Policies have keys of plug-ins as well.

// consequence returns the consequence of a missing component, or of a policy key without a counterpart.
func consequence(name string) string {
	if strings.HasPrefix(name, "stream-") || strings.HasPrefix(name, "max-age") {
		return "streams do not exist"
	}
	return "it has no meaning here"
}

// ofInstallation are the global parameters in which RabbitMQ keeps its own state. They mean nothing in another cluster.
var ofInstallation = []string{"internal_cluster_id", "imported_definition_hash_value"}

// RecordPrefix begins the names of the global parameters in which the broker records what it has imported at its start.
const RecordPrefix = "turnstone.imported."

// IsRecord reports whether an object is such a parameter, or the release of logins. It concerns only this broker, so no list or export has it.
func IsRecord(k object.Key) bool {
	return k.Kind == object.KindGlobalParameter && strings.HasPrefix(k.Name, RecordPrefix) || k.IsLoginRelease()
}

func (i *importer) globalParameter(at string, p parameter) {
	if IsRecord(object.Key{Kind: object.KindGlobalParameter, Name: p.Name}) {
		return
	}
	spec := object.GlobalParameterSpec{Value: p.Value}
	if err := catalog.CheckGlobalParameter(p.Name, spec); err != nil {
		i.skip(at, "%v", err)
		if choosesHosts(p) {
			i.out.HostChoosers = append(i.out.HostChoosers, at)
		}
	} else if !i.out.foreign || !slices.Contains(ofInstallation, p.Name) {
		i.add(at, object.KindGlobalParameter, "", p.Name, spec)
	}
}

// choosesHosts reports whether a global parameter assigns a virtual host to some port or certificate.
func choosesHosts(p parameter) bool {
	isEmpty := slices.Contains([]string{"", "null", "{}", "[]", `""`}, strings.Join(strings.Fields(string(p.Value)), ""))
	return !isEmpty && (p.Name == "mqtt_default_vhosts" || p.Name == "mqtt_port_to_vhost_mapping")
}

func (i *importer) parameter(at string, p parameter) {
	switch p.Component {
	case vhostLimits:
		if !i.hosts[i.in(p.VirtualHost)] {
			i.skip(at, "the file does not have the virtual host")
			limits := i.hostLimits(at+" value", p.Value)
			restrict(i, at, object.Key{Kind: object.KindVirtualHost, Name: i.in(p.VirtualHost)}, func(spec *object.VirtualHostSpec) {
				spec.MaxConnections, spec.NoConnections = limits.limit(maxConnections)
				spec.MaxQueues, spec.NoQueues = limits.limit(maxQueues)
			})
		}
	case Shovel, Upstream:
		i.link(at, p, cmp.Or(p.VirtualHost, i.origin))
	case UpstreamSet: // after the links
	case "operator_policy":
		var value policy
		if err := json.Unmarshal(p.Value, &value); err != nil {
			i.skip(at, "value: %v", err)
			return
		}
		value.VirtualHost, value.Name = p.VirtualHost, p.Name
		i.policy(at, object.KindOperatorPolicy, value)
	default:
		i.skip(at, "%s", consequence(p.Component))
	}
}

func (i *importer) policy(at string, kind object.Kind, p policy) {
	spec := object.PolicySpec{
		Pattern: i.withoutLookahead(at+" pattern", p.Pattern), ApplyTo: object.ApplyTo(p.ApplyTo), Priority: p.Priority, Definition: maps.Clone(object.Arguments(p.Definition)),
	}
	if spec.Definition == nil && len(p.Own) > 0 {
		spec.Definition = make(object.Arguments)
	}
	maps.Copy(spec.Definition, p.Own)
	if kind == object.KindOperatorPolicy && spec.ApplyTo == object.ApplyToAll {
		spec.ApplyTo = object.ApplyToQueues // an operator can limit nothing else
	}
	// Keys that limit must not go with keys that have no effect here, such as those of streams.
	known := object.PolicyKeys(kind == object.KindOperatorPolicy)
	for _, key := range slices.Sorted(maps.Keys(spec.Definition)) {
		if slices.Contains(known, key) {
			if err := catalog.CheckPolicyValue(spec.Definition, key); err != nil {
				i.skip(at+" "+key, "%v: the policy applies without it", err)
				delete(spec.Definition, key)
			}
			continue
		}
		why := consequence(key)
		if kind == object.KindOperatorPolicy && slices.Contains(object.PolicyKeys(false), key) {
			why = "operator policies have no such key: set it in a policy"
		}
		i.skip(at+" "+key, "%s", why)
		delete(spec.Definition, key)
	}
	if len(spec.Definition) == 0 && len(p.Definition)+len(p.Own) > 0 {
		i.skip(at, "nothing is left of it, so that a policy of lower priority may apply to the same names")
		return
	}
	if i.out.foreign && spec.Definition["ha-mode"] != nil {
		i.translate(at+" ha-mode", "it is stored without effect: every member of a cluster has a replica of every queue")
	}
	if i.out.foreign && limitsClassicDeliveries(spec) {
		i.translate(at+" delivery-limit", "it limits classic queues too, unlike in RabbitMQ, and they dead-letter or drop messages beyond it: "+
			"to spare them, set it in a policy that applies to %s", object.ApplyToQuorumQueues)
	}
	i.add(at, kind, i.in(p.VirtualHost), p.Name, spec)
}

// limitsClassicDeliveries reports whether a policy gives classic queues a delivery limit.
func limitsClassicDeliveries(spec object.PolicySpec) bool {
	limit, ok, _ := spec.Definition.Int("delivery-limit")
	return ok && limit >= 0 && spec.ApplyTo != object.ApplyToQuorumQueues && spec.ApplyTo != object.ApplyToExchanges
}

// about returns the metadata of a virtual host, whichever way the file has them.
func (m hostMetadata) about(nested *nestedMetadata) hostMetadata {
	if nested == nil {
		return m
	}
	out := nested.hostMetadata
	out.Protected = out.Protected || m.Protected
	out.Description = cmp.Or(m.Description, out.Description)
	if len(m.Tags) > 0 {
		out.Tags = m.Tags
	}
	if m.namesQueueType() {
		out.DefaultQueueType = m.DefaultQueueType
	}
	return out
}

// namesQueueType reports whether queues without a type have another one than everywhere.
func (m hostMetadata) namesQueueType() bool {
	return !slices.Contains([]string{"", "undefined", "classic"}, m.DefaultQueueType)
}

// defaultQueueType returns the type of queues whose declaration names none.
func (i *importer) defaultQueueType(at string, m hostMetadata) string {
	if !m.namesQueueType() {
		return ""
	}
	if !slices.Contains(object.QueueTypes, m.DefaultQueueType) {
		i.skip(at+" default_queue_type", "there are no queues of type %s: those that name none are %s", m.DefaultQueueType, object.QueueClassic)
		return ""
	}
	return m.DefaultQueueType
}

// deleteItems deletes the items in the virtual hosts for which a function returns true. It calls the function once for each item.
func (d *document) deleteItems(in func(vhost string) bool) {
	d.Queues = slices.DeleteFunc(d.Queues, func(q queue) bool { return in(q.VirtualHost) })
	d.Exchanges = slices.DeleteFunc(d.Exchanges, func(x exchange) bool { return in(x.VirtualHost) })
	d.Bindings = slices.DeleteFunc(d.Bindings, func(b binding) bool { return in(b.VirtualHost) })
	d.Policies = slices.DeleteFunc(d.Policies, func(p policy) bool { return in(p.VirtualHost) })
	d.Parameters = slices.DeleteFunc(d.Parameters, func(p parameter) bool { return in(p.VirtualHost) })
	for name, items := range d.Own {
		d.Own[name] = slices.DeleteFunc(items, func(o ownObject) bool { return in(o.VirtualHost) })
	}
}

// narrow leaves only the objects in the wanted virtual host, where a file has several. Those of a single one go into the
// wanted one, also if its name differs there, unless the file has the wanted one too. The file then describes the wanted one alone.
func (i *importer) narrow(d *document) {
	in := make(map[string]int) // items by virtual host
	d.deleteItems(func(vhost string) bool { in[vhost]++; return false })
	source := i.vhost
	listed := slices.ContainsFunc(d.VirtualHosts, func(v virtualHost) bool { return v.Name == i.vhost })
	if names := slices.Collect(maps.Keys(in)); len(names) == 1 && (!listed || names[0] == "") {
		source = names[0]
	}
	host := virtualHost{hostMetadata: d.hostMetadata, Metadata: d.Metadata, Limits: d.Limits, Events: d.Events, Mapping: d.Mapping}
	if n := slices.IndexFunc(d.VirtualHosts, func(v virtualHost) bool { return v.Name == cmp.Or(source, i.vhost) }); n >= 0 {
		host = d.VirtualHosts[n]
	}
	host.Name = i.vhost
	d.VirtualHosts = []virtualHost{host}
	left := in[source] + in[""]
	other := func(vhost string) bool { return vhost != source && vhost != "" }
	maps.DeleteFunc(in, func(vhost string, _ int) bool { return !other(vhost) })
	if len(in) == 0 {
		return
	}
	d.deleteItems(other)
	var others []string
	for _, name := range slices.Sorted(maps.Keys(in)) {
		others = append(others, strconv.Quote(name))
	}
	i.advise("definitions", "only what is in %q was asked for, which is %d objects; the file has others in %s", i.vhost, left, strings.Join(others, ", "))
}
