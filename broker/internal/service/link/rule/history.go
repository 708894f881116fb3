package rule

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/history"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
)

// countForOneSeries returns how many of the first tasks can be one append; at least one.
func countForOneSeries(tasks []*task) (n int) {
	const maxPoints, maxValueBytes = history.MaxAppendPoints, history.MaxAppendBytes / 2 // the rest is for what points count beside their values
	for bytes := 0; n < min(len(tasks), maxPoints); n++ {
		k := tasks[n]
		if bytes += len(k.Payload); k.action.History == nil || k.action != tasks[0].action && k.action.History.Retention != nil || k.Target != tasks[0].Target || bytes > maxValueBytes {
			break
		}
	}
	return max(n, 1)
}

// appendPoints appends the outputs of tasks to the series that they share.
func (t *target) appendPoints(ctx context.Context, tasks []*task) error {
	if err := fleet.MayManage(t.Access, true); err != nil {
		return &end.Refusal{Err: err} // no message has caused it
	}
	points := make([]history.Point, len(tasks))
	for i, k := range tasks {
		points[i].Millis, points[i].Value = t.senderOf(k.message).Time, string(k.Payload)
	}
	a := history.Append{Key: tasks[0].Target, Points: points, Retention: (*history.Retention)(tasks[0].action.History.Retention)}
	_, err := t.Fleets.Of(t.client.Host()).History.Append(ctx, a)
	return err
}
