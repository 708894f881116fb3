package server

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// pollInterval is how often files are compared with their last content. Volumes of Kubernetes swap links, of which there is no
// notification; reading a few small files costs nothing.
const pollInterval = time.Second

// settings is the state of the configuration file, and of a configuration that the admin API brought ahead of it.
type settings struct {
	server *Server

	mu      sync.Mutex
	seen    []byte         // the content that was tried last; nil at first, since the file may have changed while the broker started
	file    *config.Config // the file's configuration, without the command line; nil while none could be used
	pending []string       // keys that wait for a restart
	problem error          // why the file could not be used
	content string         // of the file that is in force as a whole
}

// state is for the admin API.
func (c *settings) state() (pending []string, content string, problem error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.pending), c.content, c.problem
}

// watchFiles applies changes of the TLS files, of the configuration file, of the files of login sources and of administrators'
// password files, and of the memory limit, when they happen and on Reload.
func (s *Server) watchFiles(ctx context.Context) error {
	s.runBeforeHubStops(context.Background(), func(watching context.Context) {
		tick := time.NewTicker(pollInterval)
		defer tick.Stop()
		for {
			select {
			case <-watching.Done():
				return
			case <-tick.C:
			case <-s.options.Reload:
				s.logger.Info("reload requested")
			}
			crash.Each(crash.Task{Logger: s.logger, Text: "files were not read again because of an internal error; please report it"},
				s.reloadCertificates, s.settings.followMemory, s.settings.reload, s.reloadLoginSources, s.reloadLoginHold, func() { s.passwords.reload(ctx) })
		}
	})
	return nil
}

func (s *Server) reloadCertificates() {
	changed, err := s.sockets.Certificates.Load()
	switch {
	case changed && err != nil:
		s.reloadFailures.Add(1)
		s.logger.Error("new TLS files cannot be used; the former ones stay in force", "error", err)
	case changed:
		s.logger.Info("new TLS files are in force", "notAfter", time.Unix(int64(s.sockets.Certificates.NotAfter()), 0).UTC())
	}
}

func (c *settings) reload() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reloadLocked()
}

func (c *settings) reloadLocked() {
	if c.server.options.ConfigFile == "" {
		return
	}
	content, err := os.ReadFile(c.server.options.ConfigFile)
	if err == nil && bytes.Equal(content, c.seen) || err != nil && c.seen == nil {
		return
	}
	c.seen = content
	c.content = ""
	file, wanted, err := c.wanted(content, err)
	if c.problem = err; err != nil {
		c.server.reloadFailures.Add(1)
		c.server.logger.Error("configuration file cannot be used; the former configuration stays in force", "error", err)
		return
	}
	if keys, _ := config.Changed(c.server.hub.Config(), wanted); len(keys) > 0 {
		c.server.actor(viaConfiguration).Change("configuration changed", "keys", keys)
	}
	c.file, c.pending = &file, c.reconfigure(wanted)
	c.inForce(content)
}

// inForce records which file is in force, unless keys of it wait.
func (c *settings) inForce(content []byte) {
	if len(c.pending) == 0 {
		sum := sha256.Sum256(content)
		c.content = hex.EncodeToString(sum[:])
	}
}

// wanted returns the configuration in a file, and the same with the command line applied.
func (c *settings) wanted(content []byte, read error) (file, wanted config.Config, err error) {
	if read != nil {
		return file, wanted, fmt.Errorf("read configuration: %w", read)
	}
	if file, err = config.ParseWith(content, c.server.options.Override); err != nil {
		return file, wanted, fmt.Errorf("configuration %s: %w", c.server.options.ConfigFile, err)
	}
	wanted = c.server.options.Override(file)
	return file, wanted, wanted.Validate()
}

// take applies a configuration file that is on its way to this broker, before it is there, as far as it differs in
// live keys alone from the file that is there. If it differs in other keys, it returns them and changes nothing. The file
// itself counts again when it changes, and when the broker starts.
func (c *settings) take(text string) (restart []string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reloadLocked() // else an unread change of the file would count as a new one
	file, err := config.ParseWith([]byte(text), c.server.options.Override)
	if err != nil {
		return nil, err
	}
	before, after := c.server.hub.Config(), c.server.options.Override(file)
	if c.file != nil {
		before, after = *c.file, file
	}
	if _, restart = config.Changed(before, after); len(restart) > 0 {
		return restart, nil
	}
	wanted := c.server.options.Override(config.Merge(c.server.hub.Config(), file))
	if err := wanted.Validate(); err != nil {
		return nil, err
	}
	c.content = ""
	c.reconfigure(wanted)
	c.inForce([]byte(text))
	return nil, nil
}

// reconfigure applies live keys and returns those that wait for a restart.
func (c *settings) reconfigure(wanted config.Config) (pending []string) {
	live, pending := config.Changed(c.server.hub.Config(), wanted)
	c.server.hub.Reconfigure(wanted)
	c.server.updateLoginSourcesLocked()
	c.server.hub.Authority().Refresh()
	c.server.level.Set(levelOf(wanted.Log.Level))
	c.server.sockets.SetLimit(wanted.Limits.Connections)
	if len(live) > 0 {
		c.server.logger.Info("configuration changed", "keys", live)
	}
	for _, v := range vendors {
		if v.OnReconfigure != nil {
			v.OnReconfigure(c.server.broker, live)
		}
	}
	if len(pending) > 0 {
		c.server.logger.Warn("configuration changed in keys that wait for a restart", "keys", pending)
	}
	return pending
}
