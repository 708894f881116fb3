// Package plugin is the kubectl plugin kubectl-turnstone: its commands, their output, and their exit codes. Package
// cluster has its connections, package manifest reads and writes manifests, and package manage has the commands for the
// objects inside a broker. The plugin uses the broker only through its admin API.
package plugin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/cli-runtime/pkg/genericclioptions"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/manage"
	"github.com/turnstone-mq/turnstone/plugin/cluster"
)

// The exit codes, on which scripts rely.
const (
	ExitNo     = 1                // the answer is no: not allowed, not ready, something differs
	ExitUsage  = manage.ExitUsage // the command line or a file is wrong
	ExitFailed = 3                // the operation failed
)

// Version of the program.
type Version struct{ Version, Commit string }

// errNo is the error of a command whose negative answer has been printed already.
var errNo = &manage.ExitError{Code: ExitNo}

// Streams are the standard streams of the process.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
}

// plugin has the options that all commands share.
type plugin struct {
	Streams
	flags   *genericclioptions.ConfigFlags
	address string // of the admin API; empty is a pod of the broker
}

// Run runs one command and returns its exit code.
func Run(ctx context.Context, args []string, s Streams, v Version) int {
	p := &plugin{Streams: s, flags: genericclioptions.NewConfigFlags(true)}
	// --as names a user of the broker; to impersonate a user of Kubernetes, use a context.
	p.flags.Impersonate, p.flags.ImpersonateUID, p.flags.ImpersonateGroup, p.flags.ImpersonateUserExtra = nil, nil, nil, nil
	root := p.root(v)
	root.SetArgs(args)
	root.SetIn(s.In)
	root.SetOut(s.Out)
	root.SetErr(s.Err)
	err := root.ExecuteContext(ctx)
	var exit *manage.ExitError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		if exit.Err != nil {
			printError(s.Err, err)
		}
		return exit.Code
	case ctx.Err() != nil:
		return ExitFailed // the user has interrupted it
	}
	printError(s.Err, cluster.ExplainAdmin(err))
	return ExitFailed
}

// printError keeps the lines of an error, and escapes other control characters: clients choose the names in it.
func printError(w io.Writer, err error) {
	for line := range strings.SplitSeq("error: "+err.Error(), "\n") {
		fmt.Fprintln(w, console.Visible(line))
	}
}

// programName is the plugin as its user types it.
const programName = "kubectl turnstone"

func (p *plugin) root(v Version) *cobra.Command {
	root := &cobra.Command{
		Use:   "kubectl-turnstone",
		Short: "Inspect and manage Turnstone brokers on Kubernetes",
		Long: "Inspect and manage Turnstone brokers on Kubernetes.\n\n" +
			"A broker is named by its MessageBroker in the namespace of -n or of the context. Most commands talk to the broker's admin API,\n" +
			"through a port of one of its pods, as its administrator: they need to read the Secrets BROKER-admin, BROKER-ca and BROKER-tls\n" +
			"and to forward ports. Exit codes: 0 done, or yes; 1 no (not allowed, not ready, something differs); 2 the command line or a file\n" +
			"is wrong; 3 the command failed.",
		SilenceErrors: true, SilenceUsage: true,
		Annotations: map[string]string{cobra.CommandDisplayNameAnnotation: programName},
	}
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return manage.Usagef("%w (%s --help lists the flags)", err, c.CommandPath())
	})
	root.RunE = func(c *cobra.Command, args []string) error {
		if len(args) > 0 {
			return manage.Usagef("there is no command %q; there are %s", args[0], strings.Join(names(c), ", "))
		}
		return c.Help()
	}
	root.Args = cobra.ArbitraryArgs
	p.flags.AddFlags(root.PersistentFlags())
	root.AddCommand(
		p.statusCommand(), p.topCommand(), p.uiCommand(), p.planCommand(), p.diffCommand(), p.exportCommand(), p.importCommand(), p.canICommand(),
		p.pubCommand(), p.subCommand(), p.drainCommand(), p.undrainCommand(), p.forceCommand(), p.logsCommand(), p.bundleCommand(), versionCommand(v),
	)
	root.AddGroup(&cobra.Group{ID: "kubernetes", Title: "Work with MessageBrokers:"}, &cobra.Group{ID: "manage", Title: "Manage the objects and clients in a broker:"})
	for _, c := range root.Commands() {
		c.GroupID, c.DisableFlagsInUseLine = "kubernetes", true
		manage.CheckArguments(c, ": "+c.UseLine())
	}
	for _, c := range p.managementCommands(root) {
		c.GroupID = "manage"
		manage.CheckArguments(c, "") // their errors have the usage
		root.AddCommand(c)
	}
	complete(root, "namespace", p.namespaces)
	return root
}

func names(c *cobra.Command) (out []string) {
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			out = append(out, sub.Name())
		}
	}
	return out
}

func versionCommand(v Version) *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print version and commit of this plugin", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			_, err := fmt.Fprintf(c.OutOrStdout(), "kubectl-turnstone %s (commit %s)\n", v.Version, v.Commit)
			return err
		},
	}
}

// addAddress adds the flag of commands that call the admin API.
func (p *plugin) addAddress(c *cobra.Command) {
	c.Flags().StringVar(&p.address, "address", "", "`URL` of the admin API, such as https://broker.example:15671, instead of a port of a pod")
}

// connect reads the kubeconfig.
func (p *plugin) connect() (*cluster.Cluster, error) { return cluster.New(p.flags) }

// find returns the MessageBroker of a name, and its cluster.
func (p *plugin) find(ctx context.Context, name string) (*cluster.Cluster, *v1.MessageBroker, error) {
	c, err := p.connect()
	if err != nil {
		return nil, nil, err
	}
	b, err := c.Broker(ctx, name)
	return c, b, err
}

// chosen returns the MessageBroker that the arguments name or, without arguments, all of the namespace or of the cluster.
func (p *plugin) chosen(ctx context.Context, args []string, all bool) (*cluster.Cluster, []v1.MessageBroker, error) {
	if len(args) > 0 {
		c, b, err := p.find(ctx, args[0])
		if err != nil {
			return nil, nil, err
		}
		return c, []v1.MessageBroker{*b}, nil
	}
	c, err := p.connect()
	if err != nil {
		return nil, nil, err
	}
	namespace, where := c.Namespace, fmt.Sprintf("in namespace %q: name its namespace with -n, or use -A", c.Namespace)
	if all {
		namespace, where = "", "in this cluster: kubectl apply one (config/samples/broker.yaml is an example)"
	}
	list, err := c.Brokers(ctx, namespace)
	if err == nil && len(list) == 0 {
		err = fmt.Errorf("there is no MessageBroker %s", where)
	}
	return c, list, err
}

// reach is find, and connects to the broker's admin API.
func (p *plugin) reach(ctx context.Context, name string) (*cluster.Cluster, *v1.MessageBroker, *cluster.Admin, error) {
	c, b, err := p.find(ctx, name)
	if err != nil {
		return nil, nil, nil, err
	}
	a, err := c.Admin(ctx, b, p.address)
	return c, b, a, err
}

// first limits a completion to the first argument.
func first(complete cobra.CompletionFunc) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return complete(c, args, word)
	}
}

// words completes a fixed list.
func words(list ...string) cobra.CompletionFunc {
	return cobra.FixedCompletions(list, cobra.ShellCompDirectiveNoFileComp)
}

// brokers completes the names of the brokers in the namespace.
func (p *plugin) brokers(c *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
	return p.ofBrokers(c.Context(), inNamespace, (*v1.MessageBroker).GetName)
}

// namespaces completes the namespaces that have brokers.
func (p *plugin) namespaces(c *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
	return p.ofBrokers(c.Context(), everywhere, (*v1.MessageBroker).GetNamespace)
}

// The namespaces in which brokers are listed.
const inNamespace, everywhere = false, true

// ofBrokers completes the values of a field of the brokers.
func (p *plugin) ofBrokers(ctx context.Context, all bool, field func(*v1.MessageBroker) string) (values []string, _ cobra.ShellCompDirective) {
	c, err := p.connect()
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	if all {
		c.Namespace = ""
	}
	list, err := c.Brokers(ctx, c.Namespace)
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	for i := range list {
		values = append(values, field(&list[i]))
	}
	slices.Sort(values)
	return slices.Compact(values), cobra.ShellCompDirectiveNoFileComp
}

// complete sets the completion of a flag.
func complete(c *cobra.Command, flag string, values cobra.CompletionFunc) {
	if err := c.RegisterFlagCompletionFunc(flag, values); err != nil {
		panic(fmt.Sprintf("completion of --%s: %v", flag, err)) // the command has no such flag, or two completions for it
	}
}
