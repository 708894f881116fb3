package config

import (
	"math"
	"os"
	"runtime/debug"
	"strings"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/cgroup"
)

// variables of the environment replace defaults: a configuration file and flags count before them. A container image sets some.
var variables = []struct {
	name string
	set  func(c *Config, value string)
}{
	{"TURNSTONE_DATA", func(c *Config, v string) { c.DataDir = v }},
	{"TURNSTONE_LISTEN", func(c *Config, v string) { c.Listeners = strings.Fields(strings.ReplaceAll(v, ",", " ")) }},
	{"TURNSTONE_TLS_CERT", func(c *Config, v string) { c.TLS.CertFile = v }},
	{"TURNSTONE_TLS_KEY", func(c *Config, v string) { c.TLS.KeyFile = v }},
	{"TURNSTONE_TLS_CLIENT_CA", func(c *Config, v string) { c.TLS.ClientCAFile = v }},
	{"TURNSTONE_NAME", func(c *Config, v string) { c.Cluster.Name = v }},
	{"TURNSTONE_FOUNDER", func(c *Config, v string) { c.Cluster.Founder = v }},
	{"TURNSTONE_PEER_LISTEN", func(c *Config, v string) { c.Cluster.Listen = v }},
	{"TURNSTONE_PEER_ADDRESS", func(c *Config, v string) { c.Cluster.Address = v }},
	{"TURNSTONE_PEER_CERTS", func(c *Config, v string) { c.Cluster.Certificates = v }},
	{"TURNSTONE_JOIN", func(c *Config, v string) { c.Cluster.Join = v != "0" && !strings.EqualFold(v, "false") }},
	{"TURNSTONE_LOG_FORMAT", func(c *Config, v string) { c.Log.Format = v }},
	{"TURNSTONE_LOG_LEVEL", func(c *Config, v string) { c.Log.Level = v }},
}

// DefaultHere returns Default as the environment of this process changes it: by the variables TURNSTONE_…, and by the memory limit of a
// container, of systemd or of GOMEMLIMIT, so that publishers wait before it is reached.
func DefaultHere() Config {
	c := Default()
	for _, v := range variables {
		if value := os.Getenv(v.name); value != "" {
			v.set(&c, value)
		}
	}
	if limit := memoryLimit(); limit > 0 {
		c.Limits.MemoryBytes = limit / 100 * transientShare
	}
	return c
}

// The shares of the available memory that the broker plans with, in percent. Caches, the log's buffers and garbage fit between
// the budget and the process.
const (
	transientShare = 40
	budgetShare    = 50
	processShare   = 90
)

// ProcessMemory returns how much memory the Go runtime should stay within here; 0 is any.
func ProcessMemory() int64 { return cgroup.MemoryLimit() / 100 * processShare }

// memoryLimit returns the memory limit of the process: the limit of its control group, or else the limit that GOMEMLIMIT
// implies. It is 0 if there is neither.
var memoryLimit = sync.OnceValue(func() int64 {
	if limit := cgroup.MemoryLimit(); limit > 0 {
		return limit
	}
	const ask = -1
	if soft := debug.SetMemoryLimit(ask); soft < math.MaxInt64/2 {
		return soft / processShare * 100
	}
	return 0
})

// unknownMachine is the memory that the broker assumes of a machine that does not report its own.
const unknownMachine = 4 << 30

var defaultBudget = sync.OnceValue(func() int64 {
	available := memoryLimit()
	if available == 0 {
		available = cgroup.MachineMemory()
	}
	if available == 0 {
		available = unknownMachine
	}
	return available / 100 * budgetShare
})

// MemoryBudget returns MemoryBudgetBytes, or its default here. The default lets one virtual host use all of MemoryBytes.
func (l *Limits) MemoryBudget() int64 {
	if l.MemoryBudgetBytes > 0 {
		return l.MemoryBudgetBytes
	}
	return max(defaultBudget(), min(l.MemoryBytes, math.MaxInt64/2)/transientShare*budgetShare)
}

// cacheFraction is the part of the budget that the cache of bodies may have beside it.
const cacheFraction = 8

// BodyCache returns BodyCacheBytes, or less where memory is short.
func (l *Limits) BodyCache() int64 { return min(l.BodyCacheBytes, l.MemoryBudget()/cacheFraction) }
