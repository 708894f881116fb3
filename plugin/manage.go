package plugin

import (
	"context"
	"net/http"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/internal/manage"
	"github.com/turnstone-mq/turnstone/plugin/cluster"
)

// managementCommands returns the commands of package manage, except where the plugin has a command of the same name.
func (p *plugin) managementCommands(root *cobra.Command) (commands []*cobra.Command) {
	program := manage.Program{Name: programName, DefaultVhost: "/", NewConnector: func() manage.Connector { return &target{plugin: p} }}
	root.PersistentFlags().VisitAll(func(f *pflag.Flag) { program.Shorthands += f.Shorthand })
	own := names(root)
	for _, c := range program.Commands() {
		if c.Name() == "members" { // the operator changes the members, by spec.replicas, and would undo a change by hand
			c.Short = "List the members of a cluster"
			c.RemoveCommand(slices.DeleteFunc(slices.Clone(c.Commands()), func(verb *cobra.Command) bool { return verb.Name() == "list" })...)
		}
		if !slices.Contains(own, c.Name()) {
			commands = append(commands, c)
		}
	}
	return commands
}

// A target is the broker of a command whose arguments do not name it. It implements manage.Connector.
type target struct {
	*plugin
	broker string // empty is the only broker of the namespace
}

// AddFlags implements manage.Connector.
func (t *target) AddFlags(c *cobra.Command) {
	c.Flags().StringVarP(&t.broker, "broker", "b", "", "`BROKER`, where the namespace has several")
	complete(c, "broker", t.brokers)
	t.addAddress(c)
}

// Connect implements manage.Connector. It never prompts.
func (t *target) Connect(ctx context.Context, _ bool) (manage.Broker, error) {
	b, a, err := t.admin(ctx)
	if err != nil {
		return manage.Broker{}, err
	}
	remedy := func(err error) error {
		if admin.HasStatus(err, http.StatusUnauthorized) {
			return err // unchanged, so that Run explains it
		}
		return nil
	}
	return manage.Broker{Client: a.Client, URL: "MessageBroker " + b.Namespace + "/" + b.Name, User: resource.AdminUser, Close: a.Close, Remedy: remedy}, nil
}

// admin connects to the broker's admin API.
func (t *target) admin(ctx context.Context) (*v1.MessageBroker, *cluster.Admin, error) {
	var name []string
	if t.broker != "" {
		name = []string{t.broker}
	}
	c, list, err := t.chosen(ctx, name, inNamespace)
	if err != nil {
		return nil, nil, err
	}
	if len(list) > 1 {
		return nil, nil, manage.Usagef("namespace %q has %d brokers: name one with --broker", c.Namespace, len(list))
	}
	a, err := c.Admin(ctx, &list[0], t.address)
	return &list[0], a, err
}
