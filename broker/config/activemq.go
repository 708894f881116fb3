package config

import (
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// The schemes of the listeners for STOMP, for STOMP over WebSocket, and for OpenWire.
const (
	STOMPScheme                = "stomp"
	SecureSTOMPScheme          = "stomps"
	STOMPWebSocketScheme       = "stompws"
	SecureSTOMPWebSocketScheme = "stompwss"
	OpenWireScheme             = "openwire"
	SecureOpenWireScheme       = "openwires"
)

// ActiveMQ selects where the destinations and defaults of ActiveMQ apply.
type ActiveMQ struct {
	// VirtualHosts have ActiveMQ's virtual topics, wildcards, composite destinations, message groups, dead-letter queue and delays. With
	// the dialect activemq, the default is the virtual host "/".
	VirtualHosts []string `json:"virtualHosts,omitempty" hash:"set"`
	// VirtualTopics say which queues get the messages of topics: a list of name and prefix. The default has the name VirtualTopic.> and
	// the prefix Consumer.*.
	VirtualTopics []VirtualTopic `json:"virtualTopics,omitempty" hash:"set"`
}

// A VirtualTopic gives the messages of a topic to each queue whose name is a prefix and the topic's name.
type VirtualTopic struct {
	// Name matches the topics, with the wildcards * and >.
	Name string `json:"name"`
	// Prefix matches the first words of the queues' names, with the wildcard *. It ends with a dot.
	Prefix string `json:"prefix"`
}

// Conventions are the defaults of a virtual host for the clients of all protocols. They change only with a restart.
type Conventions struct {
	// DeadLetterQueue gets the dead letters of the durable queues that name no other place for them; empty for none.
	DeadLetterQueue string
	// GroupsMessages keeps the messages of a group with its first consumer, also in a queue without arguments for that.
	GroupsMessages bool
	// SchedulesByHeaders delays a message as its headers say, also for a queue without the argument for that.
	SchedulesByHeaders bool
	// WritesByQueue lets the write permission on a queue's name stand for the permission on the default exchange.
	WritesByQueue bool
	// VirtualTopics bind queues to topics by their names.
	VirtualTopics []VirtualTopic
	// ActiveMQ has the front ends read destinations and headers as ActiveMQ does.
	ActiveMQ bool
}

// ConventionsOf returns the conventions of a virtual host.
func (c *Config) ConventionsOf(vhost string) Conventions {
	isDefault := len(c.ActiveMQ.VirtualHosts) == 0 && c.Dialect == DialectActiveMQ && vhost == object.DefaultVirtualHost
	if !isDefault && !slices.Contains(c.ActiveMQ.VirtualHosts, vhost) {
		return Conventions{}
	}
	return Conventions{
		DeadLetterQueue: "ActiveMQ.DLQ", GroupsMessages: true, SchedulesByHeaders: true, WritesByQueue: true,
		VirtualTopics: c.ActiveMQ.AllVirtualTopics(), ActiveMQ: true,
	}
}

// AllVirtualTopics returns VirtualTopics or their default.
func (a *ActiveMQ) AllVirtualTopics() []VirtualTopic {
	if len(a.VirtualTopics) == 0 {
		return []VirtualTopic{{Name: "VirtualTopic.>", Prefix: "Consumer.*."}}
	}
	return a.VirtualTopics
}

// HasListener reports whether there is a listener with one of the schemes.
func (c *Config) HasListener(schemes ...string) bool {
	return slices.ContainsFunc(c.Listeners, func(l string) bool {
		scheme, _, _ := strings.Cut(l, "://")
		return slices.Contains(schemes, scheme)
	})
}

func (a *ActiveMQ) validate(errs *problems) {
	errs.addIf(slices.Contains(a.VirtualHosts, ""), "activemq.virtualHosts: a name is empty; the default virtual host is \"/\"")
	for i, t := range a.VirtualTopics {
		errs.addIf(t.Name == "" || strings.Contains(strings.TrimSuffix(t.Name, ">"), ">"), "activemq.virtualTopics[%d].name: %q is no pattern such as VirtualTopic.>", i, t.Name)
		if len(t.Prefix) < 2 || !strings.HasSuffix(t.Prefix, ".") || strings.Contains(t.Prefix, ">") {
			errs.add("activemq.virtualTopics[%d].prefix: %q is no prefix such as Consumer.*. with its final dot", i, t.Prefix)
		}
	}
}
