package fleet

import (
	"cmp"
	"context"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// ReportLost is for a dialect that keeps the states of clients in retained messages. A connection that has ended with all nodes has had no
// event, so its state is wrong. ReportLost makes up for these events, and retries until it has succeeded or ctx has ended.
//
// The filter matches the states. ConnectedIn returns the client id that a state shows as connected; an empty text for none.
func (f *Fleet) ReportLost(ctx context.Context, filter string, connectedIn func(state []byte) string) {
	const retryInterval = time.Second
	for f.reportLostOnce(ctx, filter, connectedIn) != nil && ctx.Err() == nil && !f.Host.Deleted() {
		syncs.Sleep(retryInterval, ctx.Done())
	}
}

func (f *Fleet) reportLostOnce(ctx context.Context, filter string, connectedIn func(state []byte) string) error {
	const pageSize = 512
	err := f.Host.CatchUpRetained(ctx, filter)
	var page []*message.Message
	for at, more := (retain.Cursor{}), true; more && err == nil; {
		page, at, more = f.Host.Retained().Match(filter, at, pageSize)
		for _, m := range f.Host.LoadRetained(page) {
			if err = cmp.Or(err, ctx.Err()); err != nil {
				return err
			}
			if id := connectedIn(m.Payload); id != "" {
				err = f.Host.Sessions().ReportIfAbsent(ctx, id)
			}
		}
	}
	return err
}
