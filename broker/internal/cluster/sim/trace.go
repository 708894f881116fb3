package sim

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
)

// tracer is the log of a node. It writes to Options.Trace, and counts the messages that show how much a run has done.
type tracer struct {
	node  *node
	attrs []slog.Attr
}

var counted = []string{"installed a snapshot", "repaired an entry", "changing the members of a group"}

func (t tracer) Enabled(_ context.Context, level slog.Level) bool {
	return level == slog.LevelInfo || t.node.w.o.Trace != nil
}

func (t tracer) Handle(_ context.Context, r slog.Record) error {
	w := t.node.w
	if slices.Contains(counted, r.Message) {
		w.report[r.Message]++
	}
	if w.o.Trace == nil {
		return nil
	}
	attrs := slices.AppendSeq(slices.Clone(t.attrs), r.Attrs)
	_, err := fmt.Fprintf(w.o.Trace, "%6d %s %s %v\n", w.now, t.node.address, r.Message, attrs)
	return err
}

func (t tracer) WithAttrs(attrs []slog.Attr) slog.Handler {
	return tracer{t.node, slices.Concat(t.attrs, attrs)}
}

func (t tracer) WithGroup(string) slog.Handler { return t }
