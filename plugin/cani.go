package plugin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/manage"
)

// verbs are the operations whose permission can be checked.
var verbs = []string{"publish", "subscribe", "receive", "unsubscribe", "configure", "read", "write"}

func (p *plugin) canICommand() *cobra.Command {
	var output format
	t := &target{plugin: p}
	var quiet, anonymous bool
	var q admin.Question
	c := &cobra.Command{
		Use:   "can-i publish|subscribe|receive|unsubscribe|configure|read|write TARGET (--as USER | --anonymous) [flags]",
		Short: "Ask a broker whether a user may do something, and by which rule",
		Long: "Ask a broker whether a user may do something, and by which rule. The broker decides as if the user tried, without doing it: TARGET is an\n" +
			"MQTT topic or filter for publish, subscribe, receive and unsubscribe, with --exchange a routing or binding key of AMQP, and for the\n" +
			"others the name of an exchange or queue. Exit code 0 when the answer is yes, 1 when it is no.",
		Example:           "  kubectl turnstone can-i publish sensors/1 --as app\n  kubectl turnstone can-i read orders --as app --vhost tenant -b broker",
		Args:              cobra.ExactArgs(2),
		ValidArgsFunction: first(words(verbs...)),
		RunE: func(c *cobra.Command, args []string) error {
			switch {
			case !slices.Contains(verbs, args[0]):
				return manage.Usagef("%q is not one of %s", args[0], strings.Join(verbs, ", "))
			case (q.User == "") == !anonymous:
				return manage.Usagef("use --as USER, or --anonymous")
			}
			q.Action, q.Target = args[0], args[1]
			return t.canI(c.Context(), q, quiet, output)
		},
	}
	output.addFormat(c, formatJSON, formatYAML)
	f := c.Flags()
	f.StringVar(&q.User, "as", "", "`USER` of the broker")
	f.BoolVar(&anonymous, "anonymous", false, "check for an anonymous client")
	f.StringVar(&q.VirtualHost, "vhost", "/", "virtual host")
	f.StringVar(&q.ClientID, "client-id", "", "MQTT client id, for rules with %c")
	f.StringVar(&q.Exchange, "exchange", "", "`EXCHANGE` that an AMQP client publishes to, or binds from")
	f.BoolVarP(&quiet, "quiet", "q", false, "print nothing, only set the exit code")
	t.AddFlags(c)
	return c
}

func (t *target) canI(ctx context.Context, q admin.Question, quiet bool, output format) error {
	_, a, err := t.admin(ctx)
	if err != nil {
		return err
	}
	defer a.Close()
	d, err := a.Authorize(ctx, q)
	if err != nil {
		return err
	}
	if quiet {
		return answer(d.Allowed, nil)
	}
	if done, err := output.structured(t.Out, d); done || err != nil {
		return answer(d.Allowed, err)
	}
	if !d.Allowed {
		fmt.Fprintf(t.Out, "no: %s\n", console.Visible(d.Why))
		return errNo
	}
	fmt.Fprintln(t.Out, "yes")
	if d.Topic != "" && d.Topic != q.Target && q.Exchange == "" {
		fmt.Fprintf(t.Out, "  a topic policy renames it to %s\n", console.Visible(d.Topic))
	}
	for _, r := range d.Rules {
		fmt.Fprintf(t.Out, "  %s\n", console.Visible(r))
	}
	return nil
}
