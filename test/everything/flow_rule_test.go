package everything

import (
	"context"
	"errors"
	"slices"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func init() { flows["rule"] = rule }

// rule has a rule whose statement fails on every message, or whose queue is missing.
func rule(f *flow) {
	name, topic := f.own("rule"), f.own("topic")
	store := func(fields string) {
		action := object.RuleAction{Queue: &object.RuleEnqueue{Name: f.own("results"), Payload: "${payload}"}}
		f.apply(object.KindRule, name, object.RuleSpec{User: serviceUser, SQL: "SELECT " + fields + ` FROM "` + topic + `"`, Actions: []object.RuleAction{action}})
	}
	backlog := object.RuleQueuePrefix + name
	keeper := backlog
	if choose(f, "failing statement", "missing queue") == "missing queue" {
		store("payload")
	} else {
		keeper = subQueue(backlog)
		f.queue("results", nil)
		store("payload, payload.field AS field") // no body is JSON
	}
	f.await("start the rule", func(ctx context.Context) error {
		all, err := f.admin().Rules(ctx, admin.Query{Name: name})
		if err == nil && !slices.ContainsFunc(all, func(r admin.Rule) bool { return r.State == admin.RuleRunning }) {
			return errors.New("the rule does not run")
		}
		return err
	})
	f.queues = append(f.queues, backlog)
	f.enter(loading)
	f.publish(message{key: topic})
	f.keeps(f.waitIn(keeper))
	f.enter(recovering)
	store("payload")
	f.drain(f.queue("results", nil), f.returning(backlog))
}
