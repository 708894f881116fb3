// Package manage has the commands that inspect and change a running broker: one file for each subject, such as queues or
// users. They call the admin API and nothing else, so the broker decides about permissions. Package cli and the kubectl plugin
// add them to their programs.
package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Commands returns the commands of the program turnstone, which finds its broker by a Target.
func Commands() []*cobra.Command {
	turnstone := Program{Name: programName, DefaultVhost: "that of the context, or /", NewConnector: func() Connector { return new(Target) }}
	return append(turnstone.Commands(), contexts())
}

// programName is the name of the program in the examples of the verbs.
const programName = "turnstone"

// A Program is a command line that has the commands.
type Program struct {
	Name         string // as its user types it
	DefaultVhost string // in words, for the help of --vhost
	// Shorthands are the letters of the program's own flags, which no flag of a command gets.
	Shorthands string
	// NewConnector is called for each command.
	NewConnector func() Connector
}

// A Connector is the way in which a program finds a broker and logs in.
type Connector interface {
	// AddFlags adds the flags that name the broker to a command.
	AddFlags(cmd *cobra.Command)
	// Connect returns the broker that the flags name. Without prompts it leaves the terminal and standard input alone.
	Connect(ctx context.Context, prompts bool) (Broker, error)
}

// A Broker is a client of a broker's admin API.
type Broker struct {
	Client      *client.Client
	URL         string // or another name for messages; without a password
	User        string
	VirtualHost string // the default of --vhost; may be empty
	// Close closes the client, and whatever carries its connections.
	Close func()
	// Remedy returns the error of a request with advice on the program's flags; nil if it has none for the error.
	Remedy func(error) error
}

// Commands returns the commands that call a broker.
func (p Program) Commands() (all []*cobra.Command) {
	for _, v := range []verb{
		status(), queues(), exchanges(), bindings(), connections(), channels(), consumers(), sessions(), retained(),
		vhosts(), users(), permissions(), roles(), bans(), policies(), topicPolicies(), links(), sqlRules(), traces(), members(),
		devices(), credentials(), deviceGroups(), devicePolicies(), documents(), history(), jobs(), pub(), sub(), watch(),
	} {
		all = append(all, p.command(v))
	}
	return all
}

// The exit codes. Errors without a code have exitNegative.
const (
	exitNegative = 1 // the command failed, or its answer is no
	ExitUsage    = 2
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

func (e *ExitError) Unwrap() error { return e.Err }

// Usage marks an error as a mistake in the command line or in a file. It returns nil for nil.
func Usage(err error) error {
	if err == nil {
		return nil
	}
	return &ExitError{ExitUsage, err}
}

// Usagef is Usage with a formatted text.
func Usagef(format string, args ...any) error { return Usage(fmt.Errorf(format, args...)) }

// CheckArguments makes wrong arguments of a command, and of the commands below it, errors of usage that end with a hint.
func CheckArguments(c *cobra.Command, hint string) {
	if check := c.Args; check != nil {
		c.Args = func(c *cobra.Command, args []string) error {
			if err := check(c, args); err != nil {
				return Usagef("%w%s", err, hint)
			}
			return nil
		}
	}
	for _, below := range c.Commands() {
		CheckArguments(below, hint)
	}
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
	below                []verb // of a subject
}

// A call is one run of a verb.
type call struct {
	Broker // with the VirtualHost of --vhost, if that is given
	printer
	cmd *cobra.Command
}

// vhost returns the virtual host of a command about single objects. Lists use VirtualHost, where empty means all.
func (c *call) vhost() string { return cmp.Or(c.VirtualHost, object.DefaultVirtualHost) }

func (c *call) given(flag string) bool { return c.cmd.Flags().Changed(flag) }

// options are the flags that all verbs have.
type options struct {
	connector Connector
	vhost     string
	format    format
	timeout   time.Duration
}

func (p Program) command(v verb) *cobra.Command {
	o := options{connector: p.NewConnector()}
	cmd := &cobra.Command{Use: v.use, Short: v.short, Aliases: v.aliases, Args: argumentsOf(v.use)}
	cmd.Example = strings.ReplaceAll(v.example, "  "+programName+" ", "  "+p.Name+" ")
	separator := ".\n\n"
	if len(v.below) > 0 {
		cmd.Args, separator = noVerb, ". "
		cmd.SetFlagErrorFunc(explainFlag)
	}
	if v.long != "" {
		cmd.Long = v.short + separator + v.long
	}
	for _, below := range v.below {
		cmd.AddCommand(p.command(below))
	}
	set := cmd.Flags()
	set.SortFlags = false // the verb's own flags come first
	p.addFlags(set, v)
	o.format.addFlag(cmd, v.formats...)
	set.StringVarP(&o.vhost, "vhost", "p", "", "virtual host `NAME` (default "+p.DefaultVhost+"; in lists all)")
	set.DurationVar(&o.timeout, "timeout", max(cmp.Or(v.timeout, defaultTimeout), 0), "end after `DURATION`; 0 is never")
	o.connector.AddFlags(cmd)
	o.addCompletion(cmd, v.complete)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("vhost") && o.vhost == "" && !v.allVhosts { // an unset variable of a script must not mean /
			return Usagef("--vhost is empty: name a virtual host")
		}
		ctx := cmd.Context()
		c, err := o.connect(ctx, cmd, withPrompts)
		if err != nil {
			return err
		}
		defer c.Close()
		if o.timeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, o.timeout)
			defer cancel()
		}
		return c.explain(v.run(ctx, c, args))
	}
	return cmd
}

// addFlags adds the flags of a verb, without the shorthands that the program has taken.
func (p Program) addFlags(set *pflag.FlagSet, v verb) {
	if v.flags == nil {
		return
	}
	own := new(pflag.FlagSet)
	v.flags(own)
	own.VisitAll(func(f *pflag.Flag) {
		if strings.ContainsAny(f.Shorthand, p.Shorthands) {
			f.Shorthand = ""
		}
		set.AddFlag(f)
	})
}

// The arguments of Connector.Connect.
const withPrompts, withoutPrompts = true, false

func (o *options) connect(ctx context.Context, cmd *cobra.Command, prompts bool) (*call, error) {
	b, err := o.connector.Connect(ctx, prompts)
	if err != nil {
		return nil, err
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

// subject returns a verb with others below it. Without one of them it runs list.
func subject(name, short string, list verb, verbs ...verb) verb {
	s := list
	list.use, list.aliases = "list", []string{"ls"}
	s.use, s.short, s.below = name, short, append(verbs, list)
	return s
}

// withNamed returns a verb's run function that gets the object which the first argument names, and passes it to use.
func withNamed[T any](
	get func(c *client.Client, ctx context.Context, vhost, name string) (T, error), use func(context.Context, *call, T) error,
) func(context.Context, *call, []string) error {
	return func(ctx context.Context, c *call, args []string) error {
		o, err := get(c.Client, ctx, c.vhost(), args[0])
		if err != nil {
			return err
		}
		return use(ctx, c, o)
	}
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
		return Usagef("%w: put -- before a name that begins with a dash", err)
	}
	return Usage(err)
}

// explain adds the remedy to an error of a request.
func (c *call) explain(err error) error {
	var refusal *client.Error
	switch remedy := c.Remedy(err); {
	case remedy != nil:
		return remedy
	case errors.As(err, &refusal):
		return errors.New(refusal.Message)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s did not answer within --timeout; a change may still take effect", c.URL)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w; the broker has stopped, or %s is not its admin API", err, c.URL)
	}
	return err
}
