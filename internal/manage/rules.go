package manage

import (
	"context"
	"strings"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/spec"
)

// Roles and topic policies have nested rules, so their commands take a whole spec as JSON.

func roles() verb {
	return rules[object.RoleSpec]{
		kind: object.KindRole, noun: "role", plural: "roles", example: `pumps '{"users": ["pump-*"], "topics": [{"filter": "plant/%u/#", "publish": true}]}'`,
		table: layout[entry[object.RoleSpec]]{
			columns: "VHOST NAME USERS PRIORITY CONFIGURE WRITE READ TOPIC-RULES ROLES", key: "NAME",
			row: func(r entry[object.RoleSpec]) []any {
				s := r.Spec
				return []any{r.VirtualHost, r.Name, strings.Join(s.Users, ","), s.Priority, s.Configure, s.Write, s.Read, len(s.Topics), assignedNames(s.Roles)}
			},
		},
	}.subject()
}

func topicPolicies() verb {
	return rules[object.TopicPolicySpec]{
		kind: object.KindTopicPolicy, noun: "topic policy", plural: "topic policies", example: `small '{"filter": "plant/#", "maxPayloadBytes": 4096}'`,
		table: layout[entry[object.TopicPolicySpec]]{
			columns: "VHOST NAME FILTER PRIORITY", key: "NAME",
			row: func(p entry[object.TopicPolicySpec]) []any {
				return []any{p.VirtualHost, p.Name, p.Spec.Filter, p.Spec.Priority}
			},
		},
	}.subject()
}

// rules are the commands for a kind of object whose spec is an S.
type rules[S any] struct {
	kind                  object.Kind
	noun, plural, example string
	table                 layout[entry[S]]
}

func (r rules[S]) name() string { return strings.ReplaceAll(r.plural, " ", "-") }

func (r rules[S]) subject() verb {
	return subject(r.name(), "List, set and delete "+r.plural, r.table.list(r.plural, entries[S](r.kind), nil), r.show(), r.set(),
		deleteObject(ofKind(r.kind), "NAME", "Delete a "+r.noun, "rm"))
}

func (r rules[S]) show() verb {
	return verb{
		use: "show NAME", short: "Print the spec of a " + r.noun + " as JSON, for set", complete: []completer{objectNames(r.kind)},
		run: func(ctx context.Context, c *call, args []string) error {
			spec, err := existing[S](ctx, c, c.key(r.kind, args[0]))
			if err != nil {
				return err
			}
			return c.json(spec)
		},
	}
}

func (r rules[S]) set() verb {
	var e edit
	var file string
	return verb{
		use: "set NAME [SPEC]", short: "Create or replace a " + r.noun, aliases: []string{"declare", "add"},
		long: "SPEC is JSON or YAML, with the fields of the admin API.", example: "  turnstone " + r.name() + " set " + r.example,
		flags: func(set *pflag.FlagSet) {
			set.StringVar(&file, "file", "", "`FILE` with the spec; - is standard input")
			e.addFlags(set)
		},
		run: func(ctx context.Context, c *call, args []string) error {
			text, err := c.textOf("SPEC", args[1:], file)
			if err != nil {
				return err
			}
			var s *S
			if err := spec.Decode(text, &s); err != nil {
				return Usagef("SPEC: %w", err)
			}
			if s == nil {
				return Usagef("SPEC is empty: give {} for a %s without settings", r.noun)
			}
			return e.put(ctx, c, c.key(r.kind, args[0]), s)
		},
	}
}
