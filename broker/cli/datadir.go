package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/server"
	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/manage"
)

// checkProgressInterval is the least time before a line of progress.
const checkProgressInterval = 2 * time.Second

func checkDataCommand(stdout, stderr io.Writer) *cobra.Command {
	var o server.CheckOptions
	cmd := &cobra.Command{
		Use: "check-data DIR [--salvage NEWDIR]", Short: "Find damage in the data directory of a stopped broker, and salvage the rest", Args: cobra.ExactArgs(1),
		Long: "Read every record, checkpoint and message in the data directory of a stopped broker, and list the damage. DIR is never changed.\n\n" +
			"With --salvage, copy what is left into NEWDIR and list what is lost. A broker starts in NEWDIR under a new identity, and\n" +
			"the copy of a member is the only member of a new cluster. NEWDIR needs as much space as DIR.\n\n" +
			"The exit code is 0 if DIR is intact or was salvaged, 4 if it is damaged, and 1 if it could not be checked or salvaged.",
		Example: "  turnstone check-data /var/lib/turnstone\n  turnstone check-data /var/lib/turnstone --salvage /var/lib/turnstone-salvaged",
		RunE: func(_ *cobra.Command, args []string) error {
			last := time.Now()
			o.Dir, o.Progress = args[0], func(step string) {
				if time.Since(last) >= checkProgressInterval {
					last = time.Now()
					fmt.Fprintln(stderr, step)
				}
			}
			c, err := server.CheckData(o)
			if err != nil {
				return err
			}
			if _, err := io.WriteString(stdout, checkedText(o, c)); err != nil || len(c.Damage) == 0 || o.Salvage != "" {
				return err
			}
			return &manage.ExitError{Code: exitDamaged}
		},
	}
	cmd.Flags().StringVar(&o.Salvage, "salvage", "", "copy what is left into `NEWDIR`, which must be new or empty")
	return cmd
}

func checkedText(o server.CheckOptions, c server.Checked) string {
	var text strings.Builder
	for _, line := range c.Damage {
		fmt.Fprintln(&text, "damaged:", console.Visible(strings.ReplaceAll(line, "\n", "; ")))
	}
	for _, line := range c.Lost {
		fmt.Fprintln(&text, "lost:", console.Visible(line))
	}
	counts := fmt.Sprintf("%d objects, %d messages, %d retained messages", c.Objects, c.Messages, c.Retained)
	switch {
	case o.Salvage != "":
		fmt.Fprintf(&text, "salvaged %s: start the broker with --data %s\n", counts, o.Salvage)
	case len(c.Damage) == 0:
		fmt.Fprintf(&text, "%s is intact: %s\n", o.Dir, counts)
	case c.NoJournal:
		fmt.Fprintf(&text, "%s is damaged, and has nothing to salvage: mount the volume of its journal, or restore a backup\n", o.Dir)
	case c.Recovers:
		fmt.Fprintf(&text, "%s is damaged; %s can be read: restore a backup, or copy them with --salvage NEWDIR\n", o.Dir, counts)
	default:
		fmt.Fprintf(&text, "%s is damaged, and a broker cannot start with it: restore a backup, or add --salvage NEWDIR, which copies the rest and lists all that is lost\n", o.Dir)
	}
	if len(c.Damage) > 0 && o.Salvage == "" {
		fmt.Fprintln(&text, server.JoinAdvice)
	}
	return text.String()
}

func addShardsCommand(stdout io.Writer) *cobra.Command {
	var f flags
	var shards int
	cmd := &cobra.Command{
		Use: "add-shards --shards N", Short: "Raise the number of shards of a stopped broker", Args: cobra.NoArgs,
		Long: "Raise the number of shards in the data directory of a stopped broker. Existing queues and sessions stay in their\n" +
			"shards; new ones are distributed over all. The next start moves retained messages, and takes longer.\n\n" +
			"This cannot be undone: make a backup first.",
		Example: "  turnstone add-shards --data /var/lib/turnstone --shards 32",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if shards < 1 || shards > slot.MaxShards {
				return manage.Usagef("--shards: want the new number of shards, at most %d", slot.MaxShards)
			}
			c, err := f.load()
			if err != nil {
				return manage.Usage(err)
			}
			before, err := server.AddShards(cmd.Context(), c, shards)
			switch {
			case err != nil:
			case before == shards:
				_, err = fmt.Fprintf(stdout, "%s has %d shards already: nothing to do\n", c.DataDir, shards)
			default:
				_, err = fmt.Fprintf(stdout, "%s has %d shards instead of %d\n", c.DataDir, shards, before)
			}
			return err
		},
	}
	f.defineStopped(cmd)
	cmd.Flags().IntVar(&shards, "shards", 0, "new total `N` of shards")
	return cmd
}
