package manage

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

type policy = entry[object.PolicySpec]

var policyTable = layout[policy]{
	columns: "VHOST NAME PATTERN APPLY-TO PRIORITY DEFINITION", key: "NAME",
	row: func(p policy) []any {
		return []any{p.VirtualHost, p.Name, p.Spec.Pattern, cmp.Or(p.Spec.ApplyTo, object.ApplyToAll), p.Spec.Priority, p.Spec.Definition}
	},
}

var targetTable = layout[client.Target]{
	columns: "KIND NAME BEFORE AFTER",
	row:     func(t client.Target) []any { return []any{t.Kind, t.Name, cmp.Or(t.Before, "-"), cmp.Or(t.After, "-")} },
}

func policies() verb {
	k := ofKind(object.KindPolicy)
	from := func(ctx context.Context, c *call, q client.Query, yield func(policy) error) error {
		return entries[object.PolicySpec](k.kind())(ctx, c, q, yield)
	}
	list := policyTable.list("policies", from, func(set *pflag.FlagSet, _ *client.Query) { k.addFlag(set) })
	return subject("policies", "List, set and delete policies", list, showPolicy(), setPolicy(),
		deleteObject(ofKind(object.KindPolicy), "POLICY", "Delete a policy", "clear", "rm"))
}

func showPolicy() verb {
	k := ofKind(object.KindPolicy)
	return verb{
		use: "show POLICY", short: "Show a policy", complete: []completer{k.names}, flags: k.addFlag,
		run: func(ctx context.Context, c *call, args []string) error {
			key := c.key(k.kind(), args[0])
			spec, err := existing[object.PolicySpec](ctx, c, key)
			if err != nil {
				return err
			}
			return c.describe(policy{Key: key, Spec: spec},
				field{"Name", key.Name}, field{"Virtual host", key.VirtualHost}, field{"Pattern", spec.Pattern},
				field{"Apply to", cmp.Or(spec.ApplyTo, object.ApplyToAll)}, field{"Priority", spec.Priority}, field{"Definition", spec.Definition})
		},
	}
}

func setPolicy() verb {
	var e edit
	k := ofKind(object.KindPolicy)
	var spec object.PolicySpec
	return verb{
		use: "set POLICY PATTERN DEFINITION...", short: "Create or replace a policy", aliases: []string{"declare", "add"},
		long:    "PATTERN is a regular expression over names. DEFINITION is NAME=VALUE or a JSON object.\n--dry-run lists the queues and exchanges that the policy concerns.",
		example: "  turnstone policies set cap '^orders\\.' max-length=10000 --apply-to queues --dry-run\n  turnstone policies set ttl '.*' '{\"message-ttl\": 60000}'",
		flags: func(set *pflag.FlagSet) {
			kinds := OneOf(&spec.ApplyTo, object.ApplyToAll, object.ApplyToQueues, object.ApplyToExchanges, object.ApplyToClassicQueues, object.ApplyToQuorumQueues)
			set.Var(kinds, "apply-to", "`KIND`: all, queues, exchanges, classic_queues or quorum_queues")
			set.IntVar(&spec.Priority, "priority", 0, "of the matching policies, the one with the highest `N` applies")
			k.addFlag(set)
			e.addFlags(set)
		},
		run: func(ctx context.Context, c *call, args []string) error {
			spec.Pattern = args[1]
			for _, setting := range args[2:] {
				if err := (settingsFlag{argumentsFlag{&spec.Definition}, "x-"}).Set(setting); err != nil {
					return Usagef("DEFINITION %q: %w", setting, err)
				}
			}
			if !e.dryRun {
				return e.put(ctx, c, c.key(k.kind(), args[0]), spec)
			}
			p, err := c.Client.PreviewPolicy(ctx, client.PolicyRequest{VirtualHost: c.vhost(), Name: args[0], Operator: k.operator, Spec: spec})
			if err != nil {
				return err
			}
			return e.reportPreview(c, p)
		},
	}
}

func (e *edit) reportPreview(c *call, p client.PolicyPreview) error {
	if c.format == formatJSON && p.Result.Outcome != object.Refused {
		return c.json(p)
	}
	if err := e.report(c, p.Result, false); err != nil {
		return err
	}
	effect := fmt.Sprintf("it would apply to %s and %s", count(p.Queues, "queue"), count(p.Exchanges, "exchange"))
	if p.Overridden > 0 {
		effect += fmt.Sprintf("; another policy has precedence for %d more", p.Overridden)
	}
	if p.Released > 0 {
		effect += fmt.Sprintf("; %d would lose it", p.Released)
	}
	return cmp.Or(c.line("%s", effect), targetTable.section(c.printer, "Policies before and after", p.Targets))
}
