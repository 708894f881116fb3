// Package rabbitctl has the commands of rabbitmqctl, rabbitmq-diagnostics and rabbitmq-plugins that health checks and set-up
// scripts of containers use, with their flags, output and exit codes. They call the admin API on the control socket of the local
// broker, and so need no password. Package cli runs them when the program has one of these names.
package rabbitctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/rabbitmq"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The names of the programs.
const (
	Control     = "rabbitmqctl"
	Diagnostics = "rabbitmq-diagnostics"
	Plugins     = "rabbitmq-plugins"
)

// A Tool is one of the programs, with its environment.
type Tool struct {
	Name     string
	Socket   string          // the path of the broker's control socket
	Files    rabbitmq.Source // for the plug-ins, and the name of the node
	In       io.Reader
	Out, Err io.Writer
}

// The exit codes, which RabbitMQ takes from sysexits.h.
const (
	exitUsage       = 64
	exitData        = 65
	exitNoUser      = 67
	exitUnavailable = 69
	exitSoftware    = 70
	exitTimeout     = 75
)

// A failure is an error with its exit code.
type failure struct {
	code int
	text string
}

func (f *failure) Error() string { return f.text }

func failf(code int, format string, args ...any) error {
	return &failure{code, fmt.Sprintf(format, args...)}
}

// A command is the first argument of a program.
type command struct {
	usage    string // its arguments
	min, max int    // how many it takes
	// flags defines the command's own flags; nil is none.
	flags func(*pflag.FlagSet)
	run   func(ctx context.Context, c *call, args []string) error
}

// many is the command.max of a list.
const many = 1 << 20

func (t Tool) commands() map[string]command {
	switch t.Name {
	case Plugins:
		return pluginCommands
	case Diagnostics:
		return merged(nodeCommands, checkCommands, listCommands)
	}
	return merged(nodeCommands, lifeCommands, listCommands, userCommands, topologyCommands, parameterCommands)
}

func merged(tables ...map[string]command) map[string]command {
	all := make(map[string]command)
	for _, t := range tables {
		maps.Copy(all, t)
	}
	return all
}

// A call is one run of a command.
type call struct {
	Tool
	api   *client.Client
	http  *http.Client // of api
	flags *pflag.FlagSet

	node, vhost, formatter   string
	quiet, silent, noHeaders bool
	timeoutSeconds           int
}

// Run runs a command line, prints its error and returns the exit code.
func (t Tool) Run(args []string) int {
	err := (&call{Tool: t}).run(args)
	if err == nil {
		return 0
	}
	f := t.explain(err)
	fmt.Fprintf(t.Err, "Error:\n%s\n", f.text)
	return f.code
}

// explain gives an error its exit code.
func (t Tool) explain(err error) *failure {
	var f *failure
	var refused *client.Error
	switch {
	case errors.As(err, &f):
		return f
	case errors.Is(err, context.DeadlineExceeded):
		return &failure{exitTimeout, "the operation timed out: give it more seconds with --timeout"}
	case errors.Is(err, os.ErrPermission) && isUnreachable(err):
		return &failure{exitUnavailable, fmt.Sprintf("cannot open %s: run the command as the broker's user, or as root", t.Socket)}
	case isUnreachable(err):
		return &failure{exitUnavailable, "the broker does not run: nothing answers on " + t.Socket}
	case errors.As(err, &refused) && refused.Status == http.StatusServiceUnavailable:
		return &failure{exitUnavailable, refused.Message}
	case errors.As(err, &refused) && refused.Status < http.StatusInternalServerError:
		return &failure{exitData, refused.Message}
	}
	return &failure{exitSoftware, err.Error()}
}

func isUnreachable(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}

// defineFlags defines the flags that every command has, before or behind its name.
func (c *call) defineFlags() {
	c.flags = pflag.NewFlagSet(c.Name, pflag.ContinueOnError)
	c.flags.SetOutput(io.Discard)
	c.flags.StringVarP(&c.node, "node", "n", "", "`NAME` of the node, which must be the local one")
	c.flags.StringVarP(&c.vhost, "vhost", "p", object.DefaultVirtualHost, "virtual host `NAME`")
	c.flags.StringVar(&c.formatter, "formatter", "", "json prints lists and the status as JSON")
	c.flags.BoolVarP(&c.quiet, "quiet", "q", false, "print only results")
	c.flags.BoolVarP(&c.silent, "silent", "s", false, "print only results, without the headers of tables")
	c.flags.BoolVar(&c.noHeaders, "no-table-headers", false, "print no headers of tables")
	c.flags.IntVarP(&c.timeoutSeconds, "timeout", "t", 300, "how many `SECONDS` the command may take; -1 is no limit")
	c.flags.BoolP("longnames", "l", false, "not needed: the command reaches the node by a socket")
	c.flags.String("erlang-cookie", "", "not needed: the command must run as the broker's user, or as root")
}

// parse returns the command with its arguments. The zero command asks for help.
func (c *call) parse(args []string) (command, []string, error) {
	c.defineFlags()
	c.flags.SetInterspersed(false)
	err := c.flags.Parse(args)
	if errors.Is(err, pflag.ErrHelp) || c.flags.Arg(0) == "help" {
		return command{}, nil, nil
	}
	name := c.flags.Arg(0)
	cmd, known := c.commands()[name]
	if err == nil && !known {
		return cmd, nil, failf(exitUsage, "Command '%s' not found. This is Turnstone, whose %s has: %s. The program turnstone has more commands.",
			name, c.Name, strings.Join(slices.Sorted(maps.Keys(c.commands())), ", "))
	}
	if err == nil {
		if cmd.flags != nil {
			cmd.flags(c.flags)
		}
		c.flags.SetInterspersed(true)
		err = c.flags.Parse(c.flags.Args()[1:])
	}
	switch n := c.flags.NArg(); {
	case errors.Is(err, pflag.ErrHelp) && slices.Contains(args, "--help"): // -h may be the beginning of a password
		return command{}, nil, nil
	case err != nil: // its text may have a password that begins with a dash
		err = errors.New("an option is not known, or its value is wrong; put -- before arguments that begin with a dash")
	case n < cmd.min:
		err = errors.New("not enough arguments")
	case n > cmd.max:
		err = errors.New("too many arguments")
	case !slices.Contains([]string{"", "table", "json"}, c.formatter):
		err = errors.New("--formatter: want table or json")
	default:
		return cmd, c.flags.Args(), nil
	}
	return cmd, nil, failf(exitUsage, "%v\nUsage: %s %s %s; --help lists the options", err, c.Name, name, cmd.usage)
}

func (c *call) run(args []string) error {
	cmd, args, err := c.parse(args)
	if err != nil {
		return err
	}
	if cmd.run == nil {
		c.help()
		return nil
	}
	if err := c.chooseNode(); err != nil {
		return err
	}
	if err := c.connect(); err != nil {
		return err
	}
	defer c.api.Close()
	ctx := context.Background()
	if c.timeoutSeconds > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, time.Duration(c.timeoutSeconds)*time.Second)
		defer cancel()
	}
	return cmd.run(ctx, c, args)
}

func (c *call) help() {
	fmt.Fprintf(c.Out, "Usage: %s [OPTIONS] COMMAND\n\nCommands:\n", c.Name)
	all := c.commands()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		fmt.Fprintln(c.Out, " ", strings.TrimSpace(name+" "+all[name].usage))
	}
	fmt.Fprintf(c.Out, "\nOptions:\n%s", c.flags.FlagUsages())
}

// chooseNode completes the name of the node, and refuses one of another machine: the command would act on the wrong broker.
func (c *call) chooseNode() error {
	host, _ := os.Hostname() // without one, the node is on localhost
	short := func(host string) string { return strings.Split(host, ".")[0] }
	complete := func(node string) (name, at string) {
		name, at, _ = strings.Cut(node, "@")
		return name, cmp.Or(at, short(host), "localhost")
	}
	ownName, ownHost := complete(cmp.Or(c.Files.Variables["RABBITMQ_NODENAME"], "rabbit"))
	name, at := complete(cmp.Or(c.node, ownName+"@"+ownHost))
	if name != ownName || at != ownHost && at != "localhost" && short(at) != short(host) {
		return failf(exitUnavailable, "node %s is not the local one, %s@%s: run the command in its container, or use turnstone with --url", c.node, ownName, ownHost)
	}
	c.node = name + "@" + at
	return nil
}

// socketURL is the address of requests to the control socket, whose host means nothing.
const socketURL = "http://localhost"

// connect makes the client. It opens the socket with the first request.
func (c *call) connect() (err error) {
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		if c.Socket == "" {
			return nil, failf(exitUnavailable, "there is no control socket: set TURNSTONE_CONTROL_SOCKET for the broker and for this command")
		}
		return new(net.Dialer).DialContext(ctx, "unix", c.Socket)
	}}
	c.http = &http.Client{Transport: transport}
	c.api, err = client.New(client.Options{URL: socketURL, Wrap: func(http.RoundTripper) http.RoundTripper { return transport }})
	return err
}

// announce prints what the command is about to do, unless only results are wanted.
func (c *call) announce(format string, args ...any) {
	if !c.quiet && !c.silent && c.formatter != "json" {
		fmt.Fprintf(c.Out, format+"\n", args...)
	}
}

// conclude prints the result of a command.
func (c *call) conclude(format string, args ...any) error {
	if c.formatter == "json" {
		return c.printJSON(map[string]string{"result": "ok", "node": c.node, "message": fmt.Sprintf(format, args...)})
	}
	_, err := fmt.Fprintf(c.Out, format+"\n", args...)
	return err
}

// option returns the value of one of the command's own flags.
func (c *call) option(name string) string { return c.flags.Lookup(name).Value.String() }
