package rabbitmq

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/topology"
	"github.com/turnstone-mq/turnstone/plugin/manifest"
)

// group is the API group of RabbitMQ's operators.
const group = "rabbitmq.com"

// metadata are the fields that are kept of a resource's metadata.
type metadata struct {
	Name      string            `json:"name"`
	Namespace string            `json:"namespace,omitempty"`
	Labels    map[string]string `json:"labels,omitempty"`
}

// reference is the part of every spec that names the RabbitmqCluster.
type reference struct {
	Cluster struct{ Name, Namespace string } `json:"rabbitmqClusterReference"`
}

type queueSpec struct {
	Name           string           `json:"name"`
	VHost          string           `json:"vhost,omitempty"`
	Type           string           `json:"type,omitempty"`
	Durable        bool             `json:"durable,omitempty"`
	AutoDelete     bool             `json:"autoDelete,omitempty"`
	DeleteIfEmpty  bool             `json:"deleteIfEmpty,omitempty"`
	DeleteIfUnused bool             `json:"deleteIfUnused,omitempty"`
	Arguments      object.Arguments `json:"arguments,omitempty"`
	DeletionPolicy string           `json:"deletionPolicy,omitempty"`
}

type exchangeSpec struct {
	Name           string           `json:"name"`
	VHost          string           `json:"vhost,omitempty"`
	Type           string           `json:"type,omitempty"`
	Durable        bool             `json:"durable,omitempty"`
	AutoDelete     bool             `json:"autoDelete,omitempty"`
	Arguments      object.Arguments `json:"arguments,omitempty"`
	DeletionPolicy string           `json:"deletionPolicy,omitempty"`
}

type bindingSpec struct {
	VHost           string           `json:"vhost,omitempty"`
	Source          string           `json:"source,omitempty"`
	Destination     string           `json:"destination,omitempty"`
	DestinationType string           `json:"destinationType,omitempty"`
	RoutingKey      string           `json:"routingKey,omitempty"`
	Arguments       object.Arguments `json:"arguments,omitempty"`
}

type vhostSpec struct {
	Name             string   `json:"name"`
	Tracing          bool     `json:"tracing,omitempty"`
	Tags             []string `json:"tags,omitempty"`
	DefaultQueueType string   `json:"defaultQueueType,omitempty"`
	Limits           *struct {
		Connections *int32 `json:"connections,omitempty"`
		Queues      *int32 `json:"queues,omitempty"`
	} `json:"limits,omitempty"`
	DeletionPolicy string `json:"deletionPolicy,omitempty"`
}

type userSpec struct {
	Tags              []string           `json:"tags,omitempty"`
	ImportCredentials *v1.LocalReference `json:"importCredentialsSecret,omitempty"`
	Limits            *struct {
		Connections *int32 `json:"connections,omitempty"`
		Channels    *int32 `json:"channels,omitempty"`
	} `json:"limits,omitempty"`
}

type permissionSpec struct {
	VHost       string             `json:"vhost"`
	User        string             `json:"user,omitempty"`
	UserRef     *v1.LocalReference `json:"userReference,omitempty"`
	Permissions struct {
		Configure string `json:"configure,omitempty"`
		Write     string `json:"write,omitempty"`
		Read      string `json:"read,omitempty"`
	} `json:"permissions"`
}

type policySpec struct {
	Name       string           `json:"name"`
	VHost      string           `json:"vhost,omitempty"`
	Pattern    string           `json:"pattern"`
	ApplyTo    string           `json:"applyTo,omitempty"`
	Priority   int32            `json:"priority,omitempty"`
	Definition object.Arguments `json:"definition"`
}

// untranslated are the kinds for which there is no equivalent.
var untranslated = map[string]string{
	"SchemaReplication": "there is no replication of schemas here",
	"SuperStream":       "streams do not exist",
	"RabbitmqCluster":   "a cluster of RabbitMQ is not translated: write a MessageBroker (config/samples/broker.yaml), and give its name with --broker",
}

// Resources translates resources of RabbitMQ's messaging topology operator. Names in Kubernetes, labels and
// namespaces stay. Without a broker in the target, the MessageBroker gets the name of the RabbitmqCluster.
func Resources(docs []manifest.Document, t manifest.Target) Result {
	var r Result
	secrets := slices.DeleteFunc(slices.Clone(docs), func(d manifest.Document) bool { return !isSecret(d) })
	for _, d := range docs {
		switch at := placeOf(d); {
		case isSecret(d):
			r.skip(at, "Secrets are not copied: Users and Links refer to them, so keep this one in their namespace")
		case d.Group() != group:
			r.skip(at, "%s is not an API of RabbitMQ", d.APIVersion)
		case d.Kind != topicPermissionKind: // restrict has those
			if err := (&translation{at: at, target: t, result: &r, secrets: secrets}).add(d); err != nil {
				r.skip(at, "%v", err)
			}
		}
	}
	r.restrict(docs, t)
	return r
}

// placeOf returns the place of a document in its file, for messages.
func placeOf(d manifest.Document) string { return fmt.Sprintf("%s %s %s", d.At, d.Kind, d.Name) }

// translation is that of one resource.
type translation struct {
	at      string
	target  manifest.Target
	result  *Result
	meta    metadata
	secrets []manifest.Document // of the input
}

func (t *translation) skip(field, format string, args ...any) {
	t.result.skip(t.at+" "+field, format, args...)
}

// add adds the translation of a document to the result.
func (t *translation) add(d manifest.Document) error {
	if why, ok := untranslated[d.Kind]; ok {
		return errors.New(why)
	}
	if kind, ok := linkKinds[d.Kind]; ok {
		return t.addLink(d, kind)
	}
	switch d.Kind {
	case "Queue":
		return read(t, d, t.queue)
	case "Exchange":
		return read(t, d, t.exchange)
	case "Binding":
		return read(t, d, t.binding)
	case "Vhost":
		return read(t, d, t.virtualHost)
	case "User":
		return read(t, d, t.user)
	case "Permission":
		return read(t, d, t.permission)
	case "Policy", "OperatorPolicy":
		return read(t, d, func(s policySpec) (v1.Topology, error) { return t.policy(object.Kind(d.Kind), s) })
	}
	return fmt.Errorf("kind %s is not known", d.Kind)
}

// read decodes a resource, reports unknown fields, and adds the result of f.
func read[S any](t *translation, d manifest.Document, f func(S) (v1.Topology, error)) error {
	var resource struct {
		Metadata metadata        `json:"metadata"`
		Spec     json.RawMessage `json:"spec"`
	}
	if err := json.Unmarshal(d.JSON, &resource); err != nil {
		return err
	}
	if resource.Metadata.Name == "" {
		return errors.New("it has no metadata.name")
	}
	var spec S
	var in reference
	if err := cmp.Or(json.Unmarshal(resource.Spec, &spec), json.Unmarshal(resource.Spec, &in)); err != nil {
		return fmt.Errorf("spec: %w", err)
	}
	t.meta = resource.Metadata
	for _, field := range unknown(resource.Spec, spec, in) {
		t.skip("spec."+field, "the field is not known")
	}
	o, err := f(spec)
	if err != nil {
		return err
	}
	return t.finish(o, d.Kind, in)
}

// unknown returns the fields of a JSON object that none of some structs has.
func unknown(text json.RawMessage, structs ...any) []string {
	var has map[string]json.RawMessage
	if json.Unmarshal(text, &has) != nil {
		return nil
	}
	for _, s := range structs {
		for field := range reflect.TypeOf(s).Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			delete(has, name)
		}
	}
	return slices.Sorted(maps.Keys(has))
}

// finish gives an object its metadata and its broker, and adds it to the result if the operator can translate it.
func (t *translation) finish(o v1.Topology, kind string, in reference) error {
	if kind == "Vhost" {
		kind = string(object.KindVirtualHost)
	}
	o.GetObjectKind().SetGroupVersionKind(v1.GroupVersion.WithKind(kind))
	o.SetName(t.meta.Name)
	o.SetLabels(t.meta.Labels)
	o.SetNamespace(cmp.Or(t.target.Namespace, t.meta.Namespace))
	broker := cmp.Or(t.target.Broker, in.Cluster.Name)
	if broker == "" {
		return errors.New("it names no RabbitmqCluster: use --broker")
	}
	if in.Cluster.Namespace != "" && in.Cluster.Namespace != o.GetNamespace() {
		t.skip("spec.rabbitmqClusterReference.namespace", "an object lives in the namespace of its MessageBroker: apply it there")
	}
	manifest.Place(o, broker)
	manifest.Default(o)
	users := map[string]*v1.User{}
	if p, ok := o.(*v1.Permission); ok {
		users[userOf(p)] = &v1.User{}
	}
	_, err := topology.Translate(o, users)
	if err == nil {
		t.result.Objects = append(t.result.Objects, o)
	}
	return err
}

// nameIn returns a name in the broker, or none if it is that of the Kubernetes object.
func (t *translation) nameIn(name string) string {
	if name == t.meta.Name {
		return ""
	}
	return name
}

// deletion translates the deletion policy; RabbitMQ's has delete and retain.
func deletion(policy string) v1.DeletionPolicy {
	if policy == "retain" {
		return v1.DeletionRetain
	}
	return ""
}
