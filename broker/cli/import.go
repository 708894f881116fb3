package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/mosquitto"
)

func importCommand(b Build, stdout io.Writer) *cobra.Command {
	return parent("import", "Import the files of another broker", "a broker: mosquitto or rabbitmq", importMosquitto(b, stdout), importRabbitMQ(stdout))
}

// The files that an import of Mosquitto writes.
const (
	importedConfig      = "turnstone.yaml"
	importedDefinitions = "definitions.json"
)

// mosquittoImport is one run of the command.
type mosquittoImport struct {
	broker        running
	folder        string
	apply, dryRun bool
	version       string // of this program, for the definitions
	stdout        io.Writer
}

func importMosquitto(b Build, stdout io.Writer) *cobra.Command {
	m := mosquittoImport{version: b.Version, stdout: stdout}
	cmd := &cobra.Command{
		Use: "mosquitto FILE", Short: "Convert a mosquitto.conf to a configuration and users", Args: cobra.ExactArgs(1),
		Long: "Convert a mosquitto.conf to a configuration and users, with the password and ACL files that it names; those may be next to it. Passwords stay\n" +
			"valid. The configuration is written to " + importedConfig + " and the users to " + importedDefinitions + ", which the broker imports at every start,\n" +
			"or with --apply to a running broker. Unsupported settings are listed.",
		Example: "  turnstone import mosquitto /etc/mosquitto/mosquitto.conf --folder .\n  turnstone serve --config " + importedConfig,
		RunE:    func(_ *cobra.Command, args []string) error { return m.run(args[0]) },
	}
	m.broker.flags(cmd)
	cmd.Flags().Lookup("vhost").Hidden = true // users are of no virtual host, and their permissions of the default one
	cmd.Flags().StringVar(&m.folder, "folder", ".", "output `DIR`, created if missing; existing files are not overwritten")
	cmd.Flags().BoolVar(&m.apply, "apply", false, "import the users into the broker at --url, and write only the configuration")
	cmd.Flags().BoolVar(&m.dryRun, "dry-run", false, "print the result without writing anything")
	return cmd
}

func (m *mosquittoImport) run(path string) error {
	imported, err := mosquitto.Import(path)
	if err != nil {
		return usageError{err}
	}
	users, err := definitions.Export(imported.Objects, "", m.version)
	if err != nil {
		return err
	}
	report := client.ImportReport{Skipped: imported.Skipped, Translated: imported.Translated}
	if m.apply {
		err := m.broker.call(func(ctx context.Context, c *client.Client) error {
			applied, err := c.Import(ctx, users, "", m.dryRun)
			report.Created, report.Updated, report.Unchanged = applied.Created, applied.Updated, applied.Unchanged
			report.Skipped = append(report.Skipped, applied.Skipped...)
			return err
		})
		if err != nil {
			return err
		}
	} else if !m.dryRun {
		if imported.Config.Definitions, err = m.write(importedDefinitions, users); err != nil {
			return err
		}
	}
	return errors.Join(m.configure(imported.Config), m.show(report, len(imported.Objects)))
}

// configure writes the configuration, or shows it.
func (m *mosquittoImport) configure(c config.Config) error {
	text, err := c.Render()
	if err != nil {
		return err
	}
	if m.dryRun {
		_, err = m.stdout.Write(text)
		return err
	}
	_, err = m.write(importedConfig, text)
	return err
}

// write creates a file that only its owner can read, and returns its path.
func (m *mosquittoImport) write(name string, content []byte) (string, error) {
	path, err := filepath.Abs(filepath.Join(m.folder, name))
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return "", usageError{err}
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		return "", usageError{fmt.Errorf("%s already exists: move it, or choose another directory with --folder", path)}
	}
	if err != nil {
		return "", usageError{err}
	}
	_, err = f.Write(content)
	if err = errors.Join(err, f.Close()); err != nil {
		return "", err
	}
	_, err = fmt.Fprintf(m.stdout, "wrote %s\n", path)
	return path, err
}

// show prints the result of the import. Without a broker, the objects are in the definitions.
func (m *mosquittoImport) show(report client.ImportReport, objects int) error {
	if m.apply {
		return showReport(m.stdout, report, m.dryRun)
	}
	if err := showItems(m.stdout, report); err != nil {
		return err
	}
	_, err := fmt.Fprintf(m.stdout, "%d users, roles, permissions and policies, %d not imported\n", objects, len(report.Skipped))
	return err
}
