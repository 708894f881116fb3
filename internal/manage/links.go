package manage

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var linkTable = layout[client.Link]{
	columns: "VHOST NAME SOURCE TARGET STATE NODE MOVED RATE LAG ERROR", key: "NAME",
	row: func(l client.Link) []any {
		source, target := endsOf(l.Spec)
		return []any{l.VirtualHost, l.Name, source, target, l.State, l.Node, l.Moved, l.Rate, l.Lag, presentError(l.LinkProgress)}
	},
}

var flowTable = layout[client.LinkFlow]{
	columns: "DIRECTION EXCHANGE QUEUE STATE MOVED RATE LAG ERROR",
	row: func(f client.LinkFlow) []any {
		return []any{f.Direction, f.Exchange, f.Queue, f.State, f.Moved, f.Rate, f.Lag, presentError(f.LinkProgress)}
	},
}

// presentError returns the last error unless it has passed.
func presentError(p client.LinkProgress) string {
	if p.State != client.LinkRetrying {
		return ""
	}
	return p.Error
}

// endsOf returns the words for the source and the target of a link.
func endsOf(s object.LinkSpec) (source, target string) {
	var filters []string
	for _, t := range s.Topics {
		filters = append(filters, t.SourcePrefix+t.Filter)
	}
	words := func(e object.LinkEnd, otherwise string) string {
		return strings.TrimSpace(cmp.Or(e.Location(), e.VirtualHost) + " " + cmp.Or(e.Queue, e.Exchange, e.Address, e.Topic, otherwise))
	}
	return words(s.Source, strings.Join(filters, ",")), cmp.Or(words(s.Target, ""), "(this broker)")
}

func links() verb {
	const paused, resumed = true, false
	return subject("links", "List, make and pause links to other brokers and web services",
		linkTable.list("links", listed[client.Link]("links"), nil), showLink(), putLink(),
		pauseLink("pause", "Stop a link; its messages wait at the source", paused), pauseLink("resume", "Start a paused link", resumed),
		deleteObject(ofKind(object.KindLink), "LINK", "Delete a link", "rm"))
}

func showLink() verb {
	var onlySpec bool
	return verb{
		use: "show LINK", short: "Show a link with its flows", complete: []completer{objectNames(object.KindLink)},
		example: "  turnstone links show orders\n  turnstone links show orders --spec > orders.json",
		flags: func(set *pflag.FlagSet) {
			set.BoolVar(&onlySpec, "spec", false, "print only the spec as JSON, for put; its secrets are hidden")
		},
		run: func(ctx context.Context, c *call, args []string) error {
			all, err := c.Client.Links(ctx, client.Query{VirtualHost: c.vhost(), Name: "^" + regexp.QuoteMeta(args[0]) + "$", Regex: true})
			n := slices.IndexFunc(all, func(l client.Link) bool { return l.Name == args[0] })
			if err != nil || n < 0 {
				return cmp.Or(err, missing(c.key(object.KindLink, args[0])))
			}
			l := all[n]
			if onlySpec {
				return c.json(l.Spec)
			}
			source, target := endsOf(l.Spec)
			fields := []field{
				{"Name", l.Name}, {"Virtual host", l.VirtualHost}, {"Owner", l.Owner}, {"User", l.Spec.User}, {"Mode", cmp.Or(l.Spec.Mode, object.LinkMove)},
				{"Source", source}, {"Target", target}, {"State", l.State}, {"Node", l.Node},
				{"Moved", l.Moved}, {"Rate", l.Rate}, {"Lag", l.Lag}, {"Refused", l.Refused}, {"Looped", l.Looped},
			}
			fields = appendAside(fields, l.Aside)
			if l.Remaining != nil {
				fields = append(fields, field{"Remaining", *l.Remaining})
			}
			if l.Error != "" {
				fields = append(fields, field{"Last error", l.Error}, field{"Last error at", l.ErrorAt})
			}
			return cmp.Or(c.describe(l, fields...), flowTable.section(c.printer, "Flows", l.Flows))
		},
	}
}

func appendAside(fields []field, a client.Aside) []field {
	if a.SetAside == 0 {
		return fields
	}
	return append(fields, field{"Set aside", a.SetAside}, field{"Set aside in", strings.Join(a.SetAsideIn, ", ")})
}

// linkFlags are the flags that make a link, or change its spec.
type linkFlags struct {
	file, queue, toQueue, user string
	from, to, topics           []string
	once                       bool
}

func putLink() verb {
	var e edit
	var f linkFlags
	return verb{
		use: "put LINK [SPEC]", short: "Create or replace a link", aliases: []string{"set", "declare", "add"},
		long: "SPEC is an object in JSON or YAML, as in the admin API. The flags change it, and are enough for a simple link.\n" +
			"An end without a URL is this broker. Other users of a machine can read a command line: put passwords into a --file.\n" +
			"The link connects in the background: \"links show\" has its state and its last error.",
		example: "  turnstone links put orders --queue orders --to amqp://app:secret@dc2.example.com --to-queue orders\n" +
			"  turnstone links put cloud --topic 'plant/#' --to mqtts://mqtt.example.com\n  turnstone links put hook --file hook.yaml",
		flags: func(set *pflag.FlagSet) {
			set.StringVar(&f.file, "file", "", "read SPEC from `FILE`; - is standard input")
			set.StringArrayVar(&f.from, "from", nil, "`URL` of the source, with its login; repeatable")
			set.StringArrayVar(&f.to, "to", nil, "`URL` of the target, with its login; repeatable")
			set.StringVar(&f.queue, "queue", "", "read the queue `NAME` at the source")
			set.StringVar(&f.toQueue, "to-queue", "", "fill the queue `NAME` at the target (default: messages keep their exchange and key, or their topic)")
			set.StringArrayVar(&f.topics, "topic", nil, "read the topics of `FILTER` at the source; repeatable")
			set.StringVar(&f.user, "link-user", "", "act with the permissions of the user `NAME` (default that of SPEC, or the one who logs in)")
			set.BoolVar(&f.once, "once", false, "move the messages that wait, and then delete the link")
			e.addDiscard(set)
			e.addFlags(set)
		},
		run: func(ctx context.Context, c *call, args []string) error {
			spec, err := readSpec[object.LinkSpec](c, object.KindLink, f.file, args[1:])
			if err == nil {
				err = f.change(&spec)
			}
			if err != nil {
				return Usage(err)
			}
			spec.User = cmp.Or(f.user, spec.User, c.User)
			return e.put(ctx, c, c.key(object.KindLink, args[0]), spec)
		},
	}
}

func (f *linkFlags) change(s *object.LinkSpec) error {
	if len(f.from) > 0 {
		if err := s.Source.SetURLs(f.from...); err != nil {
			return fmt.Errorf("--from: %w", err)
		}
	}
	if len(f.to) > 0 {
		if err := s.Target.SetURLs(f.to...); err != nil {
			return fmt.Errorf("--to: %w", err)
		}
	}
	s.Source.Queue, s.Target.Queue = cmp.Or(f.queue, s.Source.Queue), cmp.Or(f.toQueue, s.Target.Queue)
	for _, filter := range f.topics {
		s.Topics = append(s.Topics, object.LinkTopic{Filter: filter})
	}
	if f.once {
		s.Mode = object.LinkOnce
	}
	return nil
}

func pauseLink(name, short string, paused bool) verb {
	return changeSpec(object.KindLink, name+" LINK", short, func(s *object.LinkSpec) {
		s.Paused = paused
		s.Held = s.Held && paused
	})
}
