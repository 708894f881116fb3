// Package manage has the commands that inspect and change a running broker: one file for each subject, such as queues or
// users. They call the admin API and nothing else, so the broker decides about permissions. Package cli adds them to the
// program.
package manage

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Commands returns the commands.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		status().command(), queues(), exchanges(), bindings(), connections(), channels(), consumers(), sessions(), retained(),
		vhosts(), users(), permissions(), roles(), policies(), topicPolicies(), members(),
		pub().command(), sub().command(), watch().command(), contexts(),
	}
}

// The exit codes. Errors without a code have exitNegative.
const (
	exitNegative = 1 // the command failed, or its answer is no
	exitUsage    = 2
	exitUnknown  = 3 // of status: the broker is unreachable, or refuses the user
)

// An ExitError ends the program with an exit code. Err is nil if there is nothing more to print.
type ExitError struct {
	Code int
	Err  error
}

func (e *ExitError) Error() string {
	if e.Err == nil {
		return fmt.Sprintf("exit code %d", e.Code)
	}
	return e.Err.Error()
}

func usagef(format string, args ...any) error {
	return &ExitError{exitUsage, fmt.Errorf(format, args...)}
}

const (
	defaultTimeout = 5 * time.Minute
	noTimeout      = -1
)

// A verb describes a command that calls a broker.
type verb struct {
	use                  string // the name and the arguments: NAME is required, [NAME] optional, NAME... repeatable
	short, long, example string
	aliases              []string
	formats              []format      // beside table and JSON
	timeout              time.Duration // the default of --timeout, if it is not defaultTimeout
	allVhosts            bool          // an empty virtual host means all
	complete             []completer   // of each argument
	flags                func(*pflag.FlagSet)
	run                  func(ctx context.Context, c *call, args []string) error
}

// A call is one run of a verb.
type call struct {
	Broker // VirtualHost is that of --vhost, if it is given
	printer
	cmd *cobra.Command
}

// vhost returns the virtual host of a command about single objects. Lists use VirtualHost, where empty means all.
func (c *call) vhost() string { return cmp.Or(c.VirtualHost, object.DefaultVirtualHost) }

func (c *call) given(flag string) bool { return c.cmd.Flags().Changed(flag) }

// options are the flags that all verbs have.
type options struct {
	target  Target
	vhost   string
	format  format
	timeout time.Duration
}

func (v verb) command() *cobra.Command {
	var o options
	cmd := &cobra.Command{Use: v.use, Short: v.short, Example: v.example, Aliases: v.aliases, Args: argumentsOf(v.use)}
	if v.long != "" {
		cmd.Long = v.short + ".\n\n" + v.long
	}
	set := cmd.Flags()
	set.SortFlags = false // the verb's own come first
	if v.flags != nil {
		v.flags(set)
	}
	o.format.addFlag(cmd, v.formats...)
	set.StringVarP(&o.vhost, "vhost", "p", "", "virtual host `NAME` (default that of the context, or /; in lists all)")
	set.DurationVar(&o.timeout, "timeout", max(cmp.Or(v.timeout, defaultTimeout), 0), "end after `DURATION`; 0 is never")
	o.target.AddFlags(cmd)
	o.addCompletion(cmd, v.complete)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("vhost") && o.vhost == "" && !v.allVhosts { // an unset variable of a script must not mean /
			return usagef("--vhost is empty: name a virtual host")
		}
		c, err := o.connect(cmd)
		if err != nil {
			return err
		}
		defer c.Client.Close()
		ctx := cmd.Context()
		if o.timeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, o.timeout)
			defer cancel()
		}
		return c.explain(v.run(ctx, c, args))
	}
	return cmd
}

func (o *options) connect(cmd *cobra.Command) (*call, error) {
	b, err := o.target.Resolve()
	if err != nil {
		return nil, &ExitError{exitUsage, err}
	}
	if cmd.Flags().Changed("vhost") {
		b.VirtualHost = o.vhost
	}
	return &call{Broker: b, printer: printerOf(cmd, o.format), cmd: cmd}, nil
}

// argumentsOf returns the check of the arguments that a usage line names.
func argumentsOf(use string) cobra.PositionalArgs {
	names := strings.Fields(use)[1:]
	required := len(names) - strings.Count(use, " [")
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < required:
			return fmt.Errorf("missing %s: want %s %s", strings.TrimSuffix(names[len(args)], "..."), cmd.Parent().CommandPath(), use)
		case len(args) > len(names) && !strings.Contains(use, "..."):
			return fmt.Errorf("unexpected argument %q: want %s %s", args[len(names)], cmd.Parent().CommandPath(), use)
		}
		return nil
	}
}

// subject returns a command with verbs below it. Without a verb it runs list.
func subject(name, short string, list verb, verbs ...verb) *cobra.Command {
	list.use, list.aliases = "list", []string{"ls"}
	cmd := list.command()
	cmd.Use, cmd.Short, cmd.Aliases, cmd.Args = name, short, nil, noVerb
	for _, v := range append(verbs, list) {
		cmd.AddCommand(v.command())
	}
	cmd.SetFlagErrorFunc(explainFlag)
	return cmd
}

func noVerb(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	var verbs []string
	for _, v := range cmd.Commands() {
		verbs = append(verbs, v.Name())
	}
	return fmt.Errorf("unknown command %q for %q: want one of %s", args[0], cmd.CommandPath(), strings.Join(verbs, ", "))
}

func explainFlag(_ *cobra.Command, err error) error {
	if strings.HasPrefix(err.Error(), "unknown shorthand flag") {
		return usagef("%w: put -- before a name that begins with a dash", err)
	}
	return &ExitError{exitUsage, err}
}

// explain adds the remedy to an error of a request.
func (c *call) explain(err error) error {
	var refusal *client.Error
	var network *net.OpError
	switch {
	case errors.As(err, &refusal) && refusal.Status == http.StatusUnauthorized:
		return fmt.Errorf("%s refuses the user %q: %s; set --user, or save a login with \"turnstone context set\"", c.URL, c.User, refusal.Message)
	case errors.As(err, &refusal):
		return errors.New(refusal.Message)
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return fmt.Errorf("%w; check the host name, or give the certificate's authority with --ca", err)
	case errors.As(err, &network) && network.Op == "dial":
		return fmt.Errorf("cannot reach %s: %w; start the broker, or name another with --url or --context", c.URL, network.Err)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s did not answer within --timeout; a change may still take effect", c.URL)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w; the broker has stopped, or %s is not its admin API", err, c.URL)
	}
	return err
}

func hasStatus(err error, status int) bool {
	var refusal *client.Error
	return errors.As(err, &refusal) && refusal.Status == status
}
