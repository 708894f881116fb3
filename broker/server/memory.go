package server

import (
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/cgroup"
)

// readMemory reads the memory limit again, and sets aside the part that sockets and a data directory in memory take. It returns the
// default of limits.memoryBytes as it was before and as it is now.
func (s *Server) readMemory() (before, now int64) {
	before = config.DefaultHere().Limits.MemoryBytes
	if err := cgroup.Refresh(); err != nil && !s.memoryUnread.Swap(true) {
		s.logger.Warn("cannot read the memory limit of the control group; if this lasts, set GOMEMLIMIT", "error", err)
	}
	cgroup.SetFileMemory(s.volume.fileMemory())
	return before, config.DefaultHere().Limits.MemoryBytes
}

// followDefault changes limits.memoryBytes from its former default to its present one. A configured value stays.
func followDefault(c *config.Config, before, now int64) {
	if c != nil && c.Limits.MemoryBytes == before {
		c.Limits.MemoryBytes = now
	}
}

// followMemory adapts the limits that follow from the memory limit. The runtime's own limit follows in package collector.
func (c *settings) followMemory() {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.server
	inForce := s.hub.Config()
	before, now := s.readMemory()
	followDefault(&inForce, before, now)
	followDefault(c.file, before, now)
	if budget := inForce.Limits.MemoryBudget(); before != now || budget != s.hub.Budget().Limit() {
		s.hub.Reconfigure(inForce)
		s.logger.Info("the available memory has changed", "limit", cgroup.MemoryLimit(), "sockets", cgroup.SocketMemory(),
			"limits.memoryBudgetBytes", budget, "limits.memoryBytes", inForce.Limits.MemoryBytes)
	}
}
