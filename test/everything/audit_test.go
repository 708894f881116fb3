package everything

import (
	"context"
	"fmt"
	"strings"
	"time"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
)

func subQueue(queue string) string { return queue + "/$DeadLetterQueue" }

func (f *flow) stateOf(ctx context.Context, queue string) (admin.QueueState, error) {
	details, err := f.admin().Queue(ctx, "/", queue)
	if err != nil {
		err = fmt.Errorf("show queue %s: %w", queue, err)
	}
	return details.Queue.QueueState, err
}

// deletions returns the counts of the fates that delete a message.
func deletions(n admin.Fates) map[string]uint64 {
	return map[string]uint64{
		"expired": n.Expired, "overflowed": n.Overflowed, "rejected": n.Rejected, "purged": n.Purged, "replaced": n.Replaced, "filtered": n.Filtered, "ended": n.Ended,
	}
}

// checkFates returns a final error if a queue has deleted messages by a fate that the flow has not asked for.
func (f *flow) checkFates(ctx context.Context) error {
	for _, queue := range f.queues {
		q, err := f.stateOf(ctx, queue)
		if err != nil {
			return err
		}
		for fate, n := range deletions(q.Fates) {
			if n > 0 && !f.asked[fate] {
				return final{fmt.Errorf("queue %s counts %d messages as %s, which the test has not asked for; %v", queue, n, fate, f.account.missing())}
			}
		}
	}
	return nil
}

// peek returns the bodies of a queue's messages.
func (f *flow) peek(ctx context.Context, queue string) (bodies []string, _ error) {
	for from := uint64(0); ; {
		page, err := f.admin().Peek(ctx, admin.PeekRequest{VirtualHost: "/", Queue: queue, From: from, Count: 1000})
		if err != nil {
			return nil, fmt.Errorf("peek at %s: %w", queue, err)
		}
		for _, m := range page.Messages {
			bodies = append(bodies, bodyOf(m.Payload))
		}
		if from = page.Next; from == 0 {
			return bodies, nil
		}
	}
}

// waitIn checks that every confirmed message is received, or waits in one of some queues.
func (f *flow) waitIn(queues ...string) func(context.Context) error {
	return func(ctx context.Context) error {
		var waiting []string
		var problems []error // a sub-queue does not exist before its first message
		for _, queue := range queues {
			bodies, err := f.peek(ctx, queue)
			waiting = append(waiting, bodies...)
			if err != nil {
				problems = append(problems, err)
			}
		}
		if err := f.account.missing(waiting...); err != nil {
			return fmt.Errorf("in %v, %w %v", queues, err, problems)
		}
		return nil
	}
}

// covers checks a number of waiting messages that the broker cannot list.
func (f *flow) covers(place string, waiting int) error {
	if owed := f.account.count(isOwed); waiting < owed {
		return fmt.Errorf("%d confirmed messages are missing: %s has %d of %d", owed-waiting, place, waiting, owed)
	}
	return nil
}

// keeps awaits that the flow's messages are kept, both before and after the restart.
func (f *flow) keeps(check func(context.Context) error) {
	f.enter(resting)
	f.await("find the messages", check)
	f.enter(restarted)
	f.await("find the messages after the restart", check)
}

// counts awaits that a queue counts, by one fate, every confirmed message and none twice.
func (f *flow) counts(queue string, fate func(admin.Fates) uint64) {
	f.enter(auditing)
	f.await("count the fates of "+queue, func(ctx context.Context) error {
		q, err := f.stateOf(ctx, queue)
		least, most := f.account.count(func(e *entry) bool { return e.confirmed || e.received }), f.account.count(isSent)
		if n := int(fate(q.Fates)); err == nil && (n < least || n > most) {
			return fmt.Errorf("the count is %d, and must be from %d to %d", n, least, most)
		}
		return err
	})
}

// countsReceived awaits that an emptied queue has exactly one acknowledgement for each received message. Nothing that may
// repeat a message, such as a link, may lie before the queue.
func (f *flow) countsReceived(queue string) {
	f.enter(auditing)
	f.await("count the acknowledgements of "+queue, func(ctx context.Context) error {
		q, err := f.stateOf(ctx, queue)
		if received := f.account.count(isReceived); err == nil && int(q.Fates.Acknowledged) != received {
			return fmt.Errorf("the count is %d, but %d messages were received", q.Fates.Acknowledged, received)
		}
		return err
	})
}

// describeQueues returns the state of the flow's queues, for the report of a failure.
func (f *flow) describeQueues() string {
	ctx, cancel := context.WithTimeout(f.ctx, 5*time.Second)
	defer cancel()
	var text strings.Builder
	for _, queue := range f.queues {
		q, err := f.stateOf(ctx, queue)
		fmt.Fprintf(&text, "%+v %v\n", q, err)
	}
	if err := f.lastError.Load(); err != nil {
		fmt.Fprintln(&text, "the last error of a consumer:", *err)
	}
	return text.String()
}
