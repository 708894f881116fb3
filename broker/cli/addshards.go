package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/server"
)

func addShardsCommand(stdout io.Writer) *cobra.Command {
	var f flags
	var shards int
	cmd := &cobra.Command{
		Use: "add-shards --shards N", Short: "Raise the number of shards of a stopped broker", Args: cobra.NoArgs,
		Long: "Raise the number of shards in the data directory of a stopped broker. Existing queues and sessions stay in their\n" +
			"shards; new ones are distributed over all. The next start moves retained messages, and takes longer.\n\n" +
			"This cannot be undone, and versions without this command cannot open the directory afterwards: make a backup first.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if shards < 1 || shards > slot.MaxShards {
				return usageError{fmt.Errorf("--shards: want the new number of shards, at most %d", slot.MaxShards)}
			}
			c, err := f.load()
			if err != nil {
				return usageError{err}
			}
			before, err := server.AddShards(cmd.Context(), c, shards)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(stdout, shardsAdded(c.DataDir, before, shards))
			return err
		},
	}
	f.defineStopped(cmd)
	cmd.Flags().IntVar(&shards, "shards", 0, "new total `N` of shards")
	return cmd
}

// shardsAdded returns a sentence about the result.
func shardsAdded(dir string, before, after int) string {
	if before == after {
		return fmt.Sprintf("%s has %d shards already: nothing to do", dir, after)
	}
	return fmt.Sprintf("%s has %d shards instead of %d; versions without add-shards cannot open it any more", dir, after, before)
}
