package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/turnstone-mq/turnstone/broker/internal/compat/migration"
	"github.com/turnstone-mq/turnstone/internal/manage"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

const migrateSteps = "Without a flag, the command imports the definitions, links the brokers, and shows the progress while you move the clients.\n" +
	"--finish then moves the remaining messages, and says when the old broker can be switched off. Until then, --undo goes back.\n" +
	"The state is in Turnstone, so you can interrupt the command, and run it again from any machine."

func migrateCommand(stdout io.Writer) *cobra.Command {
	rabbitMQ := newMigrateCommand(stdout, migration.RabbitMQ)
	rabbitMQ.Use, rabbitMQ.Short = "rabbitmq URL", "Move from a running RabbitMQ, whose management API is at URL"
	rabbitMQ.Example = "  turnstone migrate rabbitmq http://admin@rabbit:15672 --old-password-file secret --dry-run"

	var configuration string
	mosquitto := newMigrateCommand(stdout, func(a migration.Address) (migration.OldBroker, error) { return migration.Mosquitto(a, configuration) })
	mosquitto.Use, mosquitto.Short = "mosquitto URL", "Move from a running Mosquitto, which listens at URL"
	mosquitto.Example = "  turnstone migrate mosquitto mqtt://admin@mosquitto --old-password-file secret --mosquitto-conf mosquitto.conf"
	mosquitto.Flags().StringVar(&configuration, "mosquitto-conf", "", "import the users, access rules and bridges of this configuration `FILE`")

	for _, cmd := range []*cobra.Command{rabbitMQ, mosquitto} {
		cmd.Long = cmd.Short + ".\n\n" + migrateSteps
	}
	return parent("migrate", "Move from another broker while its clients work", "a broker: mosquitto or rabbitmq", mosquitto, rabbitMQ)
}

// migrateFlags are the flags that all kinds of old brokers share.
type migrateFlags struct {
	migration.Migration
	target                       manage.Target
	linkURL, passwordFile, ca    string
	dryRun, detach, finish, undo bool
}

func newMigrateCommand(stdout io.Writer, open func(migration.Address) (migration.OldBroker, error)) *cobra.Command {
	f := migrateFlags{Migration: migration.Migration{Out: stdout}}
	cmd := &cobra.Command{Args: cobra.ExactArgs(1), RunE: func(cmd *cobra.Command, args []string) error {
		address, err := f.address(args[0], cmd.InOrStdin())
		if err == nil {
			f.Old, err = open(address)
		}
		if err = errors.Join(err, f.check()); err != nil {
			return manage.Usage(err)
		}
		defer f.Old.Close()
		return f.run()
	}}
	f.target.AddFlags(cmd)
	set := cmd.Flags()
	set.BoolVar(&f.dryRun, "dry-run", false, "list what would be done and what cannot be migrated, and change nothing")
	set.BoolVar(&f.detach, "detach", false, "return when the links work; new definitions are then picked up by the next run")
	set.BoolVar(&f.finish, "finish", false, "move the remaining messages, and remove the links")
	set.BoolVar(&f.undo, "undo", false, "wait until Turnstone's clients have left, move the messages back, and remove the links and the imports")
	set.BoolVar(&f.Force, "force", false, "finish or undo although clients or messages stay behind, or the old broker is gone")
	set.StringVar(&f.passwordFile, "old-password-file", "", "`FILE` with the password at the old broker; - is standard input (default $TURNSTONE_OLD_PASSWORD)")
	set.StringVar(&f.ca, "old-ca", "", "`FILE` with the authorities of the old broker's certificates (default the system's)")
	set.StringVar(&f.linkURL, "link-url", "", "`URL` at which Turnstone reaches the old broker (default that of an earlier run, or the host of the argument)")
	set.DurationVar(&f.QuietPeriod, "quiet-period", migration.DefaultQuietPeriod, "how long a broker must be unused; more than two of RabbitMQ's collect_statistics_interval")
	return cmd
}

func (f *migrateFlags) check() error {
	chosen := 0
	for _, set := range []bool{f.dryRun, f.detach, f.finish, f.undo} {
		if set {
			chosen++
		}
	}
	switch {
	case chosen > 1:
		return errors.New("give only one of --dry-run, --detach, --finish and --undo")
	case f.Force && !f.finish && !f.undo:
		return errors.New("--force needs --finish or --undo")
	case f.QuietPeriod <= 0:
		return errors.New("--quiet-period must be positive")
	}
	return nil
}

func (f *migrateFlags) address(url string, stdin io.Reader) (a migration.Address, err error) {
	a = migration.Address{URL: url, LinkURL: f.linkURL, Password: os.Getenv("TURNSTONE_OLD_PASSWORD")}
	if f.passwordFile != "" {
		if a.Password, err = manage.ReadPassword(f.passwordFile, stdin); err != nil {
			return a, fmt.Errorf("--old-password-file: %w", err)
		}
	}
	if f.ca != "" {
		authorities, err := os.ReadFile(f.ca)
		if err != nil {
			return a, fmt.Errorf("--old-ca: %w", err)
		}
		a.CA = string(textfile.PEM(authorities))
	}
	return a, nil
}

func (f *migrateFlags) run() error {
	const prompts = true
	broker, err := f.target.Connect(context.Background(), prompts)
	if err != nil {
		return err
	}
	defer broker.Close()
	f.Admin = broker.Client
	ctx, stop := signalled()
	defer stop()
	switch {
	case f.dryRun:
		err = f.DryRun(ctx)
	case f.finish:
		err = f.Finish(ctx)
	case f.undo:
		err = f.Undo(ctx)
	default:
		if err = f.Start(ctx); err == nil && !f.detach {
			err = f.Watch(ctx)
		}
	}
	if err != nil && ctx.Err() != nil {
		return errors.New("interrupted: the links keep working, and the same command goes on from here")
	}
	return err
}
