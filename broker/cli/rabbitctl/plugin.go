package rabbitctl

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/rabbitmq"
)

var pluginCommands = map[string]command{
	"enable":  {usage: "[--offline] PLUGIN...", min: 1, max: many, flags: pluginFlags, run: enablePlugins},
	"disable": {usage: "[--offline] PLUGIN...", min: 1, max: many, flags: pluginFlags, run: disablePlugins},
}

func pluginFlags(set *pflag.FlagSet) {
	set.Bool("offline", false, "only change the file enabled_plugins")
	set.Bool("online", false, "fail unless the broker runs")
}

func enablePlugins(ctx context.Context, c *call, names []string) error {
	c.announce("Enabling plugins on node %s:", c.node)
	for _, name := range names {
		if _, ok := rabbitmq.BuiltIn(name); !ok {
			fmt.Fprintf(c.Err, "Warning: the broker does not have the features of %s\n", cell(name))
		}
	}
	return c.changePlugins(ctx, names, true)
}

func disablePlugins(ctx context.Context, c *call, names []string) error {
	c.announce("Disabling plugins on node %s:", c.node)
	return c.changePlugins(ctx, names, false)
}

// changePlugins writes enabled_plugins. Listeners change only with a start, so it fails if a running broker needs one.
func (c *call) changePlugins(ctx context.Context, names []string, enable bool) error {
	before, err := c.Files.Plugins()
	if err != nil {
		return err
	}
	after := slices.DeleteFunc(slices.Clone(before), func(name string) bool { return slices.Contains(names, name) })
	if enable {
		after = append(after, names...)
	}
	slices.Sort(before)
	slices.Sort(after)
	if after = slices.Compact(after); !slices.Equal(before, after) {
		if err := c.Files.SetPlugins(after); err != nil {
			return err
		}
	}
	for _, name := range names {
		c.announce("%s", name)
	}
	if c.option("offline") == "true" {
		return nil
	}
	s, err := c.serving(ctx)
	if c.option("online") != "true" && (isUnreachable(err) || c.Socket == "") {
		return nil
	} else if err != nil {
		return err
	}
	for _, name := range names {
		scheme, _ := rabbitmq.BuiltIn(name)
		open := slices.ContainsFunc(s.Node.Listeners, func(l client.Listener) bool { return l.Scheme == scheme || l.Scheme == scheme+"s" })
		if scheme != "" && open != enable {
			return failf(exitUnavailable, "enabled_plugins has the change, and the listener of %s follows at the next start: restart the broker", name)
		}
	}
	return nil
}
