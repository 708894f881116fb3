package rabbitmq

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/topology"
	"github.com/turnstone-mq/turnstone/plugin/manifest"
)

// A Shovel or a Federation stands for a parameter of RabbitMQ, which package definitions translates. These tables have the parameter's
// key for each field of the spec.
var (
	shovelKeys = map[string]string{
		"ackMode": "ack-mode", "prefetchCount": "prefetch-count", "reconnectDelay": "reconnect-delay", "deleteAfter": "delete-after",
		"addForwardHeaders": "add-forward-headers",

		"srcProtocol": "src-protocol", "srcQueue": "src-queue", "srcQueueArgs": "src-queue-args", "srcExchange": "src-exchange",
		"srcExchangeKey": "src-exchange-key", "srcConsumerArgs": "src-consumer-args", "srcAddress": "src-address",
		"srcDeleteAfter": "src-delete-after", "srcPrefetchCount": "src-prefetch-count",

		"destProtocol": "dest-protocol", "destQueue": "dest-queue", "destQueueArgs": "dest-queue-args", "destExchange": "dest-exchange",
		"destExchangeKey": "dest-exchange-key", "destAddress": "dest-address", "destAddForwardHeaders": "dest-add-forward-headers",
		"destAddTimestampHeader": "dest-add-timestamp-header", "destPublishProperties": "dest-publish-properties",
		"destProperties": "dest-properties", "destApplicationProperties": "dest-application-properties",
		"destMessageAnnotations": "dest-message-annotations",
	}
	federationKeys = map[string]string{
		"ackMode": "ack-mode", "prefetch-count": "prefetch-count", "reconnectDelay": "reconnect-delay", "expires": "expires",
		"messageTTL": "message-ttl", "maxHops": "max-hops", "trustUserId": "trust-user-id", "exchange": "exchange", "queue": "queue",
		"queueType": "queue-type", "resourceCleanupMode": "resource-cleanup-mode",
	}
)

// A uriKey is a key of a uriSecret, with the parameter's key for its URIs.
type uriKey struct{ secret, parameter string }

// A linkKind is Shovel or Federation.
type linkKind struct {
	component string
	keys      map[string]string
	uris      []uriKey // of the source, and of the target if there is one
}

var linkKinds = map[string]linkKind{
	"Shovel":     {definitions.Shovel, shovelKeys, []uriKey{{"srcUri", "src-uri"}, {"destUri", "dest-uri"}}},
	"Federation": {definitions.Upstream, federationKeys, []uriKey{{"uri", "uri"}}},
}

// linkSpec has the fields that a Shovel and a Federation share.
type linkSpec struct {
	Name           string             `json:"name"`
	VHost          string             `json:"vhost,omitempty"`
	URISecret      *v1.LocalReference `json:"uriSecret"`
	DeletionPolicy string             `json:"deletionPolicy,omitempty"`
}

// addLink adds the Link for a Shovel or a Federation, and a user for it if its URIs name none.
func (t *translation) addLink(d manifest.Document, kind linkKind) error {
	var resource, fields map[string]json.RawMessage
	if err := json.Unmarshal(d.JSON, &resource); err != nil {
		return err
	}
	if err := json.Unmarshal(resource["spec"], &fields); err != nil {
		return fmt.Errorf("spec: %w", err)
	}
	value := make(map[string]any)
	for field, key := range kind.keys {
		if v, ok := fields[field]; ok && !bytes.Equal(v, []byte(`""`)) {
			value[key] = v
		}
		delete(fields, field)
	}
	var err error
	if resource["spec"], err = json.Marshal(fields); err != nil {
		return err
	}
	if d.JSON, err = json.Marshal(resource); err != nil {
		return err
	}
	d.Kind = string(object.KindLink)
	if err := read(t, d, func(s linkSpec) (v1.Topology, error) { return t.link(kind, s, value) }); err != nil {
		return err
	}
	t.giveUser(t.result.Objects[len(t.result.Objects)-1].(*v1.Link))
	return nil
}

// link returns the Link for a parameter's value without its URIs. The manifest refers to the Secret, and has none of its secrets.
func (t *translation) link(kind linkKind, s linkSpec, value map[string]any) (v1.Topology, error) {
	const field = "spec.uriSecret"
	if s.URISecret == nil {
		return nil, errors.New("it has no spec.uriSecret")
	}
	keys, found := t.secret(s.URISecret.Name)
	for _, u := range kind.uris {
		if value[u.parameter] = topology.SplitURLs(keys[u.secret]); !found {
			value[u.parameter] = "amqp://" + strings.ToLower(u.secret) // stands for another broker
		}
	}
	text, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	vhost := cmp.Or(s.VHost, object.DefaultVirtualHost)
	spec, warnings, err := definitions.LinkOf(kind.component, vhost, text)
	if err != nil {
		return nil, err
	}
	for _, w := range warnings {
		t.skip("spec", "%s", w)
	}
	l, err := manifest.Link(vhost, spec)
	if err != nil {
		return nil, err
	}
	l.Spec.Name, l.Spec.DeletionPolicy = t.nameIn(s.Name), deletion(s.DeletionPolicy)
	for i, u := range kind.uris {
		e := []*v1.LinkEnd{&l.Spec.Source, &l.Spec.Target}[i]
		if e.IsLocal() {
			continue
		}
		if found && !sameURLs(keys[u.secret], e.URLs) {
			t.skip(field, "key %s of Secret %s: the Link has the settings of its URIs as fields, and is not Ready until you remove their queries, and with AMQP 1.0 their paths", u.secret, s.URISecret.Name)
		}
		e.URLs, e.Username, e.URLSecretRef = nil, "", &v1.SecretKeyReference{Name: s.URISecret.Name, Key: u.secret}
	}
	if !found {
		t.skip(field, "Secret %s is not in the input, or cannot be read, so each end is taken for another broker: if a URI has a query or no host, import the Secret too", s.URISecret.Name)
	}
	if len(topology.SecretsOf(l)) > 0 {
		t.skip(field, "the Link waits until Secret %s has the label messaging.turnstone.dev/shared=true", s.URISecret.Name)
	}
	return l, nil
}

// sameURLs reports whether the operator reads the same URLs from a Secret's value as package definitions has.
func sameURLs(value string, urls []string) bool {
	var e object.LinkEnd
	return e.SetURLs(topology.SplitURLs(value)...) == nil && slices.Equal(e.URLs, urls)
}

// giveUser lets a Link without a user act as definitions.LinkUser, and adds the manifests of that user which are missing.
func (t *translation) giveUser(l *v1.Link) {
	if l.Spec.User != "" {
		return
	}
	name := l.BrokerName() + "-links"
	l.Spec.UserRef = &v1.LocalReference{Name: name}
	t.skip("user", "the link acts as %q, a new user with all permissions in the link's virtual hosts: narrow them, or name another in spec.userRef", definitions.LinkUser)
	add := func(o v1.Topology, kind object.Kind, name string) {
		o.GetObjectKind().SetGroupVersionKind(v1.GroupVersion.WithKind(string(kind)))
		o.SetNamespace(l.Namespace)
		o.SetName(name)
		if !slices.ContainsFunc(t.result.Objects, func(other v1.Topology) bool {
			return other.GetObjectKind().GroupVersionKind().Kind == string(kind) && other.GetNamespace() == l.Namespace && other.GetName() == name
		}) {
			t.result.Objects = append(t.result.Objects, o)
		}
	}
	add(&v1.User{Spec: v1.UserSpec{BrokerRef: l.Spec.BrokerRef, Name: definitions.LinkUser}}, object.KindUser, name)
	hosts := []string{l.Spec.VHost}
	for _, e := range []*v1.LinkEnd{&l.Spec.Source, &l.Spec.Target} {
		if e.IsLocal() && e.VHost != "" {
			hosts = append(hosts, e.VHost)
		}
	}
	for _, vhost := range hosts {
		const digits = 8 // a name of a virtual host can have any character
		p := v1.PermissionSpec{BrokerRef: l.Spec.BrokerRef, VHost: vhost, UserRef: l.Spec.UserRef, Configure: ".*", Write: ".*", Read: ".*"}
		add(&v1.Permission{Spec: p}, object.KindPermission, name+"-"+object.SumOf([]byte(vhost)).String()[:digits])
	}
}

// linkUser returns the user and the permissions that the links among some objects need and lack, because they act as
// definitions.LinkUser.
func linkUser(objects []object.Object) (missing []manifest.Source) {
	var users *definitions.LinkUsers
	for _, o := range objects {
		if o.Kind != object.KindLink {
			continue
		}
		spec, err := object.Decode[object.LinkSpec](o)
		if err != nil || spec.User != definitions.LinkUser {
			continue
		}
		if users == nil { // it must know of a user, and of no administrator
			known := slices.DeleteFunc(slices.Clone(objects), func(o object.Object) bool { return o.Name != definitions.LinkUser })
			users = definitions.NewLinkUsers(append(known, object.Object{Key: object.Key{Kind: object.KindUser}, Spec: []byte("{}")}))
		}
		_, more := users.Choose(o.VirtualHost, spec, "")
		for _, m := range more {
			missing = append(missing, manifest.Source{Object: m})
		}
	}
	return missing
}
