package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/activemq"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/mosquitto"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/rabbitmq"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/manage"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

func importCommand(b Build, stdout io.Writer) *cobra.Command {
	return parent("import", "Import the files of another broker", "a broker: activemq, mosquitto or rabbitmq",
		importActiveMQ(b, stdout), importMosquitto(b, stdout), importRabbitMQ(stdout))
}

// The files that a conversion writes.
const (
	importedConfig      = "turnstone.yaml"
	importedDefinitions = "definitions.json"
)

// A conversion is one run of a command that makes a configuration and definitions of the files of another broker.
type conversion struct {
	broker        running
	folder        string
	apply, dryRun bool
	discard       bool
	objects       string // what the definitions have, for the summary
	version       string // of this program, for the definitions
	stdout        io.Writer
}

func importMosquitto(b Build, stdout io.Writer) *cobra.Command {
	m := conversion{objects: "users, roles, permissions and policies", version: b.Version, stdout: stdout}
	cmd := &cobra.Command{
		Use: "mosquitto FILE", Short: "Convert a mosquitto.conf to a configuration and users", Args: cobra.ExactArgs(1),
		Long: "Convert a mosquitto.conf to a configuration and users, with the password and ACL files that it names; those may be next to it. Passwords stay\n" +
			"valid. The configuration is written to " + importedConfig + " and the users to " + importedDefinitions + ", which the broker imports when it starts,\n" +
			"or with --apply to a running broker. Unsupported settings are listed.",
		Example: "  turnstone import mosquitto /etc/mosquitto/mosquitto.conf --folder .\n  turnstone serve --config " + importedConfig,
		RunE:    func(_ *cobra.Command, args []string) error { return m.mosquitto(args[0]) },
	}
	m.flags(cmd, "users")
	cmd.Flags().BoolVar(&m.discard, "discard", false, "with --apply, "+discardUsage)
	return cmd
}

func importActiveMQ(b Build, stdout io.Writer) *cobra.Command {
	m := conversion{objects: "users, permissions, roles, policies, queues, exchanges and bindings", version: b.Version, stdout: stdout}
	cmd := &cobra.Command{
		Use: "activemq FILE", Short: "Convert an activemq.xml or a broker.xml to a configuration, users and queues", Args: cobra.ExactArgs(1),
		Long: "Convert the activemq.xml of ActiveMQ Classic or the broker.xml of Artemis, with the files of users beside it. The configuration is\n" +
			"written to " + importedConfig + ". Users, rights, queues and policies are written to " + importedDefinitions + ", which the broker imports when it\n" +
			"starts, or with --apply to a running broker. Unsupported settings are listed, and an unsupported restriction grants nothing.",
		Example: "  turnstone import activemq /opt/activemq/conf/activemq.xml --folder .\n  turnstone serve --config " + importedConfig,
		RunE:    func(_ *cobra.Command, args []string) error { return m.activeMQ(args[0]) },
	}
	m.flags(cmd, "users and queues")
	return cmd
}

// flags adds the flags of a conversion. Applied names the objects of --apply.
func (m *conversion) flags(cmd *cobra.Command, applied string) {
	m.broker.flags(cmd)
	cmd.Flags().Lookup("vhost").Hidden = true // users are of no virtual host, and their permissions of the default one
	cmd.Flags().StringVar(&m.folder, "folder", ".", "output `DIR`, created if missing; existing files are not overwritten")
	cmd.Flags().BoolVar(&m.apply, "apply", false, "import the "+applied+" into the broker at --url, and write only the configuration")
	cmd.Flags().BoolVar(&m.dryRun, "dry-run", false, "print the result without writing anything")
}

func (m *conversion) activeMQ(path string) error {
	imported, err := activemq.Import(path, os.LookupEnv)
	if err != nil {
		return manage.Usage(err)
	}
	return m.deliver(imported.Config, imported.Objects, client.ImportReport{Skipped: imported.Skipped, Translated: imported.Translated}, len(imported.Objects))
}

func (m *conversion) mosquitto(path string) error {
	imported, err := mosquitto.Import(path)
	if err != nil {
		return manage.Usage(err)
	}
	if m.apply && len(imported.Dynamic) > 0 {
		if err := m.broker.call(func(ctx context.Context, c *client.Client) error { return addDynamic(ctx, c, imported) }); err != nil {
			return err
		}
	}
	report := client.ImportReport{Skipped: imported.Skipped, Translated: imported.Translated}
	return m.deliver(imported.Config, imported.Objects, report, len(imported.Objects)+len(imported.Dynamic))
}

// deliver writes or applies the result, and prints the report with a count of objects.
func (m *conversion) deliver(conf config.Config, objects []object.Object, report client.ImportReport, count int) error {
	file, err := definitions.Export(objects, "", m.version)
	if err != nil {
		return err
	}
	if m.apply {
		err := m.broker.call(func(ctx context.Context, c *client.Client) error {
			applied, err := c.ImportWith(ctx, file, client.ImportOptions{DryRun: m.dryRun, Discard: m.discard})
			report.Created, report.Updated, report.Unchanged = applied.Created, applied.Updated, applied.Unchanged
			report.Skipped = append(report.Skipped, applied.Skipped...)
			return err
		})
		if err != nil {
			return err
		}
	} else if !m.dryRun {
		if conf.Definitions, err = m.write(importedDefinitions, file); err != nil {
			return err
		}
	}
	return errors.Join(m.configure(conf), m.show(report, count))
}

// addDynamic adds the objects of dynamic security to the objects for a running broker. It spares the broker's users with tags: the file
// often has a client with the name of the administrator.
func addDynamic(ctx context.Context, c *client.Client, imported *mosquitto.Imported) error {
	type user struct {
		Name string
		Spec object.UserSpec
	}
	tagged := make(map[string]bool)
	err := client.Each(ctx, c, "objects", client.Query{Kind: object.KindUser}, func(u user) error {
		tagged[u.Name] = len(u.Spec.Tags) > 0
		return nil
	})
	for _, o := range imported.Dynamic {
		switch {
		case o.Kind == object.KindRole || !tagged[o.Name]:
			imported.Objects = append(imported.Objects, o)
		case o.Kind == object.KindUser:
			imported.Skipped = append(imported.Skipped, client.Skipped{
				What: fmt.Sprintf("client %q", o.Name), Why: "the broker has a user of that name with a tag: use that user, or rename the client in the file",
			})
		}
	}
	imported.Config.MQTT.DynamicSecurityFile = ""
	return err
}

// configure writes the configuration, or shows it.
func (m *conversion) configure(c config.Config) error {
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
func (m *conversion) write(name string, content []byte) (string, error) {
	path, err := filepath.Abs(filepath.Join(m.folder, name))
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return "", manage.Usage(err)
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		return "", manage.Usagef("%s already exists: move it, or choose another directory with --folder", path)
	}
	if err != nil {
		return "", manage.Usage(err)
	}
	_, err = f.Write(content)
	if err = errors.Join(err, f.Close()); err != nil {
		return "", err
	}
	_, err = fmt.Fprintf(m.stdout, "wrote %s\n", path)
	return path, err
}

// show prints the result of the import. Without a broker, the objects are in the definitions.
func (m *conversion) show(report client.ImportReport, objects int) error {
	if m.apply {
		return showReport(m.stdout, report, m.dryRun)
	}
	if err := showItems(m.stdout, report); err != nil {
		return err
	}
	_, err := fmt.Fprintf(m.stdout, "%d %s, %d not imported\n", objects, m.objects, len(report.Skipped))
	return err
}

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
		return manage.Usage(err)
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
