// Package cli is the command line of the broker, turnstone: it serves, checks configuration files, moves definitions, backs data up and
// restores them. Package manage has the commands that inspect and change a running broker.
package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/spf13/cobra"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/collector"
	"github.com/turnstone-mq/turnstone/broker/server"
	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/crash"
	"github.com/turnstone-mq/turnstone/internal/manage"
)

// Build is the version and the commit of the program.
type Build struct{ Version, Commit string }

// line returns the version line of the program.
func (b Build) line() string { return fmt.Sprintf("turnstone %s (commit %s)\n", b.Version, b.Commit) }

// The exit codes, on which scripts rely.
const (
	exitFailed  = 1                // the broker could not start, or ended badly
	exitUsage   = manage.ExitUsage // the command line or the configuration is wrong
	exitCrash   = 3                // an internal error in state that all connections share
	exitDamaged = 4                // check-data has found damage
)

// Main runs the program's command line and ends the process.
func Main(b Build) {
	os.Exit(runAs(b, os.Args[0], os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

func run(b Build, args []string, stdout, stderr io.Writer) int {
	return execute(commands(b, stdout, stderr), args, stdout, stderr)
}

// execute runs a command line, prints its error and returns the exit code.
func execute(root *cobra.Command, args []string, stdout, stderr io.Writer) int {
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	root.SilenceErrors, root.SilenceUsage = true, true
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return manage.Usage(err) })
	manage.CheckArguments(root, "")
	err := root.Execute()
	if err == nil {
		return 0
	}
	exit, hasCode := errors.AsType[*manage.ExitError](err)
	if !hasCode || exit.Err != nil {
		fmt.Fprintf(stderr, "turnstone: %s\n", console.Visible(strings.ReplaceAll(err.Error(), "\n", "; ")))
	}
	if hasCode {
		return exit.Code
	}
	return exitFailed
}

func commands(b Build, stdout, stderr io.Writer) *cobra.Command {
	root := &cobra.Command{Use: "turnstone", Short: "A message broker for MQTT, AMQP, STOMP and OpenWire", Args: noCommand, SuggestionsMinimumDistance: 2}
	// Cobra's own flag needs a template for this text, and with templates the linker keeps every exported method of the program.
	version := root.Flags().BoolP("version", "v", false, "version for turnstone")
	root.RunE = func(cmd *cobra.Command, _ []string) error {
		if *version {
			_, err := io.WriteString(stdout, b.line())
			return err
		}
		return manage.Usagef("name a command, such as serve, status or queues (see %s --help)", cmd.CommandPath())
	}
	root.AddCommand(serve(b, stderr), checkConfig(stdout, stderr), userCommand(stdout), definitionsCommand(stdout), importCommand(b, stdout), migrateCommand(stdout), backupCommand(stdout, stderr), restoreCommand(stdout, stderr), addShardsCommand(stdout),
		checkDataCommand(stdout, stderr), initialPasswordCommand(stdout), peerCertsCommand(stdout), forceNewClusterCommand(stdout), showVersion(b, stdout))
	root.AddGroup(&cobra.Group{ID: "broker", Title: "Run and maintain a broker:"}, &cobra.Group{ID: "manage", Title: "Manage a running broker:"})
	for _, c := range root.Commands() {
		c.GroupID = "broker"
	}
	for _, c := range manage.Commands() {
		if c.GroupID = "manage"; c.Name() == "users" {
			c.Long += "\n\"turnstone user add\", in the singular, is a shortcut that adds a user with full access to one virtual host."
		}
		root.AddCommand(c)
	}
	return root
}

// parent returns a command that only has others below it. Choices says which of them the user has to name.
func parent(use, short, choices string, below ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use: use, Short: short, Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return manage.Usagef("name %s (see %s --help)", choices, cmd.CommandPath())
		},
	}
	cmd.AddCommand(below...)
	return cmd
}

// noCommand is cobra.NoArgs with a suggestion, on the same line.
func noCommand(cmd *cobra.Command, args []string) error {
	err := cobra.NoArgs(cmd, args)
	if err == nil {
		return nil
	}
	if similar := cmd.SuggestionsFor(args[0]); len(similar) > 0 {
		return fmt.Errorf("%w: did you mean %s?", err, strings.Join(similar, " or "))
	}
	return err
}

func showVersion(b Build, stdout io.Writer) *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print version and commit", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := io.WriteString(stdout, b.line())
			return err
		},
	}
}

// flags are the values of serve's flags; an empty one is not set.
type flags struct {
	config, data, user                   string
	listen                               []string
	tlsCert, tlsKey, tlsClients          string
	logFormat, logLevel                  string
	name, peerAddress, peerCerts         string
	join                                 bool
	dialect, emulatorKey, emulatorConfig string
	encryptionKeyFile                    string

	first      firstUser // of the environment
	asRabbitMQ bool      // the program was started as rabbitmq-server
	foreign    foreign
}

func serve(b Build, stderr io.Writer) *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use: "serve", Short: "Run the broker", Args: cobra.NoArgs,
		Long: "Run the broker. Without flags it keeps its data in ./data and listens on loopback only: MQTT on port 1883, AMQP on 5672,\n" +
			"the admin API on 15672. As long as no user was created, guest may log in with the password guest, from loopback only.\n\n" +
			"Each flag but --user has a variable, such as TURNSTONE_LOG_LEVEL, which applies if neither the flag nor the configuration file\n" +
			"sets a value.\n" +
			"TURNSTONE_DEFAULT_USER, _PASS, _PASS_FILE and _VHOST, or RABBITMQ_DEFAULT_…, name the first user.\n\n" +
			"Without --config it reads the files of RabbitMQ that RABBITMQ_CONFIG_FILE and its kin name, or that are in " + variableRabbitMQ + ",\n" +
			"or else the mosquitto.conf that " + variableMosquitto + " names.",
		Example: "  turnstone serve\n" +
			"  turnstone serve --config /etc/turnstone/turnstone.yaml\n" +
			"  turnstone serve --data /var/lib/turnstone --user admin:secret --listen mqtt://:1883 --listen http://127.0.0.1:15672",
		RunE: func(cmd *cobra.Command, _ []string) error { return f.serve(b, cmd.OutOrStdout(), stderr) },
	}
	cmd.Flags().StringVar(&f.config, "config", os.Getenv("TURNSTONE_CONFIG"), "configuration `FILE`; it is read again when it changes and on SIGHUP")
	f.define(cmd)
	return cmd
}

// define adds the flags that override keys of the configuration to a command.
func (f *flags) define(cmd *cobra.Command) {
	set := cmd.Flags()
	set.StringVar(&f.data, "data", "", "data `DIR` (default \"data\")")
	set.StringArrayVar(&f.listen, "listen", nil, "listener `URL`: mqtt, mqtts, ws, wss, amqp, amqps, stomp, stomps, stompws, stompwss, openwire, openwires, sb, sbs, iot, iots, http, https, metrics or peer://HOST:PORT; repeatable, and replaces the default listeners")
	set.StringVar(&f.user, "user", "", "`NAME:PASSWORD` of an administrator of virtual host / to create when there is no user yet")
	set.StringVar(&f.tlsCert, "tls-cert", "", "certificate `FILE` of every …s:// listener")
	set.StringVar(&f.tlsKey, "tls-key", "", "key `FILE` of the certificate")
	set.StringVar(&f.tlsClients, "tls-client-ca", "", "`FILE` with the authorities of client certificates")
	set.StringVar(&f.dialect, "dialect", "", "`NAME` of the system to stand in for: "+strings.Join(config.Dialects(), ", "))
	set.StringVar(&f.emulatorKey, "emulator-key", "", "from `WHERE` the emulator's well-known key is accepted: never, loopback or always (default loopback with the dialect)")
	set.StringVar(&f.emulatorConfig, "emulator-config", "", "the emulator's Config.json `FILE` (default $"+variableEmulatorConfig+" with the dialect)")
	set.StringVar(&f.encryptionKeyFile, "encryption-key-file", "", "`FILE` with the secret that encrypts the secrets of links and rules, and shared access keys (default: generated)")
	set.StringVar(&f.name, "name", "", "`NAME` of the node in its cluster (default the host name)")
	set.StringVar(&f.peerAddress, "peer-address", "", "`HOST:PORT` at which other members reach the peer listener (default its own address)")
	set.StringVar(&f.peerCerts, "peer-certs", "", "`DIR` with the certificates of the peer listener; see peer-certs")
	set.BoolVar(&f.join, "join", false, "without data, wait to be added to a cluster instead of founding one")
	set.StringVar(&f.logFormat, "log-format", "", "text or json (default \"text\")")
	set.StringVar(&f.logLevel, "log-level", "", "debug, info, warn or error (default \"info\")")
}

// defineStopped adds the flags that name the data directory of a stopped broker to a command.
func (f *flags) defineStopped(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.data, "data", "", "data `DIR` (same default as serve)")
	cmd.Flags().StringVar(&f.config, "config", os.Getenv("TURNSTONE_CONFIG"), "configuration `FILE` of the broker")
}

func (f *flags) serve(b Build, stdout, stderr io.Writer) error {
	c, err := f.load()
	if err != nil {
		return manage.Usage(err)
	}
	ctx, stop := signalled()
	defer stop()
	reload := make(chan os.Signal, 1)
	signal.Notify(reload, syscall.SIGHUP)
	defer signal.Stop(reload)
	if c.Audit.Stdout {
		signal.Ignore(syscall.SIGPIPE) // or a reader of the audit log that ends would end the broker
		stdout = stderr                // that reader expects nothing but records
	}
	collector.Steer(config.ProcessMemory)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	o := server.Options{
		Config: c, ConfigFile: f.config, Override: f.override, Reload: reload, GeneratedUser: f.generatedUser(c),
		Version: b.Version, Commit: b.Commit, LogTo: stderr, PrintTo: stdout,
		Notify: tellSystemd, Fatal: func() { os.Exit(exitFailed) }, Crashed: func() { os.Exit(exitCrash) },
		Declared: f.foreign.declared, ControlSocket: os.Getenv(variableControl), Stop: cancel, OnStart: f.foreign.report,
	}
	if f.asRabbitMQ {
		o.OnReady = announceAsRabbitMQ
	}
	return server.Run(ctx, o)
}

// tellSystemd notifies the service manager behind $NOTIFY_SOCKET, if there is one, that the broker is ready or stops.
func tellSystemd(ready bool) {
	state := daemon.SdNotifyReady
	if !ready {
		state = daemon.SdNotifyStopping
	}
	if _, err := daemon.SdNotify(false, state); err != nil {
		fmt.Fprintf(os.Stderr, "turnstone: cannot notify systemd: %v\n", err)
	}
}

// signalled returns a context that ends with the first SIGTERM or SIGINT. The second one ends the process at once.
func signalled() (context.Context, func()) {
	ctx, cancel := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	done := make(chan struct{})
	crash.Go(func() { // ends with stop
		for first := true; ; first = false {
			select {
			case <-signals:
				if !first {
					os.Exit(exitFailed)
				}
				cancel()
			case <-done:
				return
			}
		}
	})
	return ctx, func() {
		signal.Stop(signals)
		cancel()
		close(done)
	}
}

// load reads the configuration file, if there is one, puts the command line over it and validates the whole.
func (f *flags) load() (config.Config, error) {
	c := config.DefaultHere()
	if f.user != "" {
		if name, password, ok := strings.Cut(f.user, ":"); !ok || name == "" || password == "" {
			return c, errors.New("--user: want NAME:PASSWORD")
		}
	}
	var err error
	if f.first, err = firstUserOf(os.Getenv); err != nil {
		return c, err
	}
	if c, err = f.loadForeign(c); err != nil {
		return c, err
	}
	if f.config != "" {
		if c, err = config.LoadWith(f.config, f.override); err != nil {
			return c, err
		}
	}
	c = f.override(c)
	if err = c.Validate(); err != nil && len(f.foreign.files) > 0 {
		err = fmt.Errorf("the configuration that follows from %s is refused: %w", strings.Join(f.foreign.files, ", "), err)
	}
	return c, err
}

// generatedUser returns the user of the environment whose password the broker generates, unless the configuration names users.
func (f *flags) generatedUser(c config.Config) config.BootstrapUser {
	if f.first.generated() && len(c.Auth.BootstrapUsers) == 0 {
		return f.first.BootstrapUser
	}
	return config.BootstrapUser{}
}

// override applies the command line to a configuration, and the first user of the environment where neither names one.
func (f *flags) override(c config.Config) config.Config {
	c.DataDir = cmp.Or(f.data, c.DataDir)
	c.TLS.CertFile = cmp.Or(f.tlsCert, c.TLS.CertFile)
	c.TLS.KeyFile = cmp.Or(f.tlsKey, c.TLS.KeyFile)
	c.TLS.ClientCAFile = cmp.Or(f.tlsClients, c.TLS.ClientCAFile)
	c.Cluster.Name = cmp.Or(f.name, c.Cluster.Name)
	c.Cluster.Address = cmp.Or(f.peerAddress, c.Cluster.Address)
	c.Cluster.Certificates = cmp.Or(f.peerCerts, c.Cluster.Certificates)
	c.Log.Format = cmp.Or(f.logFormat, c.Log.Format)
	c.Log.Level = cmp.Or(f.logLevel, c.Log.Level)
	c.Cluster.Join = c.Cluster.Join || f.join
	if len(f.listen) > 0 {
		c.Listeners = f.listen
	}
	c.Auth.EncryptionKeyFile = cmp.Or(f.encryptionKeyFile, c.Auth.EncryptionKeyFile)
	c.Auth.DefaultPasswords = cmp.Or(os.Getenv(ownPrefix+"PASSWORDS"), c.Auth.DefaultPasswords)
	c = f.overrideDialect(c)
	if name, password, ok := strings.Cut(f.user, ":"); ok {
		first := config.BootstrapUser{Name: name, Password: password, Tags: []string{catalog.TagAdministrator}}
		c.Auth.BootstrapUsers = append([]config.BootstrapUser{first}, c.Auth.BootstrapUsers...)
	}
	if len(c.Auth.BootstrapUsers) == 0 && f.first.Name != "" && !f.first.generated() {
		c.Auth.BootstrapUsers = []config.BootstrapUser{f.first.BootstrapUser}
		if f.first.public() && c.Auth.DefaultPasswords == "" {
			c.Auth.DefaultPasswords = config.DefaultPasswordsBootstrap
		}
	}
	return c
}

// variableEmulatorConfig is the emulator's own variable for its Config.json. Other programs use the name too, so it needs the dialect.
const variableEmulatorConfig = "CONFIG_PATH"

// overrideDialect is the part of override that concerns the dialect, whose listeners replace those that are chosen by then.
func (f *flags) overrideDialect(c config.Config) config.Config {
	c.Dialect = cmp.Or(f.dialect, c.Dialect)
	c.ServiceBus.EmulatorKey = cmp.Or(f.emulatorKey, c.ServiceBus.EmulatorKey)
	c.ServiceBus.EmulatorConfig = cmp.Or(f.emulatorConfig, c.ServiceBus.EmulatorConfig)
	if c.Dialect == config.DialectServiceBus {
		c.ServiceBus.EmulatorConfig = cmp.Or(c.ServiceBus.EmulatorConfig, os.Getenv(variableEmulatorConfig))
	}
	return c.WithDialect()
}
