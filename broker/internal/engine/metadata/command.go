package metadata

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Nothing enters the log that cannot be applied: the leader decodes each command as every replica will, before it proposes it. An
// entry that cannot be applied would end every member, at every start.

// A plannedCommand is a command with its decoded form.
type plannedCommand struct {
	encoded []byte
	decoded *catalog.Command
}

// commitCommand is commit for an entry with a command.
func (s writer) commitCommand(ctx context.Context, entry, command []byte) error {
	decoded, err := catalog.Decode(command)
	if err != nil {
		return errcode.Errorf(errcode.Invalid, "the changes could not be read back from the log, so none was made: %v", err)
	}
	return s.commitProposal(ctx, &proposal{entry: entry, command: &plannedCommand{command, decoded}})
}

// decode decodes the command of an entry, unless this node has done that for its proposal. The owner of the group calls it.
func (m machine) decode(encoded []byte) (*catalog.Command, error) {
	if p := m.awaited; p != nil && p.command != nil && bytes.Equal(p.command.encoded, encoded) {
		return p.command.decoded, nil
	}
	return catalog.Decode(encoded)
}

// applyCommand applies a command of the catalogue.
func (m machine) applyCommand(command *catalog.Command) []catalog.Change {
	m.mu.Lock()
	defer m.mu.Unlock()
	changes := m.state.Execute(command)
	for _, c := range changes {
		if c.After == nil && c.Before.Kind == object.KindVirtualHost {
			m.hostDeleted = c.Revision
		}
	}
	m.revision.Store(m.state.Revision())
	return changes
}

// maxReported is how many objects of a skipped command the log names.
const maxReported = 20

// skips reports whether an entry that has failed with an error is void. Older versions could commit a command that no version can
// decode. They ended before they applied it or answered its request, so nothing builds on it, and every replica skips it alike.
func (m machine) skips(index uint64, err error) bool {
	undecodable, is := errors.AsType[*catalog.UndecodableError](err)
	if is {
		objects := undecodable.Objects
		m.skipped.Add(1)
		m.o.Logger.Error("skipping a command of the catalogue that cannot be decoded: its request was never confirmed; correct its objects, and apply them again",
			"entry", index, "count", len(objects), "objects", fmt.Sprint(objects[:min(len(objects), maxReported)]), "error", undecodable.Err)
	}
	return is
}

// Skipped returns how many commands this process has skipped because they cannot be decoded.
func (s *Store) Skipped() uint64 { return s.skipped.Load() }
