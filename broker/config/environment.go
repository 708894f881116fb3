package config

import (
	"os"
	"strings"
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
	{"TURNSTONE_METRICS_FROM", func(c *Config, v string) { c.Auth.MetricsFrom = v }},
	{"TURNSTONE_DIALECT", func(c *Config, v string) { c.Dialect = v }},
	{"TURNSTONE_EMULATOR_KEY", func(c *Config, v string) { c.ServiceBus.EmulatorKey = v }},
	{"TURNSTONE_EMULATOR_CONFIG", func(c *Config, v string) { c.ServiceBus.EmulatorConfig = v }},
	{"TURNSTONE_ENCRYPTION_KEY_FILE", func(c *Config, v string) { c.Auth.EncryptionKeyFile = v }},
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
