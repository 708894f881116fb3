package manage

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/console"
)

func peekMessages() verb {
	var r client.PeekRequest
	var states []string
	var group string
	return verb{
		use: "peek QUEUE", short: "Print messages by sequence number, without consuming them", complete: []completer{queueNames}, formats: []format{formatRaw},
		example: "  turnstone queues peek orders --state scheduled\n  turnstone queues peek 'orders/$DeadLetterQueue' --from 500 -n 100",
		flags: func(set *pflag.FlagSet) {
			set.IntVarP(&r.Count, "count", "n", 10, "print at most `N` messages")
			set.Uint64Var(&r.From, "from", 0, "begin at the sequence `NUMBER`")
			set.StringSliceVar(&states, "state", nil, "only these `STATES`: ready, delivered, retrying, deferred, scheduled, pending")
			set.StringVar(&group, "group", "", "only the exclusive `GROUP`")
		},
		run: func(ctx context.Context, c *call, args []string) error {
			if r.Count < 1 {
				return Usagef("--count: want 1 or more")
			}
			for _, s := range states {
				r.States = append(r.States, client.MessageState(s))
			}
			if c.given("group") {
				r.Group = &group
			}
			r.VirtualHost, r.Queue = c.vhost(), args[0]
			return c.peek(ctx, r)
		},
	}
}

// peek prints messages until it has the request's count, or the queue has no more.
func (c *call) peek(ctx context.Context, r client.PeekRequest) error {
	wanted := r.Count
	for more := true; more; {
		page, err := c.Client.Peek(ctx, r)
		if err = cmp.Or(err, c.queuedMessages(page.Messages)); err != nil {
			return err
		}
		r.From, r.Count = page.Next, r.Count-len(page.Messages)
		more = r.From != 0 && r.Count > 0
	}
	if r.Count == wanted {
		c.remark("%s has no such messages", c.named("queue", r.Queue))
	}
	return nil
}

// queuedMessages is message for messages with their places in a queue.
func (p printer) queuedMessages(all []client.QueuedMessage) (err error) {
	for i := 0; i < len(all) && err == nil; i++ {
		if m := all[i]; p.format == formatJSON {
			err = p.json(m)
		} else {
			err = p.showMessage(m.Message, time.Time{}, append(placeOf(m), properties(m.Message)...))
		}
	}
	return err
}

func placeOf(m client.QueuedMessage) []console.Property {
	place := []console.Property{{Name: "sequence", Value: exact(m.Sequence)}, {Name: "state", Value: string(m.State)}}
	if !m.Due.IsZero() {
		place = append(place, console.Property{Name: "due", Value: exact(m.Due)})
	}
	if l := m.Lock; l != nil {
		place = append(place, console.Property{Name: "lock-token", Value: l.Token}, console.Property{Name: "locked-until", Value: exact(l.Until)})
	}
	return place
}

func parseSequences(args []string) (numbers []uint64, err error) {
	for _, text := range args {
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return nil, Usagef("%q is no sequence number", text)
		}
		numbers = append(numbers, n)
	}
	return numbers, nil
}

func cancelMessages() verb {
	return verb{
		use: "cancel QUEUE SEQUENCE...", short: "Remove scheduled messages", complete: []completer{queueNames},
		example: "  turnstone queues peek orders --state scheduled   # prints the sequence numbers\n  turnstone queues cancel orders 17 18",
		run: func(ctx context.Context, c *call, args []string) error {
			numbers, err := parseSequences(args[1:])
			if err != nil {
				return err
			}
			r, err := c.Client.Cancel(ctx, client.CancelRequest{VirtualHost: c.vhost(), Queue: args[0], Sequences: numbers})
			if err != nil {
				return err
			}
			err = c.report(r, "cancelled %s in %s", count(r.Messages, "message"), c.named("queue", args[0]))
			if r.Messages < len(numbers) {
				return fmt.Errorf("%d of the numbers named no scheduled message", len(numbers)-r.Messages)
			}
			return err
		},
	}
}

func takeDeferred() verb {
	return verb{
		use: "take QUEUE SEQUENCE...", short: "Lock and print deferred messages", complete: []completer{queueNames},
		long:    "Each message has a lock-token for \"turnstone queues settle\". When its lock ends, it is deferred again.",
		example: "  turnstone queues peek orders --state deferred   # prints the sequence numbers\n  turnstone queues take orders 17",
		run: func(ctx context.Context, c *call, args []string) error {
			numbers, err := parseSequences(args[1:])
			if err != nil {
				return err
			}
			messages, err := c.Client.TakeDeferred(ctx, client.DeferredRequest{VirtualHost: c.vhost(), Queue: args[0], Sequences: numbers})
			return cmp.Or(err, c.queuedMessages(messages))
		},
	}
}

// errLost returns the error for the tokens of locks that had ended; nil for none.
func errLost(tokens []string) error {
	if len(tokens) == 0 {
		return nil
	}
	return fmt.Errorf("these locks had ended: %s", strings.Join(tokens, ", "))
}

func renewLocks() verb {
	return verb{
		use: "renew QUEUE TOKEN...", short: "Extend the locks of messages", complete: []completer{queueNames},
		example: "  turnstone queues take orders 17   # prints the token\n  turnstone queues renew orders TOKEN",
		run: func(ctx context.Context, c *call, args []string) error {
			r, err := c.Client.Renew(ctx, client.RenewRequest{VirtualHost: c.vhost(), Queue: args[0], Tokens: args[1:]})
			if err != nil {
				return err
			}
			return cmp.Or(c.report(r, "renewed %s in %s", count(len(r.Locks), "lock"), c.named("queue", args[0])), errLost(r.Lost))
		},
	}
}

func settleLocks() verb {
	return verb{
		use: "settle QUEUE OUTCOME TOKEN...", short: "Settle locked messages", complete: []completer{queueNames},
		long:    "OUTCOME is complete, abandon (the delivery has failed), release (it does not count), defer or dead-letter.",
		example: "  turnstone queues take orders 17   # prints the token\n  turnstone queues settle orders complete TOKEN",
		run: func(ctx context.Context, c *call, args []string) error {
			r, err := c.Client.Settle(ctx, client.SettleRequest{VirtualHost: c.vhost(), Queue: args[0], Outcome: client.Outcome(args[1]), Tokens: args[2:]})
			if err != nil {
				return err
			}
			return cmp.Or(c.report(r, "settled %s in %s", count(r.Messages, "message"), c.named("queue", args[0])), errLost(r.Lost))
		},
	}
}

var groupTable = layout[string]{columns: "GROUP", key: "GROUP", row: func(name string) []any { return []any{name} }}

func listGroups() verb {
	return verb{
		use: "groups QUEUE", short: "List the exclusive groups that have ready messages or a state", complete: []completer{queueNames}, formats: []format{formatName},
		run: func(ctx context.Context, c *call, args []string) error {
			return groupTable.show(c.printer, selection{}, func(yield func(string) error) error {
				const pageSize = 1000
				for skip := 0; ; {
					page, err := c.Client.Groups(ctx, c.vhost(), args[0], skip, pageSize)
					if err = cmp.Or(err, eachOf(page.Groups)(yield)); err != nil || page.Next == 0 {
						return err
					}
					skip = page.Next
				}
			}, "no groups found")
		},
	}
}

func groupState() verb {
	var file string
	var remove bool
	return verb{
		use: "state QUEUE GROUP [STATE]", short: "Print, set or remove the state of an exclusive group", complete: []completer{queueNames}, formats: []format{formatRaw},
		example: "  turnstone queues state orders customer-7\n  turnstone queues state orders customer-7 '{\"step\": 2}'",
		flags: func(set *pflag.FlagSet) {
			set.StringVarP(&file, "file", "f", "", "set the state from `FILE`; - is standard input")
			set.BoolVar(&remove, "remove", false, "remove the state")
		},
		run: func(ctx context.Context, c *call, args []string) (err error) {
			queue, group, given := args[0], args[1], args[2:]
			var state []byte
			switch {
			case len(given) > 0 && file != "", remove && (len(given) > 0 || file != ""):
				return Usagef("give only one of STATE, --file and --remove")
			case remove:
				if err := c.Client.RemoveGroupState(ctx, c.vhost(), queue, group); err != nil {
					return err
				}
				return c.report(struct{}{}, "removed the state of group %q of %s", group, c.named("queue", queue))
			case len(given) > 0:
				state = []byte(given[0])
			case file != "":
				state, err = c.readFile(file)
			default:
				return c.printGroupState(ctx, queue, group)
			}
			if err != nil {
				return Usage(err)
			}
			return c.setGroupState(ctx, queue, group, state)
		},
	}
}

func (c *call) setGroupState(ctx context.Context, queue, group string, state []byte) error {
	var s client.GroupState
	s.State, s.Encoding = client.Encode(state)
	if err := c.Client.SetGroupState(ctx, c.vhost(), queue, group, s); err != nil {
		return err
	}
	return c.report(struct{}{}, "set the state of group %q of %s", group, c.named("queue", queue))
}

func (c *call) printGroupState(ctx context.Context, queue, group string) error {
	s, err := c.Client.GroupState(ctx, c.vhost(), queue, group)
	if err != nil {
		return err
	}
	if c.format != formatRaw {
		if s.Encoding == client.Base64 && c.format != formatJSON {
			c.remark("the state is no text: this is its base64, and -o raw prints its bytes")
		}
		return c.report(s, "%s", s.State)
	}
	state, err := s.Encoding.Decode(s.State)
	if err == nil {
		_, err = c.out.Write(state)
	}
	return err
}
