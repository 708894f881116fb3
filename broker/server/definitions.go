package server

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/dynsec"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// maxDefinitions bounds a file that is read as a whole.
const maxDefinitions = 256 << 20

// loadDefinitions imports the configured files. Items that cannot be imported are logged, and the broker starts.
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
	return p.importWhenAvailable(ctx, func() error {
		for _, load := range imports {
			if err := load(); err != nil {
				return err
			}
		}
		return nil
	})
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

// importWhenAvailable runs an import. One of several members starts first and imports when it can serve, since the others may need
// it for their quorum.
func (p *provisioner) importWhenAvailable(ctx context.Context, load func() error) error {
	if p.server.hub.Node().Alone() {
		return load()
	}
	p.server.running.Go(func() { p.importWithQuorum(ctx, load) }) // ends with ctx at the latest
	return nil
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
	report, err := management.ImportAtStart(ctx, p.server.hub, p.server.actor(viaConfiguration), imported)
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

// loadDynamicSecurity imports mqtt.dynamicSecurityFile, unless the broker has imported such a file before.
func (p *provisioner) loadDynamicSecurity(ctx context.Context) error {
	s, name := p.server, p.server.options.Config.MQTT.DynamicSecurityFile
	if name == "" || dynsec.HasImported(s.hub) {
		return nil
	}
	objects, err := dynsec.ReadFile(name)
	if err != nil {
		return fmt.Errorf("mqtt.dynamicSecurityFile: %w", err)
	}
	return p.importWhenAvailable(ctx, func() error {
		kept, err := dynsec.Import(ctx, s.hub, s.actor(viaConfiguration), objects)
		if err != nil {
			return fmt.Errorf("mqtt.dynamicSecurityFile: %s: %w", name, err)
		}
		for _, user := range kept {
			s.logger.Warn("client was not imported: a user of its name exists", "file", name, "user", user)
		}
		s.logger.Info("dynamic security was imported, and will not be imported again", "file", name)
		return nil
	})
}

// Declared are the objects of a file that stays their source, such as the users of a password file. An object that the file
// loses is deleted, which an import of definitions never does.
type Declared struct {
	Owner   string // empty if there is no such file
	Objects []object.Object
}

// loadDeclared brings the declared objects into force. A refusal ends the start, since the objects are permissions.
func (p *provisioner) loadDeclared(ctx context.Context) error {
	if p.server.options.Declared.Owner == "" {
		return nil
	}
	return p.importWhenAvailable(ctx, func() error { return p.applyDeclared(ctx) })
}

func (p *provisioner) applyDeclared(ctx context.Context) error {
	d := p.server.options.Declared
	var changes []object.Change
	wanted := make(map[object.Key]bool)
	for _, o := range d.Objects {
		changes, wanted[o.Key] = append(changes, object.Change{Object: o}), true
	}
	present, _ := p.server.hub.Catalog().List(d.Owner, "")
	for _, o := range slices.DeleteFunc(present, func(o object.Object) bool { return wanted[o.Key] }) {
		changes = append(changes, object.Change{Object: object.Object{Key: o.Key}, Delete: object.DeleteAlways})
	}
	results, err := management.ApplyAtStart(ctx, p.server.hub, p.server.actor(viaConfiguration), d.Owner, changes)
	if err != nil {
		return fmt.Errorf("%s: %w", d.Owner, err)
	}
	for _, r := range results {
		switch r.Outcome {
		case object.Conflict:
			return fmt.Errorf("%s: %s exists already and differs: rename it in the file, or start without the file and delete it", d.Owner, r.Key)
		case object.Refused:
			if r.Reason == object.ReasonNotEmpty { // the broker must run for the messages to leave
				p.server.logger.Warn("a link stays as it was, although its file has changed", "error", r.Message)
				continue
			}
			return fmt.Errorf("%s: %s: %s", d.Owner, r.Key, r.Message)
		}
	}
	return nil
}
