package cli

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/rabbitmq"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// firstPasswordFile stands for the first user's password in a printed configuration.
const firstPasswordFile = "first-user.password"

func importRabbitMQ(stdout io.Writer) *cobra.Command {
	cmd := importDefinitions(stdout)
	cmd.Use, cmd.Short = "rabbitmq FILE", "Convert a rabbitmq.conf to a configuration, or import a definitions.json into a running broker"
	cmd.Long = "A FILE named *.conf or *.config is RabbitMQ's configuration. It is read with conf.d, advanced.config and enabled_plugins beside it, and\n" +
		"printed as a configuration of this broker; settings without a counterpart are listed on standard error. Any other FILE, or - for\n" +
		"standard input, has definitions, which are imported into a running broker as by \"definitions import\"."
	cmd.Example = "  turnstone import rabbitmq /etc/rabbitmq/rabbitmq.conf > turnstone.yaml\n  turnstone import rabbitmq definitions.json"
	definitions := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !isRabbitConfiguration(args[0]) {
			return definitions(cmd, args)
		}
		var err error
		cmd.Flags().Visit(func(f *pflag.Flag) {
			if f.Name != "dry-run" {
				err = fmt.Errorf("--%s is for definitions: a configuration is only printed", f.Name)
			}
		})
		if err == nil {
			err = printRabbitConfiguration(args[0], stdout, cmd.ErrOrStderr())
		}
		if err != nil {
			return usageError{err}
		}
		return nil
	}
	return cmd
}

// isRabbitConfiguration reports whether a file has the name of a configuration, and no definitions.
func isRabbitConfiguration(path string) bool {
	if !rabbitmq.HasExtension(path) {
		return false
	}
	file, err := os.ReadFile(path)
	if err != nil {
		return false // the import of definitions reports it
	}
	text, err := textfile.JSON(file)
	return err != nil || !bytes.HasPrefix(bytes.TrimSpace(text), []byte("{"))
}

func printRabbitConfiguration(path string, stdout, stderr io.Writer) error {
	source := rabbitmq.File(path, rabbitSource().Variables)
	source.First = namedUserOf(os.Getenv)
	imported, err := rabbitmq.Import(source)
	if err != nil {
		return err
	}
	report := client.ImportReport{Skipped: imported.Skipped, Translated: imported.Translated}
	if first := &imported.First; first.Name != "" && first.PasswordFile == "" {
		first.PasswordFile = firstPasswordFile
		report.Translated = append(report.Translated, client.Skipped{
			What: "default_pass", Why: fmt.Sprintf("a configuration has no passwords: write the password of %q into the file %s", first.Name, firstPasswordFile),
		})
	}
	text, err := imported.Render()
	if err != nil {
		return err
	}
	if _, err := stdout.Write(text); err != nil {
		return err
	}
	return showItems(stderr, report)
}
