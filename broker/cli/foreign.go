package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/backup"
	"github.com/turnstone-mq/turnstone/broker/cli/rabbitctl"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/mosquitto"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/rabbitmq"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/broker/server"
)

// A broker without a file of its own reads the files of RabbitMQ or Mosquitto. It looks only where variables point, and the
// container images set them: on a host, /etc/rabbitmq and /etc/mosquitto belong to another broker that may run beside this one.
const (
	variableRabbitMQ  = "TURNSTONE_RABBITMQ_DIR"
	variableMosquitto = "TURNSTONE_MOSQUITTO_CONFIG" // paths with colons between them; the first that exists counts
)

// mosquittoOwner owns the users and permissions of Mosquitto's files.
const mosquittoOwner = "mosquitto.conf"

// foreign is the result of reading another broker's configuration, beside the keys that it sets.
type foreign struct {
	files               []string
	skipped, translated []client.Skipped
	declared            server.Declared
}

// report writes the files and their settings without a counterpart to the log.
func (o *foreign) report(log *slog.Logger) {
	if len(o.files) > 0 {
		log.Info("configuration of another broker was read", "files", strings.Join(o.files, ","))
	}
	for _, s := range o.skipped {
		log.Warn("setting was not applied", "what", s.What, "why", s.Why)
	}
	for _, s := range o.translated {
		log.Info("setting was applied with a difference", "what", s.What, "how", s.Why)
	}
}

// rabbitSource returns where the environment says that RabbitMQ's files are.
func rabbitSource() rabbitmq.Source {
	s := rabbitmq.Source{Dir: os.Getenv(variableRabbitMQ), Variables: make(map[string]string)}
	for _, v := range os.Environ() {
		name, value, _ := strings.Cut(v, "=")
		s.Variables[name] = value
	}
	return s
}

// mosquittoFile returns the mosquitto.conf that the environment names; empty if there is none.
func mosquittoFile() string {
	for _, path := range filepath.SplitList(os.Getenv(variableMosquitto)) {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			return path
		}
	}
	return ""
}

// loadForeign returns the defaults with another broker's configuration over them, if there is one.
func (f *flags) loadForeign(c config.Config) (config.Config, error) {
	source, file := rabbitSource(), mosquittoFile()
	switch rabbit := f.asRabbitMQ || source.Exists(); {
	case f.config != "":
		if source.Exists() || file != "" {
			f.foreign.skipped = []client.Skipped{{What: "the files of RabbitMQ and Mosquitto", Why: "the broker has a configuration of its own, " + f.config}}
		}
	case rabbit && file != "":
		return c, fmt.Errorf("there are configurations of both RabbitMQ and Mosquitto (%s): remove one, or merge them with turnstone import", file)
	case rabbit:
		return f.loadRabbitMQ(c, source)
	case file != "":
		return f.loadMosquitto(c, file)
	}
	return c, nil
}

func (f *flags) loadRabbitMQ(c config.Config, source rabbitmq.Source) (config.Config, error) {
	source.Listeners, source.First, source.Guest = c.Listeners, namedUserOf(os.Getenv), f.asRabbitMQ
	imported, err := rabbitmq.Import(source)
	if err != nil {
		return c, err
	}
	f.foreign = foreign{files: imported.Files, skipped: imported.Skipped, translated: imported.Translated}
	switch first := (firstUser{imported.First}); {
	case first.generated():
		f.first = first
	case first.Name != "" || !f.first.generated():
		f.first = firstUser{} // the import has decided about the variables
	}
	if imported.Unnamed && hasData(f.override(c).DataDir) { // existing data must not gain a login that no one has asked for
		imported.First = config.BootstrapUser{}
	}
	return imported.Over(c)
}

func hasData(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, backup.JournalFolder))
	return err == nil
}

func (f *flags) loadMosquitto(c config.Config, file string) (config.Config, error) {
	imported, err := mosquitto.Import(file)
	if err != nil {
		return c, fmt.Errorf("configuration of Mosquitto: %w", err)
	}
	var errs []error
	for _, u := range imported.Unapplied {
		errs = append(errs, fmt.Errorf("%s restricts access and cannot be applied: %s", u.What, u.Why))
	}
	if len(errs) > 0 {
		return c, errors.Join(errs...)
	}
	for _, report := range [][]client.Skipped{imported.Skipped, imported.Translated} {
		for n := range report {
			report[n].What = mosquitto.WithoutValue(report[n].What)
		}
	}
	f.foreign = foreign{[]string{file}, imported.Skipped, imported.Translated, server.Declared{Owner: mosquittoOwner, Objects: imported.Objects}}
	if slices.ContainsFunc(slices.Concat(imported.Objects, imported.Dynamic), func(o object.Object) bool { return o.Kind == object.KindUser && o.Name == f.first.Name }) {
		if !f.first.generated() {
			return c, fmt.Errorf("%s has a user %q too: give the first user another name", file, f.first.Name)
		}
		f.first.Name = "turnstone-" + f.first.Name
	}
	// The file decides about the listeners of clients, and the defaults about the others.
	forClients := func(url string) bool {
		scheme, _, _ := strings.Cut(url, "://")
		return !slices.Contains([]string{"http", "https", "metrics", config.PeerScheme}, scheme)
	}
	own := slices.DeleteFunc(imported.Config.Listeners, func(url string) bool { return !forClients(url) })
	imported.Config.Listeners = append(own, slices.DeleteFunc(slices.Clone(c.Listeners), forClients)...)
	text, err := imported.Config.Render()
	if err != nil {
		return c, err
	}
	return c.Overlay(text)
}

// variableControl names the control socket, for the broker and for RabbitMQ's commands.
const variableControl = "TURNSTONE_CONTROL_SOCKET"

// runAs runs the program that a link to this one is named for, which is turnstone itself unless the name is one of RabbitMQ's.
func runAs(b Build, program string, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	switch name := filepath.Base(program); name {
	case "rabbitmq-server":
		return execute(rabbitServer(b, stderr), args, stdout, stderr)
	case rabbitctl.Control, rabbitctl.Diagnostics, rabbitctl.Plugins:
		tool := rabbitctl.Tool{Name: name, Socket: os.Getenv(variableControl), Files: rabbitSource(), In: stdin, Out: stdout, Err: stderr}
		return tool.Run(args)
	}
	return run(b, args, stdout, stderr)
}

// rabbitServer is serve with RabbitMQ's first user, and with the lines of the log that programs wait for.
func rabbitServer(b Build, stderr io.Writer) *cobra.Command {
	f := flags{config: os.Getenv("TURNSTONE_CONFIG"), asRabbitMQ: true}
	return &cobra.Command{
		Use: "rabbitmq-server", Short: "Run the broker with RabbitMQ's files and variables", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.serve(b, cmd.OutOrStdout(), stderr) },
	}
}

// announceAsRabbitMQ logs the words by which Testcontainers and scripts recognise a RabbitMQ that serves.
func announceAsRabbitMQ(log *slog.Logger, listeners []client.Listener) {
	for _, l := range listeners {
		if kind := map[string]string{"amqp": "TCP", "amqps": "TLS (SSL)"}[l.Scheme]; kind != "" {
			log.Info(fmt.Sprintf("started %s listener on %s", kind, l.Address))
		}
	}
	log.Info("Server startup complete")
}
