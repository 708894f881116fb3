package address

import (
	"strings"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
)

// Other brokers have nodes that answer requests. A client that takes a new queue for one waits for an answer until it gives up, and its token
// or its command stays in the queue.

// services are the nodes of other brokers that are not served, in lower case, with advice for the client.
var services = map[string]string{
	cbsNode:                  "Log in with SASL, user name and password: the SDKs of Azure cannot, but other clients for AMQP 1.0 can",
	managementNodeOfAzure:    "The node " + ManagementAddress + " takes requests about queues, exchanges and bindings",
	"activemq.management":    "The node " + ManagementAddress + " takes requests about queues, exchanges and bindings",
	"activemq.notifications": "Events of clients are topics that begin with $events/",
}

const (
	cbsNode               = "$cbs"        // of Azure: claims-based security
	managementNodeOfAzure = "$management" // also of Qpid, and behind the name of a queue
)

// checkService refuses the name of a node that is not served.
func checkService(name string) error {
	node := strings.ToLower(name)
	if strings.HasSuffix(node, "/"+managementNodeOfAzure) {
		node = managementNodeOfAzure
	}
	if advice, ok := services[node]; ok {
		return fault.Link(frame.NotFound, "the node %s of other brokers is not served. %s", name, advice)
	}
	return nil
}
