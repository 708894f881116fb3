package manage

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/console"
)

const statusTimeout = 10 * time.Second

// health is the result of status.
type health struct {
	Healthy        bool     `json:"healthy"`
	Problems       []string `json:"problems,omitempty"`
	*client.Status          // nil while the broker starts, and with --ready
	// Members is nil for a single node, and for a user who may not see them. One that is missing is no problem of this node.
	Members []client.Member `json:"members,omitempty"`
}

func status() verb {
	var quiet, readyOnly bool
	return verb{
		use: "status", short: "Show the health, totals and resources of a broker", timeout: statusTimeout,
		long:    "Exit codes: 0 healthy; 1 an alarm, or not ready; 2 a wrong command line; 3 unreachable, or the user is refused.",
		example: "  turnstone status\n  turnstone status -q --ready   # a health check without a login",
		flags: func(set *pflag.FlagSet) {
			set.BoolVarP(&quiet, "quiet", "q", false, "print nothing while the broker is healthy, and otherwise one line")
			set.BoolVar(&readyOnly, "ready", false, "check only that the broker serves, which needs no login")
		},
		run: func(ctx context.Context, c *call, _ []string) error {
			h, err := c.health(ctx, readyOnly)
			if err != nil {
				return &ExitError{exitUnknown, c.explain(err)}
			}
			if !quiet {
				if err := c.describe(h, h.fields(c.URL)...); err != nil {
					return err
				}
			}
			switch {
			case h.Healthy:
				return nil
			case quiet:
				return errors.New(strings.Join(h.Problems, "; "))
			}
			return &ExitError{Code: exitNegative}
		},
	}
}

func (c *call) health(ctx context.Context, readyOnly bool) (h health, err error) {
	if _, err := c.Client.Ready(ctx); client.HasStatus(err, http.StatusServiceUnavailable) {
		h.Problems = append(h.Problems, "not ready: "+c.explain(err).Error())
	} else if err != nil {
		return h, err
	}
	if !readyOnly {
		s, err := c.Client.Status(ctx)
		if err == nil {
			h.Status = &s
		} else if len(h.Problems) == 0 {
			return h, err
		}
		if m, err := c.Client.Members(ctx); err == nil { // a member that has not caught up answers only this
			h.Members = m.Members
		}
		if s.MemoryAlarm {
			h.Problems = append(h.Problems, "memory alarm: publishers are blocked")
		}
		if s.DiskAlarm {
			h.Problems = append(h.Problems, "disk alarm: publishers are blocked")
		}
	}
	h.Healthy = len(h.Problems) == 0
	return h, nil
}

func (h health) fields(url string) []field {
	state := "healthy"
	if !h.Healthy {
		state = strings.Join(h.Problems, "; ")
	}
	if warnings := console.MemberWarnings(h.Members); warnings != nil {
		state += "; warning: " + strings.Join(warnings, ", ")
	}
	fields := []field{{"Broker", url}, {"State", state}}
	if h.Status == nil {
		return fields
	}
	fields = append(fields, field{"Node", h.Name}, field{"Members", summaryOf(h.Members)}, field{"Version", h.Version})
	totals := totalFields(h.Totals)
	if h.Clustered {
		totals[0].label = "Local connections"
	}
	fields = append(fields, totals...)
	fields = append(fields, field{"Per second", fmt.Sprintf("%s received, %s delivered, %s acknowledged", readable(h.Rates.Received), readable(h.Rates.Delivered), readable(h.Rates.Acknowledged))})
	n := h.Node
	if n == nil {
		return fields
	}
	for _, b := range n.Backlogs {
		fields = append(fields, field{"Large backlog", describeBacklog(b)})
	}
	var listeners []string
	for _, l := range n.Listeners {
		listeners = append(listeners, l.Scheme+"://"+l.Address)
	}
	return append(fields,
		field{"Uptime", time.Duration(n.UptimeSeconds) * time.Second},
		field{"Memory", readable(size(n.Memory)) + " of " + readable(size(n.MemoryLimit))},
		field{"Disk", readable(size(n.DiskUsed)) + " used, " + readable(size(n.DiskFree)) + " free"},
		field{"Files", fmt.Sprintf("%d of %d", n.Files, n.FileLimit)},
		field{"Listeners", strings.Join(listeners, " ")})
}

func describeBacklog(b client.Backlog) string {
	text := fmt.Sprintf("%s in %s has %s, %.0f %% of its share", b.Queue, b.VirtualHost, readable(size(b.Bytes)), 100*b.Fill)
	if b.Consumer != "" {
		text += "; consumer " + b.Consumer
	}
	if b.Full {
		text += "; its publishers wait"
	}
	return text
}

func totalFields(t client.Totals) []field {
	return []field{
		{"Connections", t.Connections}, {"Queues", t.Queues}, {"Consumers", t.Consumers}, {"MQTT sessions", t.Sessions},
		{"Messages", fmt.Sprintf("%d ready (%s), %d unacknowledged, %d retained", t.Ready, readable(size(t.Bytes)), t.Unacked, t.Retained)},
	}
}
