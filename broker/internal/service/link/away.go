package link

import (
	"context"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/local"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A dropper takes the messages of object.LinkSpec.DropWhileAway out of a flow's buffer, from a failed attempt to connect until an attempt
// succeeds. It has a goroutine of its own, because an attempt can take long.
type dropper struct {
	stop  context.CancelFunc
	ended chan struct{}
}

// beginDropping starts the dropper if the link asks for one, and it does not run.
func (p *pump) beginDropping(ctx context.Context) {
	source, isLocal := p.from.(*local.End)
	if p.spec.DropWhileAway == "" || !isLocal || source.Buffer == "" || ctx.Err() != nil {
		return
	}
	if p.dropper != nil && !syncs.Closed(p.dropper.ended) {
		return
	}
	p.endDropping()
	p.closeSource()
	ctx, stop := context.WithCancel(ctx)
	f, ended, buffer := p.flow, make(chan struct{}), source.ToDrop(p.spec.DropWhileAway)
	p.dropper = &dropper{stop, ended}
	go func() { // ends at endDropping, or with its source
		defer crash.Contain(f)
		defer close(ended)
		if err := f.drop(ctx, buffer); err != nil {
			f.progress.fail(fmt.Errorf("dropWhileAway: %w", err))
		}
	}()
}

// endDropping returns when the dropper has ended.
func (p *pump) endDropping() {
	if d := p.dropper; d != nil {
		d.stop()
		<-d.ended
		p.dropper = nil
	}
}

// consume opens a source outside of the pump, and passes its deliveries to handle until that is done or fails, or ctx ends.
func (f *flow) consume(ctx context.Context, from end.End, limit int, handle func(end.Source, *end.Inbox, []end.Delivery) (isDone bool, _ error)) error {
	account := f.budget.OpenLane(budget.Moving, f.vhost)
	defer account.Close()
	wake := end.NewSignal()
	inbox := end.NewInbox(limit, account, wake)
	source, err := from.OpenSource(ctx, inbox)
	if err != nil {
		return err
	}
	defer source.Close()
	for {
		select {
		case <-wake:
		case <-ctx.Done():
			return nil
		}
		deliveries, err := inbox.Take(nil)
		if err != nil {
			return err
		}
		if isDone, err := handle(source, inbox, deliveries); isDone || err != nil {
			return err
		}
	}
}

// drop settles the messages of a buffer as not selected, until ctx ends.
func (f *flow) drop(ctx context.Context, buffer *local.End) error {
	return f.consume(ctx, buffer, f.spec.InFlight(), func(source end.Source, inbox *end.Inbox, deliveries []end.Delivery) (bool, error) {
		tags, bytes := make([]uint64, len(deliveries)), int64(0)
		for i, d := range deliveries {
			tags[i] = d.Tag
			bytes += d.Size()
		}
		inbox.Release(len(tags), bytes)
		source.(end.Keeper).Skip(tags)
		return false, source.Settle(ctx, nil, end.Accept)
	})
}
