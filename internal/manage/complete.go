package manage

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/console"
)

const (
	completionTimeout = 2 * time.Second
	maxCompletions    = 500
)

// A completer returns candidates for a word from the broker. The query selects names with the word as their prefix.
type completer func(ctx context.Context, c *call, q client.Query) ([]string, error)

func namesIn[T any](list string, kind object.Kind, name func(T) string) completer {
	return func(ctx context.Context, c *call, q client.Query) (names []string, err error) {
		if q.Kind = kind; list != "vhosts" && kind != object.KindUser {
			q.VirtualHost = c.vhost()
		}
		err = client.Each(ctx, c.Client, list, q, func(item T) error {
			names = append(names, name(item))
			return nil
		})
		return names, err
	}
}

func objectNames(kind object.Kind) completer {
	return namesIn("objects", kind, func(o object.Object) string { return o.Name })
}

func words(list ...string) completer {
	return func(context.Context, *call, client.Query) ([]string, error) { return slices.Clone(list), nil }
}

var (
	queueNames    = namesIn("queues", "", func(q client.Queue) string { return q.Name })
	exchangeNames = namesIn("exchanges", "", func(e client.Exchange) string { return e.Name })
	vhostNames    = namesIn("vhosts", "", func(v client.VirtualHost) string { return v.Name })
	sessionNames  = namesIn("sessions", "", func(s client.Session) string { return s.ClientID })
	userNames     = objectNames(object.KindUser)
)

// addCompletion completes the arguments of a command, its flags that name objects, and its flags with fixed values.
func (o *options) addCompletion(cmd *cobra.Command, arguments []completer) {
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
		position := len(args)
		if strings.HasSuffix(cmd.Use, "...") {
			position = min(position, len(arguments)-1)
		}
		if position < 0 || position >= len(arguments) {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return o.completion(arguments[position])(cmd, args, word)
	}
	byFlag := map[string]completer{"vhost": vhostNames, "queue": queueNames, "exchange": exchangeNames, "source": exchangeNames, "of": userNames}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		var complete cobra.CompletionFunc
		if fixed, ok := f.Value.(interface{ Choices() []string }); ok {
			complete = cobra.FixedCompletions(fixed.Choices(), cobra.ShellCompDirectiveNoFileComp)
		} else if names := byFlag[f.Name]; names != nil {
			complete = o.completion(names)
		} else {
			return
		}
		cmd.RegisterFlagCompletionFunc(f.Name, complete) //nolint:errcheck // the flag exists, and has no other
	})
}

// completion never prompts and never fails: without an answer from the broker there are no candidates.
func (o *options) completion(names completer) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, word string) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(context.Background(), completionTimeout)
		defer cancel()
		c, err := o.connect(ctx, cmd, withoutPrompts)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		defer c.Close()
		found, err := names(ctx, c, client.Query{Name: "^" + regexp.QuoteMeta(word), Regex: true, PageSize: maxCompletions})
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return slices.DeleteFunc(found, func(name string) bool { return !strings.HasPrefix(name, word) || !completable(name) }), cobra.ShellCompDirectiveNoFileComp
	}
}

// completable reports whether a name can be given to a shell's completion script. Clients choose names, and the scripts
// split their input at tabs and newlines and may expand it.
func completable(name string) bool {
	return name != "" && console.Visible(name) == name && !strings.ContainsAny(name, "$`\\\"';&|<>()")
}
