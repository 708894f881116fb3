package rabbitctl

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/manage"
)

var topologyCommands = map[string]command{
	"add_vhost": {usage: "VHOST", min: 1, max: 1, run: addVirtualHost, flags: func(set *pflag.FlagSet) {
		set.String("description", "", "`TEXT` about the virtual host")
		set.String("tags", "", "`LIST` with commas")
		set.String("default-queue-type", "", "classic or quorum")
	}},
	"delete_vhost": {usage: "VHOST", min: 1, max: 1, run: deleteVirtualHost},
	"set_policy": {usage: "[-p VHOST] NAME PATTERN DEFINITION", min: 3, max: 3, run: setPolicy, flags: func(set *pflag.FlagSet) {
		set.Int("priority", 0, "of several policies that match, the highest `NUMBER` applies")
		set.String("apply-to", "all", "`KIND`: queues, classic_queues, quorum_queues, exchanges or all")
	}},
	"import_definitions": {usage: "[FILE]", max: 1, run: importDefinitions},
	"export_definitions": {usage: "FILE", min: 1, max: 1, run: exportDefinitions},
}

func hostKey(name string) object.Key { return object.Key{Kind: object.KindVirtualHost, Name: name} }

func (c *call) hasHost(ctx context.Context, name string) (bool, error) {
	_, found, err := manage.Lookup[json.RawMessage](ctx, c.api, hostKey(name))
	return found, err
}

// requireHost returns an error with an exit code unless a virtual host exists. RabbitMQ's codes differ by command.
func (c *call) requireHost(ctx context.Context, name string, code int) error {
	found, err := c.hasHost(ctx, name)
	if err == nil && !found {
		return failf(code, "Virtual host '%s' does not exist", name)
	}
	return err
}

// importFile imports definitions. Like RabbitMQ, it fails if a part of them is refused.
func (c *call) importFile(ctx context.Context, file []byte) error {
	report, err := c.api.Import(ctx, file, "", false)
	if err != nil {
		return err
	}
	for _, s := range report.Skipped {
		fmt.Fprintf(c.Err, "not imported: %s: %s\n", cell(s.What), cell(s.Why))
	}
	if n := len(report.Skipped); n > 0 {
		return failf(exitSoftware, "the import is incomplete: %d not imported, %d imported", n, report.Created+report.Updated+report.Unchanged)
	}
	return nil
}

// importItem imports one item of a section of definitions, so that it is translated as in a file.
func (c *call) importItem(ctx context.Context, section string, item map[string]any) error {
	file, err := json.Marshal(map[string]any{section: []any{item}})
	if err != nil {
		return err
	}
	return c.importFile(ctx, file)
}

// addVirtualHost leaves a virtual host that exists as it is.
func addVirtualHost(ctx context.Context, c *call, args []string) error {
	c.announce("Adding vhost %q ...", args[0])
	if found, err := c.hasHost(ctx, args[0]); found || err != nil {
		return err
	}
	metadata := map[string]any{"description": c.option("description")}
	if tags := strings.Fields(strings.ReplaceAll(c.option("tags"), ",", " ")); len(tags) > 0 {
		metadata["tags"] = tags
	}
	if kind := c.option("default-queue-type"); kind != "" {
		metadata["default_queue_type"] = kind
	}
	return c.importItem(ctx, "vhosts", map[string]any{"name": args[0], "metadata": metadata})
}

func deleteVirtualHost(ctx context.Context, c *call, args []string) error {
	c.announce("Deleting vhost %q ...", args[0])
	if err := c.requireHost(ctx, args[0], exitData); err != nil {
		return err
	}
	return c.delete(ctx, hostKey(args[0]))
}

func setPolicy(ctx context.Context, c *call, args []string) error {
	c.announce("Setting policy %q for pattern %q to \"%s\" with priority %q for vhost %q ...", args[0], args[1], args[2], c.option("priority"), c.vhost)
	if !json.Valid([]byte(args[2])) {
		return failf(exitData, `the definition is not JSON, such as {"max-length": 1000}`)
	}
	if err := c.requireHost(ctx, c.vhost, exitUnavailable); err != nil {
		return err
	}
	return c.importItem(ctx, "policies", map[string]any{
		"vhost": c.vhost, "name": args[0], "pattern": args[1], "definition": json.RawMessage(args[2]),
		"priority": json.Number(c.option("priority")), "apply-to": c.option("apply-to"),
	})
}

func importDefinitions(ctx context.Context, c *call, args []string) (err error) {
	var file []byte
	if len(args) == 0 || args[0] == "-" {
		c.announce("Importing definitions in JSON from standard input ...")
		file, err = io.ReadAll(c.In)
	} else {
		c.announce("Importing definitions in JSON from a file at %q ...", args[0])
		file, err = os.ReadFile(args[0])
	}
	if err != nil {
		return failf(exitData, "%v", err)
	}
	if err := c.importFile(ctx, file); err != nil {
		return err
	}
	c.announce("The definitions are imported.")
	return nil
}

func exportDefinitions(ctx context.Context, c *call, args []string) error {
	file, err := c.api.Export(ctx, "")
	if err != nil {
		return err
	}
	if args[0] == "-" {
		_, err = fmt.Fprintf(c.Out, "%s\n", file)
		return err
	}
	c.announce("Exporting definitions in JSON to a file at %q ...", args[0])
	return os.WriteFile(args[0], file, 0o600) // it has the hashes of passwords
}
