package manage

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var queueTable = layout[client.Queue]{
	columns: "VHOST NAME TYPE READY UNACKED BYTES CONSUMERS IN/S=rates.publish OUT/S=rates.deliver FEATURES POLICY", key: "NAME",
	row: func(q client.Queue) []any {
		return []any{q.VirtualHost, q.Name, q.Type, q.Ready, q.Unacked, size(q.Bytes), q.Consumers, q.Rates.Publish, q.Rates.Deliver, queueFeatures(q), q.Policy}
	},
}

func queueFeatures(q client.Queue) []string {
	return enabled(map[string]bool{"durable": q.Spec.Durable, "auto-delete": q.Spec.AutoDelete, "exclusive": q.Exclusive, "session": q.Session, "sub-queue": q.Parent != ""})
}

func queues() verb {
	list := queueTable.list("queues", listed[client.Queue]("queues"), withSessions)
	list.example = "  turnstone queues --sort ready -r --limit 10\n  turnstone queues --name '^orders' --regex -o json"
	return subject("queues", "List, declare and delete queues; get, move, return and purge their messages", list,
		showQueue(), declareQueue(), deleteQueues(), purgeQueues(), getMessages(), moveMessages(), returnMessages(),
		peekMessages(), cancelMessages(), takeDeferred(), renewLocks(), settleLocks(), listGroups(), groupState())
}

func withSessions(set *pflag.FlagSet, q *client.Query) {
	set.BoolVar(&q.Sessions, "sessions", false, "include those of MQTT sessions")
}

func showQueue() verb {
	return verb{
		use: "show QUEUE", short: "Show a queue with its consumers and bindings", complete: []completer{queueNames},
		run: withNamed((*client.Client).Queue, func(_ context.Context, c *call, d client.QueueDetails) error {
			q, pending := d.Queue, ""
			if q.DeadLetters > 0 {
				pending = fmt.Sprint(q.DeadLetters, " pending")
			}
			sub := q.SubQueue
			if sub != "" {
				sub += " with " + count(q.SubQueueMessages, "message")
			}
			var states any = ""
			if q.StateBytes > 0 {
				states = size(q.StateBytes)
			}
			if err := c.describe(d,
				field{"Name", q.Name}, field{"Virtual host", q.VirtualHost}, field{"Type", q.Type}, field{"Features", queueFeatures(q)},
				field{"Owner", q.Owner}, field{"Leader", q.Leader}, field{"Arguments", q.Spec.Arguments}, field{"Policy", q.Policy}, field{"Operator policy", q.OperatorPolicy},
				field{"In force", q.Effective}, field{"Ready", q.Ready}, field{"Unacknowledged", q.Unacked}, field{"Dead letters", pending},
				field{"Scheduled", unlessZero(q.Scheduled)}, field{"Deferred", unlessZero(q.Deferred)}, field{"Retrying", unlessZero(q.Retrying)}, field{"Sub-queue", sub},
				field{"Bytes", size(q.Bytes)}, field{"States in memory", states},
				field{"Published", q.Published}, field{"Delivered", q.Delivered},
				field{"Acknowledged", q.Fates.Acknowledged}, field{"Passed on", unlessZero(q.Fates.PassedOn)}, field{"Set aside", unlessZero(q.Fates.SetAside)},
				field{"Expired", unlessZero(q.Fates.Expired)}, field{"Overflowed", unlessZero(q.Fates.Overflowed)}, field{"Rejected", unlessZero(q.Fates.Rejected)},
				field{"Purged", unlessZero(q.Fates.Purged)}, field{"Replaced", unlessZero(q.Fates.Replaced)}, field{"Filtered", unlessZero(q.Fates.Filtered)},
				field{"Ended", unlessZero(q.Fates.Ended)},
			); err != nil {
				return err
			}
			if n := q.DeadLetters + q.SubQueueMessages; n > 0 {
				c.remark("warning: the queue has set %s aside: see \"turnstone queues return --help\"", count(n, "message"))
			}
			for _, warning := range d.Warnings {
				c.remark("warning: %s", warning)
			}
			return cmp.Or(consumerTable.section(c.printer, "Consumers", d.Consumers), bindingTable.section(c.printer, "Bindings", d.Bindings))
		}),
	}
}

// unlessZero returns the value of a field that most queues do not need.
func unlessZero[N int | uint64](n N) any {
	if n == 0 {
		return ""
	}
	return n
}

func declareQueue() verb {
	var spec object.QueueSpec
	var kind string
	return verb{
		use: "declare QUEUE", short: "Create a queue, unless an equal one exists", aliases: []string{"add", "create"},
		example: "  turnstone queues declare orders --arg x-max-length=10000 --arg x-dead-letter-exchange=failed",
		flags: func(set *pflag.FlagSet) {
			set.Var(OneOf(&kind, object.QueueTypes...), "type", "`TYPE`: classic or quorum (default that of the virtual host)")
			set.BoolVar(&spec.Durable, "durable", true, "keep the queue over a restart")
			set.BoolVar(&spec.AutoDelete, "auto-delete", false, "delete the queue when its last consumer leaves")
			set.Var(settingsFlag{argumentsFlag: argumentsFlag{&spec.Arguments}}, "arg", "an argument"+argumentsHelp)
		},
		run: func(ctx context.Context, c *call, args []string) error {
			if kind != "" {
				argumentsFlag{&spec.Arguments}.add(object.QueueType, kind)
			}
			d, err := c.Client.DeclareQueue(ctx, c.vhost(), args[0], spec)
			if err != nil {
				return err
			}
			return c.reportDeclared(d, c.named("queue", d.Name))
		},
	}
}

// named returns the words for an object in the call's virtual host.
func (c *call) named(noun, name string) string {
	return fmt.Sprintf("%s %q in vhost %q", noun, name, c.vhost())
}

func (c *call) reportDeclared(d client.Declared, what string) error {
	if d.Created {
		return c.report(d, "created %s", what)
	}
	return c.report(d, "%s exists already", what)
}

// A removal is the result of a command that removes a queue, an exchange, a session or messages.
type removal struct {
	VirtualHost string `json:"vhost"`
	Name        string `json:"name"`
	Messages    int    `json:"messages"`
	Bindings    int    `json:"bindings,omitempty"`
}

// forEach runs do for each name until one fails. With ifExists, a missing object is no failure.
func (c *call) forEach(names []string, ifExists bool, do func(name string) error) error {
	for _, name := range names {
		switch err := do(name); {
		case ifExists && client.HasStatus(err, http.StatusNotFound):
			c.remark("%v", c.explain(err))
		case err != nil:
			return err
		}
	}
	return nil
}

func deleteQueues() verb {
	var on client.Conditions
	return deleteEach(verb{
		use: "delete QUEUE...", short: "Delete queues with their messages", complete: []completer{queueNames},
		flags: func(set *pflag.FlagSet) {
			set.BoolVar(&on.IfEmpty, "if-empty", false, "fail if the queue has messages")
			set.BoolVar(&on.IfUnused, "if-unused", false, "fail if the queue has consumers")
		},
	}, "queue", func(ctx context.Context, c *call, name string) error {
		r, err := c.Client.DeleteQueue(ctx, c.vhost(), name, on)
		if err != nil {
			return err
		}
		return c.report(removal{VirtualHost: c.vhost(), Name: name, Messages: r.Messages}, "deleted %s with %s", c.named("queue", name), count(r.Messages, "message"))
	})
}

func purgeQueues() verb {
	return verb{
		use: "purge QUEUE...", short: "Remove the ready messages of queues", complete: []completer{queueNames},
		run: func(ctx context.Context, c *call, args []string) error {
			return c.forEach(args, false, func(name string) error {
				r, err := c.Client.Purge(ctx, c.vhost(), name)
				if err != nil {
					return err
				}
				return c.report(removal{VirtualHost: c.vhost(), Name: name, Messages: r.Messages}, "purged %s from %s", count(r.Messages, "message"), c.named("queue", name))
			})
		},
	}
}

func getMessages() verb {
	var r client.GetRequest
	var ack, reject bool
	return verb{
		use: "get QUEUE", short: "Print the first messages of a queue", complete: []completer{queueNames}, formats: []format{formatRaw},
		long:    "The messages stay in the queue, marked as redelivered. With --ack or --reject the broker removes them before they are printed.",
		example: "  turnstone queues get orders --count 10\n  turnstone queues get orders -o raw > order.bin",
		flags: func(set *pflag.FlagSet) {
			set.IntVarP(&r.Count, "count", "n", 1, "print at most `N` messages, up to 10000")
			set.BoolVar(&ack, "ack", false, "remove the messages")
			set.BoolVar(&reject, "reject", false, "remove the messages as dead letters")
		},
		run: func(ctx context.Context, c *call, args []string) error {
			switch {
			case r.Count < 1:
				return Usagef("--count: want 1 or more")
			case ack && reject:
				return Usagef("give --ack or --reject, not both")
			case ack:
				r.AckMode = client.Ack
			case reject:
				r.AckMode = client.Reject
			}
			r.VirtualHost, r.Queue = c.vhost(), args[0]
			messages, err := c.Client.Get(ctx, r)
			if err != nil {
				return err
			}
			for _, m := range messages {
				if err := c.message(m, time.Time{}); err != nil {
					return err
				}
			}
			if len(messages) == 0 {
				c.remark("%s has no ready messages", c.named("queue", r.Queue))
			} else if ack || reject {
				c.remark("removed %s from %s", count(len(messages), "message"), c.named("queue", r.Queue))
			}
			return nil
		},
	}
}

func moveMessages() verb {
	var r client.MoveRequest
	return verb{
		use: "move FROM TO", short: "Move the ready messages of a queue to another", complete: []completer{queueNames, queueNames}, timeout: noTimeout,
		example: "  turnstone queues move orders-failed orders",
		flags: func(set *pflag.FlagSet) {
			set.IntVarP(&r.Count, "count", "n", 0, "move at most `N` messages (default all)")
			set.BoolVar(&r.Overflow, "overflow", false, "let the target drop its oldest messages or replace last values, instead of stopping")
		},
		run: func(ctx context.Context, c *call, args []string) error {
			if c.given("count") && r.Count < 1 {
				return Usagef("--count: want 1 or more")
			}
			r.VirtualHost, r.From, r.To = c.vhost(), args[0], args[1]
			moved, err := c.Client.Move(ctx, r)
			if err != nil {
				return err
			}
			err = c.report(moved, "moved %s from queue %q to %s", count(moved.Messages, "message"), r.From, c.named("queue", r.To))
			if moved.Problem != "" {
				return fmt.Errorf("the move stopped, and the other messages are still in queue %q: %s", r.From, moved.Problem)
			}
			return err
		},
	}
}
