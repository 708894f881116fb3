package config

import (
	"net"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// DialectActiveMQ is the value of Config.Dialect with which the broker stands in for ActiveMQ.
const DialectActiveMQ = "activemq"

// The schemes of the listeners for STOMP, for STOMP over WebSocket, and for OpenWire.
const (
	STOMPScheme                = "stomp"
	SecureSTOMPScheme          = "stomps"
	STOMPWebSocketScheme       = "stompws"
	SecureSTOMPWebSocketScheme = "stompwss"
	OpenWireScheme             = "openwire"
	SecureOpenWireScheme       = "openwires"
)

// activeMQListeners are the listeners that DialectActiveMQ adds.
var activeMQListeners = []dialectListener{{OpenWireScheme, "61616"}, {STOMPScheme, "61613"}, {STOMPWebSocketScheme, "15674"}}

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

// IsActiveMQ reports whether a virtual host has the destinations and defaults of ActiveMQ.
func (c *Config) IsActiveMQ(vhost string) bool {
	if len(c.ActiveMQ.VirtualHosts) == 0 {
		return c.Dialect == DialectActiveMQ && vhost == object.DefaultVirtualHost
	}
	return slices.Contains(c.ActiveMQ.VirtualHosts, vhost)
}

var defaultVirtualTopics = []VirtualTopic{{Name: "VirtualTopic.>", Prefix: "Consumer.*."}}

// AllVirtualTopics returns VirtualTopics or their default. The caller must not change them.
func (a *ActiveMQ) AllVirtualTopics() []VirtualTopic {
	if len(a.VirtualTopics) == 0 {
		return defaultVirtualTopics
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

// withActiveMQListeners returns the configuration with listeners for OpenWire and STOMP, unless it has any. They have the host of the
// first amqp or mqtt listener, and leave out the ports of other listeners.
func (c Config) withActiveMQListeners() Config {
	if c.HasListener(STOMPScheme, SecureSTOMPScheme, STOMPWebSocketScheme, SecureSTOMPWebSocketScheme, OpenWireScheme, SecureOpenWireScheme) {
		return c
	}
	host, added := "127.0.0.1", slices.Clone(activeMQListeners)
	for _, l := range slices.Backward(c.Listeners) {
		u, err := ParseListener(l)
		if err != nil {
			continue
		}
		if u.Scheme == "amqp" || u.Scheme == "mqtt" {
			host = u.Hostname()
		}
		added = slices.DeleteFunc(added, func(a dialectListener) bool { return a.port == u.Port() })
	}
	c.Listeners = slices.Clone(c.Listeners)
	for _, a := range added {
		c.Listeners = append(c.Listeners, a.scheme+"://"+net.JoinHostPort(host, a.port))
	}
	return c
}

func (a *ActiveMQ) validate(errs *problems) {
	errs.addIf(slices.Contains(a.VirtualHosts, ""), "activemq.virtualHosts: a name is empty; the default virtual host is \"/\"")
	for i, t := range a.VirtualTopics {
		if t.Name == "" || strings.Contains(strings.TrimSuffix(t.Name, ">"), ">") {
			errs.add("activemq.virtualTopics[%d].name: %q is no pattern such as VirtualTopic.>", i, t.Name)
		}
		if len(t.Prefix) < 2 || !strings.HasSuffix(t.Prefix, ".") || strings.Contains(t.Prefix, ">") {
			errs.add("activemq.virtualTopics[%d].prefix: %q is no prefix such as Consumer.*. with its final dot", i, t.Prefix)
		}
	}
}
