package server

import (
	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
)

// byRule returns the metrics of the rules that this node runs.
func (m *monitor) byRule() metrics.Group {
	return metrics.Group{
		Labels: []string{"vhost", "rule"},
		Metrics: []metrics.Metric{
			{Name: "turnstone_rule_retrying", Help: "1 while a rule cannot read its queue, or tries an action again."},
			{Name: "turnstone_rule_lag_messages", Help: "Messages that wait for a rule."},
			{Name: "turnstone_rule_matched_total", Help: "Messages that the statement of a rule was run on.", Counts: true},
			{Name: "turnstone_rule_selected_total", Help: "Messages that have passed the condition of a rule.", Counts: true},
			{Name: "turnstone_rule_failed_total", Help: "Messages for which the statement or an action of a rule has failed.", Counts: true},
			{Name: "turnstone_rule_unhandled_total", Help: "Failed messages of a rule that no error action has taken.", Counts: true},
			{Name: "turnstone_rule_looped_total", Help: "Messages that a rule has left out because they had passed maxHops rules and links.", Counts: true},
			{Name: "turnstone_rule_dropped_total", Help: "Messages that the queue of a rule has lost because it was full.", Counts: true},
		},
		Read: func(emit metrics.Emit) {
			for _, r := range m.server.links.Rules() {
				emit([]string{r.VirtualHost, r.Name}, metrics.OneIf(r.State == client.RuleRetrying), float64(r.Lag),
					float64(r.Matched), float64(r.Selected), float64(r.Failed), float64(r.Unhandled), float64(r.Looped), float64(r.Dropped))
			}
		},
	}
}
