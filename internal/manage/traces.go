package manage

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/console"
)

var traceTable = layout[entry[object.TraceSpec]]{
	columns: "VHOST NAME CLIENT USER NETWORK TOPIC STATE UNTIL", key: "NAME",
	row: func(t entry[object.TraceSpec]) []any {
		s := t.Spec
		return []any{t.VirtualHost, t.Name, s.ClientID, s.User, s.Network, s.Topic, s.State(time.Now()), s.Until}
	},
}

// followInterval is how often a trace is read while it is followed.
const followInterval = 250 * time.Millisecond

func traces() verb {
	return subject("traces", "Record why the messages of a client or a topic arrive, or do not",
		traceTable.list("traces", entries[object.TraceSpec](object.KindTrace), nil), startTrace(), showTrace(),
		changeSpec(object.KindTrace, "stop TRACE", "End a trace, and keep its records", func(s *object.TraceSpec) { s.Stop(time.Now()) }),
		deleteObject(ofKind(object.KindTrace), "TRACE", "Delete a trace with its records", "rm"))
}

func startTrace() verb {
	var e edit
	var spec object.TraceSpec
	lasts := 10 * time.Minute
	return verb{
		use: "start TRACE", short: "Begin to record", aliases: []string{"add"},
		long:    "The trace records what matches all of --client, --client-user, --network and --topic. \"traces show\" prints its records.",
		example: "  turnstone traces start pump --client pump-7\n  turnstone traces start alarms --topic 'alarms/#' --for 1h",
		flags: func(set *pflag.FlagSet) {
			set.StringVar(&spec.ClientID, "client", "", "the MQTT client with `ID`")
			set.StringVar(&spec.User, "client-user", "", "the clients of the user `NAME`")
			set.StringVar(&spec.Network, "network", "", "the clients at `ADDRESS[/BITS]`")
			set.StringVar(&spec.Topic, "topic", "", "the messages of `FILTER`, which routing keys match too")
			set.Func("for", "record for `DURATION`, at most 24h", durationFlag(&lasts))
			set.IntVar(&spec.PayloadBytes, "payload-bytes", 128, "record the first `N` bytes of each payload")
			e.addFlags(set)
		},
		run: func(ctx context.Context, c *call, args []string) error {
			if lasts <= 0 {
				return Usagef("--for: want a duration such as 30m")
			}
			spec.Until = time.Now().Add(lasts).UTC().Truncate(time.Millisecond)
			return e.put(ctx, c, c.key(object.KindTrace, args[0]), spec)
		},
	}
}

func showTrace() verb {
	var follows bool
	return verb{
		use: "show TRACE", short: "Print the records of a trace", complete: []completer{objectNames(object.KindTrace)}, timeout: noTimeout,
		example: "  turnstone traces show pump --follow",
		flags: func(set *pflag.FlagSet) {
			set.BoolVarP(&follows, "follow", "f", false, "go on with new records until Ctrl-C")
		},
		run: func(ctx context.Context, c *call, args []string) error {
			ctx, stop := untilInterrupted(ctx)
			defer stop()
			for after, isEmpty := "", true; ; {
				page, err := c.Client.Trace(ctx, c.vhost(), args[0], after)
				if after = page.Next; page.Lost > 0 {
					c.remark("newer records have overwritten %s", count(int(page.Lost), "record"))
				}
				for _, r := range page.Records {
					err = cmp.Or(err, c.report(r, "%s", console.Visible(describeRecord(r))))
				}
				if isEmpty = isEmpty && len(page.Records) == 0; isEmpty && err == nil && !follows {
					c.remark("the trace has no records; with a dialect, it needs the broker's form of client ids and topics")
				}
				switch {
				case follows && ctx.Err() != nil:
					return nil
				case err != nil || !page.More && !follows:
					return err
				case !page.More:
					select {
					case <-ctx.Done():
					case <-time.After(followInterval):
					}
				}
			}
		},
	}
}

func describeRecord(r object.TraceRecord) string {
	words := []string{r.Time.Local().Format("15:04:05.000"), fmt.Sprintf("%-9s", r.Event), cmp.Or(r.ClientID, r.User, r.Address, "(broker)")}
	if r.Topic != "" {
		words = append(words, r.Topic)
	}
	if words = append(words, r.Detail); len(r.Payload) < r.Size && len(r.Payload) > 0 {
		words = append(words, fmt.Sprintf("%q… of %d bytes", r.Payload, r.Size))
	} else if len(r.Payload) > 0 {
		words = append(words, strconv.Quote(string(r.Payload)))
	}
	return strings.Join(words, "  ")
}
