package server

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/reimport"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// maxDefinitions bounds a file that is read as a whole.
const maxDefinitions = 256 << 20

// A definitionsFile is a file that has been read.
type definitionsFile struct {
	name     string
	text     []byte
	imported *definitions.Imported // nil after an attempt, which changes it
}

// loadDefinitions imports what has changed in the configured files. Items that cannot be imported are logged, and the broker starts.
func (p *provisioner) loadDefinitions(ctx context.Context) error {
	if p.server.options.Config.Definitions == "" {
		return nil
	}
	names, err := config.DefinitionFiles(p.server.options.Config.Definitions)
	if err != nil {
		return fmt.Errorf("definitions: %w", err)
	}
	var files []*definitionsFile
	var stated []object.Object
	for _, name := range names {
		f, err := readDefinitions(name)
		if err != nil {
			return err
		}
		files, stated = append(files, f), append(stated, f.imported.Stated()...)
	}
	entries := reimport.EntriesOf(stated)
	return p.importWhenAvailable(ctx, func() error { return p.importFiles(ctx, files, entries) })
}

func readDefinitions(name string) (f *definitionsFile, err error) {
	if info, err := os.Stat(name); err == nil && info.Size() > maxDefinitions {
		return nil, fmt.Errorf("definitions: %s is longer than %d bytes: import it in parts by the admin API", name, maxDefinitions)
	}
	f = &definitionsFile{name: name}
	if f.text, err = os.ReadFile(name); err != nil {
		return nil, fmt.Errorf("definitions: %w", err)
	}
	if f.imported, err = definitions.Import(f.text, ""); err != nil {
		return nil, fmt.Errorf("definitions: %s: %w", name, err)
	}
	if len(f.imported.HostChoosers) > 0 {
		return nil, fmt.Errorf("definitions: %s: %s cannot be applied, so MQTT clients would be in the virtual host /: "+
			"give them user names of the form VHOST:USER, and remove the parameter", name, f.imported.HostChoosers[0])
	}
	return f, nil
}

// importFiles imports the entries that have changed. It can be called again after a failure.
func (p *provisioner) importFiles(ctx context.Context, files []*definitionsFile, entries map[object.Key]reimport.Entry) error {
	record, err := p.beginImport(ctx, "definitions", entries, func() bool {
		before, revision := p.server.hub.Catalog().List("", "")
		if p.firstRevision > 0 {
			before, revision = slices.DeleteFunc(before, func(o object.Object) bool { return o.Revision >= p.firstRevision }), p.firstRevision-1
		}
		return reimport.WasImported(entries, before, revision)
	})
	if err != nil {
		return err
	}
	selection := record.Select()
	var refused []object.Key
	skipped := maps.Clone(entries) // such as the limits of a virtual host that does not exist yet
	for _, f := range files {
		imported := f.imported
		f.imported = nil
		if imported == nil {
			if imported, err = definitions.Import(f.text, ""); err != nil {
				return err
			}
		}
		management.KeepPresent(p.server.hub, imported)
		hasNewLink := slices.ContainsFunc(imported.Objects, func(o object.Object) bool { return o.Kind.HasSecrets() && record.Changed(o.Key) })
		imported.Select(func(o object.Object) (object.Object, bool) {
			if _, isStated := entries[o.Key]; !isStated { // the user of links, or its permission
				return o, hasNewLink || selection.CreatesHost(o.VirtualHost)
			}
			delete(skipped, o.Key)
			return selection.Due(o)
		})
		more, err := p.importDefinitions(ctx, f.name, imported)
		if err != nil {
			return err
		}
		refused = append(refused, more...)
	}
	for _, k := range slices.AppendSeq(refused, maps.Keys(skipped)) {
		record.Postpone(k)
	}
	return record.Commit(ctx)
}

// beginImport returns the record of a source. If there is none, wasImported tells whether an earlier version has imported the source.
func (p *provisioner) beginImport(ctx context.Context, source string, entries map[object.Key]reimport.Entry, wasImported func() bool) (*reimport.Record, error) {
	var member string
	if node := p.server.hub.Node(); node.Member() != 0 {
		member = node.NodeName()
	}
	record, err := reimport.Open(p.server.hub, source, member, entries)
	if err != nil {
		return nil, err
	}
	isAdopted := !record.Exists() && wasImported()
	if err := record.Begin(ctx, isAdopted); err != nil {
		return nil, fmt.Errorf("%s: %w", source, err)
	}
	if isAdopted {
		p.server.logger.Warn("the users and permissions of the file count as imported, since the broker has some: only their later changes apply", "source", source,
			"remedy", "to apply all of it, import it through the admin API")
	}
	return record, nil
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
		if !syncs.Sleep(importRetry, ctx.Done()) {
			return
		}
	}
}

// importDefinitions applies the objects of a file, and returns the refused ones.
func (p *provisioner) importDefinitions(ctx context.Context, name string, imported *definitions.Imported) (refused []object.Key, _ error) {
	report, err := definitions.Apply(imported, false, func(changes []object.Change) ([]object.Result, error) {
		results, err := management.ApplyAtStart(ctx, p.server.hub, p.server.actor(viaConfiguration), management.AnyOwner, changes)
		for i, r := range results {
			if r.Reason != "" {
				refused = append(refused, changes[i].Key)
			}
		}
		return results, err
	})
	if err != nil {
		return nil, fmt.Errorf("definitions: %s: %w", name, err)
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
	return refused, nil
}

// Declared are the objects of a file that stays their source, such as the users of a password file. An object that the file
// loses is deleted, which an import of definitions never does.
type Declared struct {
	Owner   string // empty if there is no such file
	Objects []object.Object
}

// loadDeclared brings the declared objects into force where their file has changed. A refusal ends the start, since the objects are permissions.
func (p *provisioner) loadDeclared(ctx context.Context) error {
	if p.server.options.Declared.Owner == "" {
		return nil
	}
	return p.importWhenAvailable(ctx, func() error { return p.applyDeclared(ctx) })
}

func (p *provisioner) applyDeclared(ctx context.Context) error {
	d := p.server.options.Declared
	entries := reimport.EntriesOf(d.Objects)
	present, _ := p.server.hub.Catalog().List(d.Owner, "")
	record, err := p.beginImport(ctx, "declared", entries, func() bool { return len(present) > 0 })
	if err != nil {
		return err
	}
	var changes []object.Change
	selection := record.Select()
	for _, o := range d.Objects {
		if due, isDue := selection.Due(o); isDue {
			changes = append(changes, object.Change{Object: due})
		}
	}
	for _, o := range present {
		if _, isStated := entries[o.Key]; isStated || !record.Lost(o.Key) {
			continue
		}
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
				record.Postpone(r.Key)
				continue
			}
			if _, isStated := entries[object.Key{Kind: object.KindUser, Name: r.Name}]; isStated && r.Kind == object.KindPermission && !p.server.hub.Authority().HasUser(r.Name) {
				p.server.logger.Warn("a permission was not imported, since its user was deleted: give the user a new password in the file", "user", r.Name)
				continue
			}
			return fmt.Errorf("%s: %s: %s", d.Owner, r.Key, r.Message)
		}
	}
	return record.Commit(ctx)
}
