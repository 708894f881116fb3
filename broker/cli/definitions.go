package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/manage"
)

// requestTimeout bounds how long a command waits for a broker.
const requestTimeout = 5 * time.Minute

// running is a running broker, and the virtual host to which a command is limited.
type running struct {
	target manage.Target
	vhost  string
}

// flags adds the flags for the broker's address and for the virtual host.
func (r *running) flags(cmd *cobra.Command) {
	r.target.AddFlags(cmd)
	cmd.Flags().StringVar(&r.vhost, "vhost", "", "limit to the virtual host `NAME`")
}

func (r *running) client() (*client.Client, error) {
	const prompts = true
	b, err := r.target.Connect(context.Background(), prompts)
	return b.Client, err
}

// call does something with the broker, as long as requestTimeout lasts.
func (r *running) call(do func(context.Context, *client.Client) error) error {
	c, err := r.client()
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	return do(ctx, c)
}

func definitionsCommand(stdout io.Writer) *cobra.Command {
	return parent("definitions", "Import and export RabbitMQ's definitions.json", "a command: import or export", importDefinitions(stdout), exportDefinitions(stdout))
}

func importDefinitions(stdout io.Writer) *cobra.Command {
	var r running
	var dryRun, discard bool
	cmd := &cobra.Command{
		Use: "import FILE", Short: "Import definitions into a running broker; - is standard input", Args: cobra.ExactArgs(1),
		Example: "  turnstone definitions import definitions.json --dry-run\n  turnstone definitions import definitions.json",
		RunE: func(cmd *cobra.Command, args []string) error {
			file, err := console.ReadInput(args[0], cmd.InOrStdin(), console.Unlimited)
			if err != nil {
				return manage.Usage(err)
			}
			return r.call(func(ctx context.Context, c *client.Client) error {
				report, err := c.ImportWith(ctx, file, client.ImportOptions{VirtualHost: r.vhost, DryRun: dryRun, Discard: discard})
				if err != nil {
					return err
				}
				return showReport(stdout, report, dryRun)
			})
		},
	}
	r.flags(cmd)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "print the changes without applying them")
	cmd.Flags().BoolVar(&discard, "discard", false, discardUsage)
	return cmd
}

const discardUsage = "also change links and rules if that loses messages that wait for them"

// showItems prints the items that were not imported, with their place in the files.
func showItems(stdout io.Writer, report client.ImportReport) error {
	return cmp.Or(printItems(stdout, "not imported", report.Skipped), printItems(stdout, "translated", report.Translated))
}

func showReport(stdout io.Writer, report client.ImportReport, dryRun bool) error {
	if err := showItems(stdout, report); err != nil {
		return err
	}
	would := ""
	if dryRun {
		would = "would be "
	}
	_, err := fmt.Fprintf(stdout, "%d %screated, %d %supdated, %d unchanged, %d not imported\n", report.Created, would, report.Updated, would, report.Unchanged, len(report.Skipped))
	switch {
	case err == nil && len(report.Skipped) > 0 && report.Created+report.Updated+report.Unchanged == 0:
		return errors.New("nothing was imported from the file")
	case err == nil && len(report.Failures()) > 0:
		return errors.New("the import is incomplete: correct or remove the items that were not imported")
	}
	return err
}

func exportDefinitions(stdout io.Writer) *cobra.Command {
	var r running
	cmd := &cobra.Command{
		Use: "export", Short: "Export the definitions of a running broker to standard output; list items that RabbitMQ does not support on standard error", Args: cobra.NoArgs,
		Example: "  turnstone definitions export > definitions.json\n  turnstone definitions export --vhost shop > shop.json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return r.call(func(ctx context.Context, c *client.Client) error {
				file, err := c.Export(ctx, r.vhost)
				if err != nil {
					return err
				}
				if _, err := stdout.Write(file); err != nil {
					return err
				}
				beyond, err := definitions.Beyond(file)
				return cmp.Or(err, printItems(cmd.ErrOrStderr(), "not in RabbitMQ", beyond))
			})
		},
	}
	r.flags(cmd)
	return cmd
}

// printItems prints a line for each item, behind a label.
func printItems(w io.Writer, label string, items []client.Skipped) error {
	for _, s := range items {
		if _, err := fmt.Fprintf(w, "%s: %s: %s\n", label, s.What, s.Why); err != nil {
			return err
		}
	}
	return nil
}
