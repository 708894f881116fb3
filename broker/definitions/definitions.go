// Package definitions reads and writes RabbitMQ's definitions.json: virtual hosts, users, permissions, policies, queues,
// exchanges, bindings, shovels and upstreams, as "rabbitmqctl export_definitions" and the management API of RabbitMQ 3 and 4 write them.
//
// It is a pure conversion to and from objects. Items that cannot be imported are reported with the reason, never left out
// silently. docs/reference/definitions.md has the table.
package definitions

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// document is the file. Sections that it does not name are in no version that is known.
type document struct {
	// The origin of the file.

	RabbitVersion   string `json:"rabbit_version,omitempty"`
	RabbitMQVersion string `json:"rabbitmq_version,omitempty"`
	ProductName     string `json:"product_name,omitempty"`
	ProductVersion  string `json:"product_version,omitempty"`
	Format          string `json:"rabbitmq_definition_format,omitempty"`

	// The virtual host, in a file of only one.

	OriginalHost string          `json:"original_vhost_name,omitempty"`
	hostMetadata                 // the fields of the virtual host, if the file has only one
	Metadata     *nestedMetadata `json:"metadata,omitempty"`
	Limits       Pairs           `json:"limits,omitzero"`

	// The definitions.

	Users            []user            `json:"users,omitzero"`
	VirtualHosts     []virtualHost     `json:"vhosts,omitzero"`
	Permissions      []permission      `json:"permissions,omitzero"`
	TopicPermissions []topicPermission `json:"topic_permissions,omitzero"`
	Parameters       []parameter       `json:"parameters,omitzero"`
	GlobalParameters []parameter       `json:"global_parameters,omitzero"`
	Policies         []policy          `json:"policies,omitzero"`
	Queues           []queue           `json:"queues,omitzero"`
	Exchanges        []exchange        `json:"exchanges,omitzero"`
	Bindings         []binding         `json:"bindings,omitzero"`
	// Own has the items of ownSections, by the names of the sections.
	Own map[string][]ownObject `json:"-"`
	// Events and Mapping are this broker's own, and of the virtual host if the file is of one.
	Events  []object.EventKind  `json:"turnstone_events,omitempty"`
	Mapping object.TopicMapping `json:"turnstone_topic_mapping,omitempty"`
}

type user struct {
	Name      string `json:"name"`
	Hash      string `json:"password_hash"`
	Algorithm string `json:"hashing_algorithm,omitempty"`
	Password  string `json:"password,omitempty"`
	// The following fields are this broker's own; RabbitMQ ignores them. OwnHash is a hash of an algorithm that RabbitMQ
	// does not have: in the field for its own hashes, RabbitMQ would refuse the file.
	OwnHash     string             `json:"turnstone_password_hash,omitempty"`
	Scram       []string           `json:"turnstone_scram,omitempty"`
	ClientIDs   []string           `json:"turnstone_client_ids,omitempty"`
	OwnLimits   *object.UserLimits `json:"turnstone_limits,omitempty"`
	Disabled    bool               `json:"turnstone_disabled,omitempty"`
	DisplayName string             `json:"turnstone_display_name,omitempty"`
	Description string             `json:"turnstone_description,omitempty"`
	Tags        Tags               `json:"tags"`
	Limits      Pairs              `json:"limits,omitzero"`
}

type virtualHost struct {
	Name string `json:"name"`
	hostMetadata
	Metadata *nestedMetadata `json:"metadata,omitempty"`
	Limits   Pairs           `json:"limits,omitempty"`
	Tracing  bool            `json:"tracing,omitempty"`
	// Events and Mapping are this broker's own; RabbitMQ passes them over.
	Events  []object.EventKind  `json:"turnstone_events,omitempty"`
	Mapping object.TopicMapping `json:"turnstone_topic_mapping,omitempty"`
}

// hostMetadata describe a virtual host. Most versions write them as an object of their own, some beside the name.
type hostMetadata struct {
	Description      string `json:"description,omitempty"`
	Tags             Tags   `json:"tags,omitzero"`
	DefaultQueueType string `json:"default_queue_type,omitempty"`
	Protected        bool   `json:"protected_from_deletion,omitempty"`
}

// nestedMetadata are hostMetadata as an object of their own.
type nestedMetadata struct {
	hostMetadata
	unknown []string // names of other fields that have a value, sorted
}

func (m *nestedMetadata) UnmarshalJSON(b []byte) error {
	var fields Pairs
	if err := json.Unmarshal(b, &fields); err != nil {
		return fmt.Errorf("metadata: %w", err)
	}
	b, err := json.Marshal(fields)
	if err != nil {
		return err
	}
	m.unknown = unknownFields(b, fieldsOf(reflect.TypeFor[hostMetadata]()))
	return json.Unmarshal(b, &m.hostMetadata)
}

type permission struct {
	User        string `json:"user"`
	VirtualHost string `json:"vhost"`
	Configure   string `json:"configure"`
	Write       string `json:"write"`
	Read        string `json:"read"`
	// Topics and Roles are this broker's own; RabbitMQ passes them over.
	Topics []object.TopicRule      `json:"turnstone_topics,omitempty"`
	Roles  []object.RoleAssignment `json:"turnstone_roles,omitempty"`
}

type topicPermission struct {
	User        string `json:"user"`
	VirtualHost string `json:"vhost"`
	Exchange    string `json:"exchange"`
	Write       string `json:"write"`
	Read        string `json:"read"`
}

type parameter struct {
	Component   string          `json:"component,omitempty"`
	VirtualHost string          `json:"vhost,omitempty"`
	Name        string          `json:"name"`
	Value       json.RawMessage `json:"value"`
	// User is the user of a link; RabbitMQ passes it over.
	User string `json:"turnstone_user,omitempty"`
	// KeepsKeys marks the shovel of a link without object.LinkSpec.AsClient.
	KeepsKeys bool `json:"turnstone_keeps_keys,omitempty"`
	// Sealed is object.LinkSpec.Sealed.
	Sealed string `json:"turnstone_sealed,omitempty"`
}

type policy struct {
	VirtualHost string `json:"vhost,omitempty"`
	Name        string `json:"name,omitempty"`
	Pattern     string `json:"pattern"`
	ApplyTo     string `json:"apply-to,omitempty"`
	Priority    int    `json:"priority"`
	Definition  Pairs  `json:"definition"`
	// Own are the keys that only this broker has; RabbitMQ passes them over there, and refuses the file with them in the definition.
	Own Pairs `json:"turnstone_definition,omitempty"`
}

type queue struct {
	Name        string  `json:"name"`
	VirtualHost string  `json:"vhost,omitempty"`
	Type        string  `json:"type,omitempty"`
	Durable     durable `json:"durable"`
	AutoDelete  bool    `json:"auto_delete"`
	Exclusive   bool    `json:"exclusive,omitempty"`
	Arguments   Pairs   `json:"arguments"`
}

// durable reports whether a queue or an exchange survives a restart; without the field it does.
type durable struct{ not bool }

func (d durable) MarshalJSON() ([]byte, error) { return json.Marshal(!d.not) }

func (d *durable) UnmarshalJSON(b []byte) error {
	is := true
	err := json.Unmarshal(b, &is)
	d.not = !is
	return err
}

type exchange struct {
	Name        string  `json:"name"`
	VirtualHost string  `json:"vhost,omitempty"`
	Type        string  `json:"type"`
	Durable     durable `json:"durable"`
	AutoDelete  bool    `json:"auto_delete"`
	Internal    bool    `json:"internal"`
	Arguments   Pairs   `json:"arguments"`
}

type binding struct {
	Source          string `json:"source"`
	VirtualHost     string `json:"vhost,omitempty"`
	Destination     string `json:"destination"`
	DestinationType string `json:"destination_type"`
	RoutingKey      string `json:"routing_key"`
	Arguments       Pairs  `json:"arguments"`
}

// Tags are the tags of a user or a virtual host. In JSON they are a list, or in older versions one text with commas.
type Tags []string

func (t *Tags) UnmarshalJSON(b []byte) error {
	var list []string
	if json.Unmarshal(b, &list) == nil {
		*t = slices.DeleteFunc(list, func(tag string) bool { return tag == "" })
		return nil
	}
	var text string
	if err := json.Unmarshal(b, &text); err != nil {
		return errors.New("tags must be a list of texts, or one text with commas")
	}
	*t = nil
	for tag := range strings.SplitSeq(text, ",") {
		if tag = strings.TrimSpace(tag); tag != "" {
			*t = append(*t, tag)
		}
	}
	return nil
}

// Pairs are arguments. In JSON they are an object, or a list of pairs, as rabbitmqctl writes some objects, and older versions every empty one.
type Pairs object.Arguments

func (p *Pairs) UnmarshalJSON(b []byte) error {
	a := (*object.Arguments)(p)
	if json.Unmarshal(b, a) == nil {
		return nil
	}
	var list [][2]json.RawMessage
	if err := json.Unmarshal(b, &list); err != nil {
		return errors.New("want an object")
	}
	fields := make(map[string]json.RawMessage, len(list))
	for _, pair := range list {
		var name string
		if err := json.Unmarshal(pair[0], &name); err != nil {
			return errors.New("want an object, or a list of pairs of a name and a value")
		}
		fields[name] = pair[1]
	}
	again, err := json.Marshal(fields)
	if err != nil {
		return err
	}
	return json.Unmarshal(again, a)
}

// limit returns a limit of pairs; zero when there is none. Zero in the file allows nothing, and so does a value that is no
// number.
func (p Pairs) limit(name string) (n int, nothing bool) {
	if p[name] == nil {
		return 0, false
	}
	v, _, err := object.Arguments(p).Int(name)
	return int(min(max(v, 0), math.MaxInt32)), v == 0 || err != nil
}

// set is the reverse of limit.
func (p Pairs) set(name string, n int, nothing bool) {
	if nothing {
		p[name] = int64(0)
	} else if n > 0 {
		p[name] = int64(n)
	}
}

// singleHost is the format of definitions of one virtual host.
const singleHost = "single_virtual_host"

// ofOneHost reports whether the file is RabbitMQ's export of a single virtual host: its objects name none.
func (d *document) ofOneHost() bool {
	if d.Format != "" {
		return d.Format == singleHost
	}
	return len(d.VirtualHosts) == 0 && (slices.ContainsFunc(d.Queues, func(q queue) bool { return q.VirtualHost == "" }) ||
		slices.ContainsFunc(d.Exchanges, func(x exchange) bool { return x.VirtualHost == "" }) ||
		slices.ContainsFunc(d.Policies, func(p policy) bool { return p.VirtualHost == "" }))
}
