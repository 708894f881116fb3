package rule

import (
	"context"
	"crypto/rand"
	"errors"
	"hash/maphash"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/model/jsondoc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/devicedoc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A call is a task that waits for its own answer: a request to a web service, a write of a document or a point, or a message to a dialect's
// service. Calls run in lanes. The messages of one client to one topic share a lane, and so keep their order.

// maxRetryAfter bounds the pause that a web service may ask for.
const maxRetryAfter = time.Minute

var laneSeed = maphash.MakeSeed()

// callAll ends the tasks of the state toCall. Its error is that ctx has ended, or a panic.
func (t *target) callAll(ctx context.Context, tasks []task) error {
	var lanes [][]*task
	for i := range tasks {
		if k := &tasks[i]; k.state == toCall {
			if lanes == nil {
				lanes = make([][]*task, t.concurrency())
			}
			lane := maphash.Comparable(laneSeed, [2]string{k.message.ClientID(), k.message.Key}) % uint64(len(lanes))
			lanes[lane] = append(lanes[lane], k)
		}
	}
	if lanes == nil {
		return nil
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var running sync.WaitGroup
	for _, lane := range lanes {
		if len(lane) > 0 {
			running.Go(func() { // ends with its calls, or when ctx does
				defer crash.Contain(laneOwner{t, stop})
				t.callLane(ctx, lane)
			})
		}
	}
	running.Wait()
	return context.Cause(ctx)
}

// A laneOwner is the crash.Owner of a lane.
type laneOwner struct {
	*target
	stop context.CancelCauseFunc
}

func (o laneOwner) Stop(cause error) {
	crash.Log(o.Logger, "rule starts again because of an internal error; please report it", cause)
	o.stop(cause)
}

// callLane calls tasks one after the other. Consecutive points for one series get their first attempt together.
func (t *target) callLane(ctx context.Context, lane []*task) {
	for len(lane) > 0 {
		run := lane[:countForOneSeries(lane)]
		isDone := len(run) > 1 && t.appendPoints(ctx, run) == nil
		for _, k := range run {
			if isDone {
				k.state = ended
			} else {
				t.call(ctx, k)
			}
		}
		lane = lane[len(run):]
	}
}

// call tries a task until it has ended, or ctx has.
func (t *target) call(ctx context.Context, k *task) {
	var id string
	if k.action.Webhook != nil {
		id = "msg_" + rand.Text()
	} else {
		ctx = document.WithTrail(ctx, k.appendHop(nil))
	}
	for pause := (end.Backoff{Longest: object.DefaultLinkRetry}); ctx.Err() == nil; {
		err := t.attempt(ctx, k, id)
		if err == nil {
			k.state, k.err = ended, nil
		}
		if err == nil || ctx.Err() != nil || !t.tryAgain(k, err) {
			return
		}
		wait := pause.Next()
		if refusal, ok := errors.AsType[*end.Refusal](err); ok {
			wait = max(wait, min(refusal.RetryAfter, maxRetryAfter))
		}
		t.OnRetry(k.describe())
		syncs.Sleep(wait, ctx.Done())
	}
}

func (t *target) attempt(ctx context.Context, k *task, id string) error {
	switch {
	case k.service != nil:
		return k.service(ctx, &dialect.Request{Access: t.Access, Payload: k.Payload, Respond: func(string, []byte) {}})
	case k.action.Webhook != nil:
		return t.callers[k.action.Index].Post(ctx, id, k.Lines, k.Payload)
	case k.action.History != nil:
		return t.appendPoints(ctx, []*task{k})
	}
	if err := fleet.MayManage(t.Access, true); err != nil {
		return &end.Refusal{Err: err} // no message has caused it
	}
	f := t.Fleets.Of(t.Host)
	return f.Serve(ctx, len(k.Payload), func() error {
		patch, err := jsondoc.Parse(k.Payload, devicedoc.MaxDepth)
		if err != nil {
			return errcode.Errorf(errcode.Invalid, "cannot use the patch: %v", err)
		}
		_, err = f.Documents.Write(ctx, devicedoc.Edit{Target: devicedoc.Target{Device: k.Target, Name: k.Document}, Patch: patch})
		return err
	})
}
