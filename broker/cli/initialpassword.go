package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/server"
)

// initialPasswordCommand prints a file, which the container image has no other program for.
func initialPasswordCommand(stdout io.Writer) *cobra.Command {
	var dir string
	var remove bool
	cmd := &cobra.Command{
		Use: "initial-password", Short: "Print the password that the broker has generated for its first user", Args: cobra.NoArgs,
		Example: "  turnstone initial-password --data /var/lib/turnstone --delete",
		RunE: func(*cobra.Command, []string) error {
			path := filepath.Join(cmp.Or(dir, config.DefaultHere().DataDir), server.InitialPasswordFile)
			password, err := os.ReadFile(path)
			if errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("%s does not exist: the broker has generated no password, or the file was deleted, or --data must name another directory", path)
			}
			if err != nil {
				return err
			}
			if _, err := stdout.Write(password); err != nil || !remove {
				return err
			}
			return os.Remove(path)
		},
	}
	cmd.Flags().StringVar(&dir, "data", "", "data `DIR` (same default as serve)")
	cmd.Flags().BoolVar(&remove, "delete", false, "delete the file afterwards")
	return cmd
}
