package activemq

import (
	"regexp"
	"slices"
	"strings"
)

// A remedy says why the elements and attributes of some names are not imported, and what to do.
type remedy struct {
	names *regexp.Regexp
	why   string
}

// The first of the remedies that matches counts. The last matches every name.
var remedies = []remedy{
	{regexp.MustCompile(`^(networkConnectors|bridges|federations|broker-connections|jmsBridgeConnectors|connectors|proxyConnectors)$`),
		"there are no networks of brokers: run a cluster, or move messages with links"},
	{regexp.MustCompile(`^(ha-policy|cluster-|broadcast-groups|discovery|grouping-handler|network-check|connection-routers|updateCluster|rebalanceCluster)`),
		"replication and discovery work differently: run a cluster, whose members all serve clients"},
	{regexp.MustCompile(`^page-(limit|full)`), "there is no paging: limit queues with max-length and overflow in a policy"},
	{regexp.MustCompile(`^(persisten|journal-|dataDirectory|store$|page-|max-read-page|tempDataStore|deleteAllMessages|large-message)|-directory$|^create-.*-dir$`),
		"the broker has its own storage, and stored messages are not imported: set dataDir and storage, and drain the old queues"},
	{regexp.MustCompile(`^(systemUsage|global-max|max-disk|min-disk|disk-scan|memoryLimit|producerFlowControl|cursorMemory|pending.*(Policy|Strategy)$)`),
		"publishers are blocked when memory or disk is full: set limits.memoryBudgetBytes, or max-length-bytes in a policy"},
	{regexp.MustCompile(`(?i)jmx|^management|^metrics|^message-counter|statistics|^loggingBroker|^web$|^critical-analyzer`),
		"there is no JMX and no console of ActiveMQ: use the admin API, the web page, the metrics and the health checks"},
	{regexp.MustCompile(`^(import|bean|beans|camelContext|shutdownHooks|services|destinationInterceptors)$`),
		"Spring's beans and imports are not read: run Camel routes and other Java code as clients"},
	{regexp.MustCompile(`^sslContext$`), "the broker reads PEM: see the key tls"},
	{regexp.MustCompile(`^redeliveryPlugin$`), "a message that the client gives up is a dead letter: set the redelivery policy in the client, or delayed-retry-min in a policy"},
	{regexp.MustCompile(`^schedulerSupport$`), "delays need no setting, and repeated schedules are refused: run those in a client"},
	{regexp.MustCompile(`(?i)advisory`), "advisory topics exist only for temporary destinations: use the events of the virtual host, or the metrics"},
	{regexp.MustCompile(`^(gcInactive|inactiveTim|schedulePeriodForDestinationPurge|auto-delete|purge-on-no|offlineDurable)`),
		"unused queues stay: expires in a policy deletes them, but with their messages"},
	{regexp.MustCompile(`^(prioritizedMessages|allConsumersExclusiveByDefault|default-exclusive-queue|default-max-consumers)$`),
		"a policy cannot set this: declare the queues with x-max-priority or x-single-active-consumer"},
	{regexp.MustCompile(`^selectorAware$`), "a queue gets all messages of its virtual topic: bind it with x-filter-jms-selector instead"},
	{regexp.MustCompile(`^(id-cache|persist-id-cache)`), "duplicates are kept: set duplicate-window in a policy"},
	{regexp.MustCompile(`^resource-limit-settings$`), "limits of users are left out: set maxConnections in their limits"},
	{regexp.MustCompile(`^(role-mapping|sslConfiguration)$`), "it grants nothing: give the users their roles, or use auth.sources"},
	{regexp.MustCompile(`^(jms|queues)$`), "this older form is not read: declare the queues in addresses"},
	{regexp.MustCompile(`^(brokerName|name|id)$`), "a broker needs no name"},
	{regexp.MustCompile(``), "there is no such setting, so the broker's own behaviour applies: check whether clients depend on it"},
}

// reportUnread reports the elements and attributes that the conversion has not read, in one item for each remedy. It shows no values,
// which may be passwords.
func (i *importer) reportUnread(root *element) {
	items := make([][]string, len(remedies))
	files := make([]string, len(remedies)) // of the last item
	add := func(e *element, name string) {
		n := slices.IndexFunc(remedies, func(r remedy) bool { return r.names.MatchString(name) })
		place := e.place()
		if files[n] == e.path {
			place = place[strings.LastIndex(place, ":"):]
		}
		if item := place + " " + name; !slices.Contains(items[n], item) {
			items[n], files[n] = append(items[n], item), e.path
		}
	}
	var visit func(e *element)
	visit = func(e *element) {
		if !e.isRead {
			for _, context := range append([]*element{e}, e.children...) {
				if context.name == "sslContext" && context.get("crlPath") != "" {
					i.refuse(context, "crlPath", unfitChecks["crlPath"])
				}
			}
			add(e, e.name)
			return
		}
		for _, a := range e.attributes {
			if !a.isRead {
				add(e, a.name)
			}
		}
		for _, c := range e.children {
			visit(c)
		}
	}
	visit(root)
	for n, r := range remedies {
		if len(items[n]) > 0 {
			i.out.Skip(strings.Join(items[n], ", "), "%s", r.why)
		}
	}
}
