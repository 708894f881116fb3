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
func (p *provisioner) loadDefinitions(ctx context.Context) error {
	if p.server.options.Config.Definitions == "" {
		return nil
	}
	names, err := config.DefinitionFiles(p.server.options.Config.Definitions)
	if err != nil {
		return fmt.Errorf("definitions: %w", err)
	}
	var imports []func() error
	for _, name := range names {
		load, err := p.readDefinitions(ctx, name)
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
	if p.server.hub.Node().Alone() {
		return all()
	}
	p.server.running.Go(func() { p.importWithQuorum(ctx, all) }) // ends with ctx at the latest
	return nil
}

// readDefinitions checks a file, and returns the function that imports it. That function can be called again after a failure.
func (p *provisioner) readDefinitions(ctx context.Context, name string) (load func() error, err error) {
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
		return p.importDefinitions(ctx, name, imported)
	}, nil
}

// importRetry is the pause before a member tries again to import definitions.
const importRetry = time.Second

// importWithQuorum runs an import, and tries again while the cluster is unavailable.
func (p *provisioner) importWithQuorum(ctx context.Context, load func() error) {
	for await(ctx, p.server.available) == nil {
		err := load()
		if err == nil || ctx.Err() != nil {
			return
		}
		if errcode.CodeOf(err) != errcode.Unavailable {
			p.server.logger.Error("cannot import definitions", "error", err)
			return
		}
		p.server.logger.Warn("cannot import definitions yet", "error", err)
		select {
		case <-time.After(importRetry):
		case <-ctx.Done():
			return
		}
	}
}

func (p *provisioner) importDefinitions(ctx context.Context, name string, imported *definitions.Imported) error {
	present, _ := p.server.hub.Catalog().List("", "")
	imported.Keep(present, func(vhost string) bool {
		v, err := p.server.hub.VirtualHost(vhost)
		return err == nil && v.Unused()
	})
	if p.server.hub.Node().AwaitsLevel(feature.Parameters) {
		imported.OmitLabels()
	}
	report, err := definitions.Apply(imported, false, func(changes []object.Change) ([]object.Result, error) {
		return p.server.hub.Apply(ctx, catalog.Anyone, changes, hub.ApplyOptions{})
	})
	if err != nil {
		return fmt.Errorf("definitions: %s: %w", name, err)
	}
	if users, administrators := p.server.hub.Catalog().Users(); users > 0 && administrators == 0 && p.server.options.GeneratedUser.Name == "" {
		report.Skipped = append(report.Skipped, definitions.Locked)
	}
	for _, skipped := range report.Skipped {
		p.server.logger.Warn("definition was not imported", "file", name, "what", skipped.What, "why", skipped.Why)
	}
	for _, translated := range report.Translated {
		p.server.logger.Info("definition was changed during the import", "file", name, "what", translated.What, "how", translated.Why)
	}
	p.server.logger.Info("definitions were imported", "file", name, "created", report.Created, "updated", report.Updated, "unchanged", report.Unchanged, "skipped", len(report.Skipped))
	return nil
}
