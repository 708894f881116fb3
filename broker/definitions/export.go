package definitions

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// product is the name by which this broker's own files are known.
const product = "Turnstone"

// Export writes objects as definitions, for version of this broker. With a virtual host, only its objects are written, in
// the form of definitions of one virtual host. Hashes of passwords are written, since a user is of no use without,
// and so are the secrets of links: an export is for administrators.
func Export(objects []object.Object, vhost, version string) ([]byte, error) {
	// Programs that read the file decide by this version which fields to expect.
	d := document{RabbitVersion: "3.13.0", RabbitMQVersion: "3.13.0", ProductName: product, ProductVersion: version, Own: make(map[string][]ownObject)}
	// rabbitmqadmin 4 requires these sections, also when they are empty.
	d.Parameters, d.Policies, d.Queues, d.Exchanges, d.Bindings = []parameter{}, []policy{}, []queue{}, []exchange{}, []binding{}
	if vhost == "" {
		d.Users, d.VirtualHosts, d.Permissions = []user{}, []virtualHost{}, []permission{}
		d.TopicPermissions, d.GlobalParameters, d.Format = []topicPermission{}, []parameter{}, "cluster"
	}
	for _, o := range objects {
		var err error
		switch {
		case vhost == "" || o.VirtualHost == vhost:
			err = d.put(o, vhost != "")
		case o.Kind == object.KindVirtualHost && o.Name == vhost:
			err = put(o, func(s object.VirtualHostSpec) { d.describe(vhost, s) })
		}
		if err != nil {
			return nil, err
		}
	}
	if err := d.putLinks(objects, vhost); err != nil {
		return nil, err
	}
	defaults := defaultTypes(objects)
	for _, q := range d.Queues {
		if defaults[cmp.Or(vhost, q.VirtualHost)] == object.QueueQuorum {
			q.Arguments[object.QueueType] = q.Type // RabbitMQ's import reads the argument alone
		}
	}
	b, err := d.encode()
	if err != nil {
		return nil, fmt.Errorf("encode definitions: %w", err)
	}
	return append(b, '\n'), nil
}

// put adds an object. In the form of one virtual host, objects do not name it.
func (d *document) put(o object.Object, one bool) error {
	in := o.VirtualHost
	if one {
		in = ""
	}
	switch o.Kind {
	case object.KindVirtualHost:
		return put(o, func(s object.VirtualHostSpec) { d.putVirtualHost(o.Name, s) })
	case object.KindUser:
		return put(o, func(s object.UserSpec) { d.Users = append(d.Users, userOf(o.Name, s)) })
	case object.KindPermission:
		if one {
			return nil
		}
		return put(o, func(s object.PermissionSpec) {
			if !s.NoAccess {
				d.Permissions = append(d.Permissions, permission{
					User: o.Name, VirtualHost: in, Configure: s.Configure, Write: s.Write, Read: s.Read, Topics: s.Topics, Roles: s.Roles,
				})
			}
			for _, t := range s.TopicPermissions {
				d.TopicPermissions = append(d.TopicPermissions, topicPermission{User: o.Name, VirtualHost: in, Exchange: t.Exchange, Write: t.Write, Read: t.Read})
			}
		})
	case object.KindGlobalParameter:
		if IsRecord(o.Key) {
			return nil
		}
		return put(o, func(s object.GlobalParameterSpec) {
			d.GlobalParameters = append(d.GlobalParameters, parameter{Name: o.Name, Value: s.Value})
		})
	case object.KindPolicy:
		return put(o, func(s object.PolicySpec) { d.Policies = append(d.Policies, policyOf(in, o.Name, s)) })
	case object.KindOperatorPolicy:
		return put(o, func(s object.PolicySpec) { d.putParameter("operator_policy", in, o.Name, policyOf("", "", s)) })
	case object.KindExchange:
		return put(o, func(s object.ExchangeSpec) {
			d.Exchanges = append(d.Exchanges, exchange{Name: o.Name, VirtualHost: in, Type: s.Type, Durable: durable{!s.Durable}, AutoDelete: s.AutoDelete, Internal: s.Internal, Arguments: pairsOf(s.Arguments)})
		})
	case object.KindQueue:
		return put(o, func(s object.QueueSpec) {
			kind, _, _ := s.Arguments.Text(object.QueueType)
			kind = cmp.Or(kind, object.QueueClassic)
			d.Queues = append(d.Queues, queue{Name: o.Name, VirtualHost: in, Type: kind, Durable: durable{!s.Durable}, AutoDelete: s.AutoDelete, Arguments: pairsOf(s.Arguments)})
		})
	case object.KindBinding:
		return put(o, func(s object.BindingSpec) {
			d.Bindings = append(d.Bindings, binding{
				Source: s.Source, VirtualHost: in, Destination: s.Destination, DestinationType: string(s.DestinationType), RoutingKey: s.RoutingKey, Arguments: pairsOf(s.Arguments),
			})
		})
	case object.KindLink: // see putLinks
	default:
		d.putOwn(in, o)
	}
	return nil
}

func put[T any](o object.Object, with func(T)) error {
	spec, err := object.Decode[T](o)
	if err == nil {
		with(spec)
	}
	return err
}

// pairsOf returns an object in JSON, also when there are no arguments.
func pairsOf(a object.Arguments) Pairs {
	if a == nil {
		return Pairs{}
	}
	return Pairs(a)
}

func (d *document) putVirtualHost(name string, s object.VirtualHostSpec) {
	v := virtualHost{Name: name, hostMetadata: hostMetadata{Description: s.Description}, Tracing: s.Tracing, Events: s.Events, Mapping: s.TopicMapping}
	v.Tags = append(Tags{}, s.Tags...)
	v.Metadata = metadataOf(s) // RabbitMQ reads the queue type and the protection there alone
	d.VirtualHosts = append(d.VirtualHosts, v)
	if limits := HostLimits(s); len(limits) > 0 {
		d.putParameter(vhostLimits, name, "limits", limits)
	}
}

// describe writes the virtual host's own settings into definitions of one virtual host, as RabbitMQ 4 does.
func (d *document) describe(name string, s object.VirtualHostSpec) {
	d.Format, d.OriginalHost = singleHost, name
	d.Metadata = metadataOf(s)
	d.Limits, d.Events, d.Mapping = HostLimits(s), s.Events, s.TopicMapping
	if len(d.Limits) > 0 {
		d.putParameter(vhostLimits, "", "limits", d.Limits) // RabbitMQ's import reads them there alone
	}
}

func metadataOf(s object.VirtualHostSpec) *nestedMetadata {
	return &nestedMetadata{hostMetadata: hostMetadata{Description: s.Description, Tags: append(Tags{}, s.Tags...), DefaultQueueType: s.DefaultQueueType, Protected: s.ProtectedFromDeletion}}
}

// HostLimits returns the limits of a virtual host by RabbitMQ's names. Zero allows nothing.
func HostLimits(s object.VirtualHostSpec) Pairs {
	limits := make(Pairs)
	limits.set(maxConnections, s.MaxConnections, s.NoConnections)
	limits.set(maxQueues, s.MaxQueues, s.NoQueues)
	return limits
}

// UserLimits returns the limits that a user has, by RabbitMQ's names. Zero allows nothing.
func UserLimits(s object.UserSpec) Pairs { return userOf("", s).Limits }

func (d *document) putParameter(component, vhost, name string, value any) {
	b, err := json.Marshal(value)
	if err != nil {
		panic("definitions: a parameter is not plain data: " + err.Error())
	}
	d.Parameters = append(d.Parameters, parameter{Component: component, VirtualHost: vhost, Name: name, Value: b})
}

func userOf(name string, s object.UserSpec) user {
	u := user{Name: name, Tags: append(Tags{}, s.Tags...), Scram: s.Scram, ClientIDs: s.ClientIDs, Limits: Pairs{}}
	u.Disabled, u.DisplayName, u.Description = s.Disabled, s.DisplayName, s.Description
	u.Limits.set(maxConnections, s.Limits.MaxConnections, s.Limits.NoConnections)
	if s.Limits != (object.UserLimits{MaxConnections: s.Limits.MaxConnections, NoConnections: s.Limits.NoConnections}) {
		u.OwnLimits = &s.Limits
	}
	u.Algorithm, u.OwnHash = rabbitHashes[0].name, s.PasswordHash
	for _, h := range rabbitHashes {
		if hash, ok := strings.CutPrefix(s.PasswordHash, h.prefix); ok {
			u.Hash, u.Algorithm, u.OwnHash = hash, h.name, ""
		}
	}
	return u
}

// ownPolicyKeys are those of policies that RabbitMQ does not have.
var ownPolicyKeys = []string{
	"durability", "group-buckets", "group-rebalance", "last-value-key", "lock-duration", "delayed-retry-type", "delayed-retry-min", "delayed-retry-max",
	"scheduling", "duplicate-window", "dead-letter-queue", "dead-letter-expired", "forward-exchange", "forward-routing-key",
}

func policyOf(vhost, name string, s object.PolicySpec) policy {
	p := policy{VirtualHost: vhost, Name: name, Pattern: s.Pattern, ApplyTo: string(s.ApplyTo), Priority: s.Priority, Definition: Pairs{}, Own: Pairs{}}
	for key, value := range s.Definition {
		if slices.Contains(ownPolicyKeys, key) {
			p.Own[key] = value
		} else {
			p.Definition[key] = value
		}
	}
	return p
}
