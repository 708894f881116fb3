package history

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// SweepInterval is how long points beyond their retention may stay on the disk. No reader sees them meanwhile.
const SweepInterval = 10 * time.Minute

// Sweep trims the series whose shards this node leads, until ctx ends. All returns the histories by their virtual hosts.
func Sweep(ctx context.Context, all func() map[string]*History, logger *slog.Logger) {
	for syncs.Sleep(SweepInterval, ctx.Done()) {
		for vhost, h := range all() {
			if err := h.sweep(ctx); err != nil && ctx.Err() == nil && errcode.CodeOf(err) != errcode.Unavailable {
				logger.Warn("cannot remove old points of the history", "vhost", vhost, "error", err)
			}
		}
	}
}

// sweep returns the first error. It goes on after one, so that a damaged series does not keep others from being trimmed.
func (h *History) sweep(ctx context.Context) (first error) {
	for s, err := range h.heads(ctx, "", "") {
		if err == nil && s.hasExcess() && h.store.Leads(s.key) {
			err = h.trim(ctx, s.key)
		}
		first = cmp.Or(first, err)
	}
	return first
}
