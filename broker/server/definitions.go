package server

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// maxDefinitions bounds a file that is read as a whole.
const maxDefinitions = 256 << 20

// loadDefinitions imports the configured files. Items that cannot be imported are logged, and the broker starts. One of several
// members starts first and imports when it can serve, since the others may need it for their quorum.
func (s *Server) loadDefinitions(ctx context.Context) error {
	if s.options.Config.Definitions == "" {
		return nil
	}
	names, err := config.DefinitionFiles(s.options.Config.Definitions)
	if err != nil {
		return fmt.Errorf("definitions: %w", err)
	}
	var imports []func() error
	for _, name := range names {
		load, err := s.readDefinitions(ctx, name)
		if err != nil {
			return err
		}
		imports = append(imports, load)
	}
	all := func() error {
		for _, load := range imports {
			if err := load(); err != nil {
				return err
			}
		}
		return nil
	}
	if s.hub.Alone() {
		return all()
	}
	s.running.Go(func() { s.importWithQuorum(ctx, all) }) // ends with ctx at the latest
	return nil
}

// readDefinitions checks a file, and returns the function that imports it. That function can be called again after a failure.
func (s *Server) readDefinitions(ctx context.Context, name string) (load func() error, err error) {
	if info, err := os.Stat(name); err == nil && info.Size() > maxDefinitions {
		return nil, fmt.Errorf("definitions: %s is longer than %d bytes: import it in parts by the admin API", name, maxDefinitions)
	}
	file, err := os.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("definitions: %w", err)
	}
	imported, err := definitions.Import(file, "")
	if err != nil {
		return nil, fmt.Errorf("definitions: %s: %w", name, err)
	}
	return func() (err error) {
		if imported == nil { // an attempt changes it
			if imported, err = definitions.Import(file, ""); err != nil {
				return err
			}
		}
		defer func() { imported = nil }()
		return s.importDefinitions(ctx, name, imported)
	}, nil
}

// importRetry is the pause before a member tries again to import definitions.
const importRetry = time.Second

// importWithQuorum runs an import, and tries again while the cluster is unavailable.
func (s *Server) importWithQuorum(ctx context.Context, load func() error) {
	for await(ctx, s.available) == nil {
		err := load()
		if err == nil || ctx.Err() != nil {
			return
		}
		if errcode.CodeOf(err) != errcode.Unavailable {
			s.logger.Error("cannot import definitions", "error", err)
			return
		}
		s.logger.Warn("cannot import definitions yet", "error", err)
		select {
		case <-time.After(importRetry):
		case <-ctx.Done():
			return
		}
	}
}

func (s *Server) importDefinitions(ctx context.Context, name string, imported *definitions.Imported) error {
	present, _ := s.hub.Objects("", "")
	imported.Keep(present, func(vhost string) bool {
		v, err := s.hub.VirtualHost(vhost)
		return err == nil && v.Unused()
	})
	if s.hub.AwaitsLevel(feature.Parameters) {
		imported.OmitLabels()
	}
	report, err := definitions.Apply(imported, false, func(changes []object.Change) ([]object.Result, error) {
		return s.hub.Apply(ctx, catalog.Anyone, changes, hub.ApplyOptions{})
	})
	if err != nil {
		return fmt.Errorf("definitions: %s: %w", name, err)
	}
	if users, administrators := s.hub.Users(); users > 0 && administrators == 0 && s.options.GeneratedUser.Name == "" {
		report.Skipped = append(report.Skipped, definitions.Locked)
	}
	for _, skipped := range report.Skipped {
		s.logger.Warn("definition was not imported", "file", name, "what", skipped.What, "why", skipped.Why)
	}
	for _, translated := range report.Translated {
		s.logger.Info("definition was changed during the import", "file", name, "what", translated.What, "how", translated.Why)
	}
	s.logger.Info("definitions were imported", "file", name, "created", report.Created, "updated", report.Updated, "unchanged", report.Unchanged, "skipped", len(report.Skipped))
	return nil
}
