package config

import (
	"cmp"
	"time"
)

// Health configures when a component that makes no progress fails the health checks. Default leaves the keys unset, so that the
// operator renders none of them for brokers that do not know them.
type Health struct {
	// StuckSeconds is for how long a router, the catalogue, a shard or the journal may make no progress before /readyz fails. Waits for
	// the disk, a processor or a quorum do not count. At most 3600; 0 is the default of 15.
	StuckSeconds int `json:"stuckSeconds,omitempty"`
	// RestartSeconds is for how long before /healthz fails too: more than health.stuckSeconds, and at most 86400. 0 is the default
	// of four times health.stuckSeconds, and -1 is never.
	RestartSeconds int `json:"restartSeconds,omitempty"`
}

const (
	defaultStuckSeconds = 15
	neverRestart        = -1
)

// StuckTimeout returns after how long without progress /readyz fails.
func (h Health) StuckTimeout() time.Duration {
	return time.Duration(cmp.Or(h.StuckSeconds, defaultStuckSeconds)) * time.Second
}

// RestartTimeout returns after how long without progress /healthz fails; zero for never.
func (h Health) RestartTimeout() time.Duration {
	if h.RestartSeconds == neverRestart {
		return 0
	}
	return cmp.Or(time.Duration(h.RestartSeconds)*time.Second, 4*h.StuckTimeout())
}
