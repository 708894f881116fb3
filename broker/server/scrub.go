package server

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/scrub"
)

// startScrubber begins to check the stored data in the background.
func (s *Server) startScrubber(context.Context) error {
	scrubber := s.hub.Storage().NewScrubber(&s.scrubbed)
	s.onStop(background(func(stop <-chan struct{}) { scrubber.Run(scrub.Delay, stop) }))
	return nil
}

func (m *monitor) exposeScrubber() {
	c := &m.server.scrubbed
	m.Counter("turnstone_scrub_bytes_total", "Bytes of stored files that were read in the background to find damage.", c.Bytes.Load)
	m.Counter("turnstone_scrub_passes_total", "Completed passes over all stored files.", c.Passes.Load)
	m.Counter("turnstone_scrub_damage_total", "Damaged files that were found, replaced or not.", c.Found.Load)
	m.Gauge("turnstone_damaged_files", "Damaged files that have not been replaced.", func() float64 { return float64(c.Damaged.Load()) })
	m.Counter("turnstone_replica_comparisons_total", "Digests of other replicas that this node compared with its own as a leader.", c.Compared.Load)
	m.Counter("turnstone_replica_mismatches_total", "Digests of other replicas that differed from this node's after the same entry.", c.Mismatches.Load)
}
