package rabbitctl

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

// nodeCommands are in both rabbitmqctl and rabbitmq-diagnostics.
var nodeCommands = map[string]command{
	// RabbitMQ's ping passes before the broker is ready, but a service that depends on the ping expects to connect.
	"ping":              check(requireReady, "Will ping NODE. This checks that the broker is ready for clients.", "Ping succeeded"),
	"status":            {run: status},
	"cluster_status":    {run: clusterStatus},
	"node_health_check": check(requireNoAlarm, "Checking health of node NODE ...", "Health check passed"),
}

var lifeCommands = map[string]command{
	"await_startup": {run: awaitStartup},
	"wait": {usage: "[PIDFILE | --pid PID]", max: 1, run: awaitStartup, flags: func(set *pflag.FlagSet) {
		set.IntP("pid", "P", 0, "not needed: the command waits for the local broker")
	}},
	"stop":     {usage: "[PIDFILE]", max: 1, run: stop},
	"shutdown": {run: stop},
}

// pollInterval is how often awaitStartup asks.
const pollInterval = 100 * time.Millisecond

// awaitStartup also waits for a broker whose process has not begun: scripts start it in the background just before.
func awaitStartup(ctx context.Context, c *call, _ []string) error {
	for {
		_, err := c.api.Ready(ctx)
		if err == nil || errors.Is(err, os.ErrPermission) || errors.As(err, new(*failure)) {
			return err
		}
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			if isUnreachable(err) {
				return err
			}
			return ctx.Err()
		}
	}
}

// stop returns when the broker has closed its data, which it shows by closing the connection.
func stop(ctx context.Context, c *call, _ []string) error {
	c.announce("Stopping and halting node %s ...", c.node)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, socketURL+"/stop", nil)
	if err != nil {
		return err
	}
	response, err := c.http.Do(request)
	switch {
	case err == nil:
		defer response.Body.Close()
		return fmt.Errorf("the broker does not stop: %s", response.Status)
	case isUnreachable(err) || ctx.Err() != nil || errors.As(err, new(*failure)):
		return err
	}
	return nil
}

// A section is a part of a status, under a heading.
type section struct {
	heading string
	lines   []string
}

func (c *call) printSections(sections ...section) error {
	var text strings.Builder
	for _, s := range sections {
		if len(s.lines) == 0 {
			s.lines = []string{"(none)"}
		}
		fmt.Fprintf(&text, "%s\n\n%s\n\n", s.heading, strings.Join(s.lines, "\n"))
	}
	return c.conclude("%s", strings.TrimSpace(text.String()))
}

func status(ctx context.Context, c *call, _ []string) error {
	c.announce("Status of node %s ...", c.node)
	s, err := c.serving(ctx)
	if err != nil {
		return err
	}
	hosts, err := c.api.ListVirtualHosts(ctx, client.Query{})
	if err != nil {
		return err
	}
	n, listeners := s.Node, listenersOf(s)
	if c.formatter == "json" {
		return c.printJSON(map[string]any{
			"pid": n.PID, "uptime": n.UptimeSeconds, "product_name": "Turnstone", "product_version": s.Version, "is_under_maintenance": false,
			"alarms": alarmsOf(s), "listeners": listeners, "disk_free": n.DiskFree, "memory": map[string]any{"total": map[string]int64{"rss": n.Memory}},
			"totals": map[string]int64{"connection_count": s.Totals.Connections, "queue_count": s.Totals.Queues, "virtual_host_count": int64(len(hosts.Items))},
		})
	}
	var addresses []string
	for _, l := range listeners {
		addresses = append(addresses, l.String())
	}
	line := fmt.Sprintf
	return c.printSections(
		section{"Runtime", []string{
			line("OS PID: %d", n.PID), line("Uptime (seconds): %d", n.UptimeSeconds), "Is under maintenance?: false",
			"Product name: Turnstone", "Product version: " + s.Version, "Node name: " + c.node,
		}},
		section{"Alarms", alarmsOf(s)},
		section{"Memory", []string{line("Total memory used: %.4f gb", float64(n.Memory)/1e9)}},
		section{"File Descriptors", []string{line("Total: %d, limit: %d", n.Files, n.FileLimit)}},
		section{"Free Disk Space", []string{line("Free disk space: %.4f gb", float64(n.DiskFree)/1e9)}},
		section{"Totals", []string{
			line("Connection count: %d", s.Totals.Connections), line("Queue count: %d", s.Totals.Queues), line("Virtual host count: %d", len(hosts.Items)),
		}},
		section{"Listeners", addresses},
	)
}

func clusterStatus(ctx context.Context, c *call, _ []string) error {
	c.announce("Cluster status of node %s ...", c.node)
	s, err := c.serving(ctx)
	if err != nil {
		return err
	}
	if s.Clustered {
		return failf(exitUnavailable, "this node is a member of a cluster: turnstone members shows it")
	}
	nodes := []string{c.node}
	if c.formatter == "json" {
		return c.printJSON(map[string]any{"disk_nodes": nodes, "running_nodes": nodes, "alarms": alarmsOf(s)})
	}
	return c.printSections(section{"Disk Nodes", nodes}, section{"Running Nodes", nodes}, section{"Alarms", alarmsOf(s)})
}
