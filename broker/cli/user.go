package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/manage"
)

// userCommand manages the users of a broker that no operator manages.
func userCommand(stdout io.Writer) *cobra.Command {
	cmd := parent("user", "Add a user with full access in one step; see also users and permissions", "a command: add, list or delete",
		addUser(stdout), listUsers(stdout), deleteUser(stdout))
	cmd.Long = "Add, list and delete users of a running broker. \"user add\" creates a user and grants it a whole virtual host in one step.\n" +
		"\"turnstone users\" and \"turnstone permissions\" manage tags, passwords and permissions separately, as rabbitmqctl does."
	return cmd
}

// userToAdd is the user that the command line describes.
type userToAdd struct {
	name, password string
	administrator  bool
	vhost          string
	grant          bool // grant the virtual host also to an existing user
	withKey        bool // a generated shared access key takes the place of the password
	endpoint       manage.Endpoint
}

func addUser(stdout io.Writer) *cobra.Command {
	var r running
	var u userToAdd
	cmd := &cobra.Command{
		Use: "add NAME[:PASSWORD]", Short: "Add a user with full access to a virtual host, or change a user's password", Args: cobra.ExactArgs(1),
		Long: "Add a user with full access to a virtual host. For an existing user, only the password changes. Without PASSWORD, the first line of\n" +
			"standard input is used. For finer permissions, use \"turnstone permissions set\".",
		Example: "  turnstone user add alice:secret --administrator",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := u.read(args[0], cmd.InOrStdin()); err != nil {
				return manage.Usage(err)
			}
			u.grant = cmd.Flags().Changed("vhost")
			return r.call(func(ctx context.Context, c *client.Client) error { return u.add(ctx, c, stdout) })
		},
	}
	r.target.AddFlags(cmd)
	cmd.Flags().BoolVar(&u.administrator, "administrator", false, "let the user manage the broker, too")
	cmd.Flags().StringVar(&u.vhost, "vhost", object.DefaultVirtualHost, "virtual host `NAME` in which the user may do everything")
	cmd.Flags().BoolVar(&u.withKey, "key", false, "generate a shared access key instead of setting a password, and print its connection string")
	u.endpoint.AddFlags(cmd.Flags())
	return cmd
}

// read takes name and password from an argument, or the password from standard input.
func (u *userToAdd) read(arg string, stdin io.Reader) error {
	var given bool
	u.name, u.password, given = strings.Cut(arg, ":")
	if u.withKey && !given && u.name != "" {
		return nil
	}
	if !given {
		line, err := bufio.NewReader(stdin).ReadString('\n')
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		u.password = strings.TrimRight(line, "\r\n")
	}
	if u.name == "" || u.password == "" {
		return errors.New("want NAME:PASSWORD, or NAME and the password on standard input")
	}
	return nil
}

func (u *userToAdd) add(ctx context.Context, c *client.Client, stdout io.Writer) error {
	spec, found, err := manage.LookupUser(ctx, c, u.name)
	if err != nil {
		return err
	}
	if spec.Password = u.password; u.withKey {
		spec.PrimaryKey = object.NewAccessKey()
	}
	if u.administrator && !slices.Contains(spec.Tags, catalog.TagAdministrator) {
		spec.Tags = append(spec.Tags, catalog.TagAdministrator)
	}
	changes, err := manage.UserChanges(ctx, c, u.name, spec, u.vhost, !found || u.grant)
	if err != nil {
		return err
	}
	if err := applyChanges(ctx, c, stdout, changes); err != nil || !u.withKey {
		return err
	}
	_, err = fmt.Fprintln(stdout, u.endpoint.ConnectionString(u.name, spec.PrimaryKey))
	return err
}

// applyChanges applies changes and prints the outcome of each. A change that failed is an error.
func applyChanges(ctx context.Context, c *client.Client, stdout io.Writer, changes []object.Change) error {
	answer, err := c.Apply(ctx, client.ApplyRequest{Changes: changes})
	if err != nil {
		return err
	}
	var failed []error
	for _, r := range answer.Results {
		switch r.Outcome {
		case object.Conflict, object.Refused:
			failed = append(failed, fmt.Errorf("%s: %s", r.Key, cmp.Or(r.Message, "it belongs to "+r.Owner)))
		default:
			if _, err := fmt.Fprintf(stdout, "%s: %s\n", r.Key, r.Outcome); err != nil {
				return err
			}
		}
	}
	return errors.Join(failed...)
}

func listUsers(stdout io.Writer) *cobra.Command {
	var r running
	cmd := &cobra.Command{
		Use: "list", Short: "List the users with their tags", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return r.call(func(ctx context.Context, c *client.Client) error {
				users, err := c.Objects(ctx, "", object.KindUser)
				if err != nil {
					return err
				}
				for _, o := range users.Objects {
					spec, err := object.Decode[object.UserSpec](o)
					if err != nil {
						return err
					}
					if _, err := fmt.Fprintln(stdout, strings.Join(append([]string{o.Name}, spec.Tags...), "\t")); err != nil {
						return err
					}
				}
				return nil
			})
		},
	}
	r.target.AddFlags(cmd)
	return cmd
}

func deleteUser(stdout io.Writer) *cobra.Command {
	var r running
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Delete a user and close its connections", Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			gone := object.Change{Object: object.Object{Key: object.Key{Kind: object.KindUser, Name: args[0]}}, Delete: object.DeleteAlways}
			return r.call(func(ctx context.Context, c *client.Client) error {
				return applyChanges(ctx, c, stdout, []object.Change{gone})
			})
		},
	}
	r.target.AddFlags(cmd)
	return cmd
}
