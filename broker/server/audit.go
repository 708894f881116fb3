package server

import (
	"context"
	"os"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
)

// openAudit opens the audit log, when a member knows its name, and before the first change that a start makes.
func (s *Server) openAudit(context.Context) error {
	log, err := audit.Open(audit.Options{Config: s.options.Config.Audit, Node: s.hub.Node().NodeName(), Stdout: os.Stdout, Logger: s.logger})
	s.audit.Store(log)
	return err
}

// actor returns the broker as it acts without a user.
func (s *Server) actor(via string) audit.Actor { return audit.Actor{Log: s.audit.Load(), Via: via} }

// viaConfiguration is the actor of the changes that come from the broker's flags and files.
const viaConfiguration = "configuration"

// byAuditCategory returns the counts of the audit log.
func (m *monitor) byAuditCategory() metrics.Group {
	return metrics.Group{
		Metrics: []metrics.Metric{
			{Name: "turnstone_audit_records_total", Help: "Records that were written to the audit log, by category.", Counts: true},
			{Name: "turnstone_audit_lost_total", Help: "Records that the audit log lacks, because its output was behind or there were too many refusals.", Counts: true},
			{Name: "turnstone_audit_write_failures_total", Help: "Failed attempts to write the audit log.", Counts: true},
			{Name: "turnstone_audit_waiting_bytes", Help: "Records that wait for the output of the audit log."},
		},
		Labels: []string{"category"},
		Read: func(emit metrics.Emit) {
			for _, c := range m.server.audit.Load().Counts() {
				emit([]string{c.Category}, float64(c.Written), float64(c.Lost), float64(c.Failures), float64(c.WaitingBytes))
			}
		},
	}
}
