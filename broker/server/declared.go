package server

import (
	"context"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Declared are the objects of a file that stays their source, such as the users of a password file. An object that the file
// loses is deleted, which an import of definitions never does.
type Declared struct {
	Owner   string // empty if there is no such file
	Objects []object.Object
}

// loadDeclared brings the declared objects into force. A refusal ends the start, since the objects are permissions.
func (p *provisioner) loadDeclared(ctx context.Context) error {
	switch {
	case p.server.options.Declared.Owner == "":
		return nil
	case p.server.hub.Node().Alone():
		return p.applyDeclared(ctx)
	}
	p.server.running.Go(func() { p.importWithQuorum(ctx, func() error { return p.applyDeclared(ctx) }) }) // ends with ctx at the latest
	return nil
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
	results, err := p.server.hub.Apply(ctx, d.Owner, changes, hub.ApplyOptions{})
	if err != nil {
		return fmt.Errorf("%s: %w", d.Owner, err)
	}
	for _, r := range results {
		switch r.Outcome {
		case object.Conflict:
			return fmt.Errorf("%s: %s exists already and differs: rename it in the file, or start without the file and delete it", d.Owner, r.Key)
		case object.Refused:
			return fmt.Errorf("%s: %s: %s", d.Owner, r.Key, r.Message)
		}
	}
	return nil
}
