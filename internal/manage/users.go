package manage

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

const (
	tagAdministrator = "administrator"
	tagsHelp         = "`LIST` of administrator, monitoring, policymaker and management; other tags grant nothing"
	passwordHelp     = "Without PASSWORD or --new-password-file, the password comes from a prompt, or from the first line of standard input."
)

var userTable = layout[entry[object.UserSpec]]{
	columns: "NAME TAGS OWNER DISABLED", key: "NAME",
	row: func(u entry[object.UserSpec]) []any { return []any{u.Name, u.Spec.Tags, u.Owner, u.Spec.Disabled} },
}

func users() verb {
	v := subject("users", "List, add, change and delete users",
		userTable.list("users", entries[object.UserSpec](object.KindUser), nil), showUser(), addUser(), changePassword(), setKey(), setUser(),
		deleteObject(ofKind(object.KindUser), "USER", "Delete a user with its permissions, and close its connections", "rm"), clearCache())
	v.long = "A new user has no permissions: see \"turnstone permissions\"."
	return v
}

// LookupUser returns the spec of a user without its password, so that applying the spec keeps the password.
func LookupUser(ctx context.Context, c *client.Client, name string) (_ object.UserSpec, found bool, err error) {
	spec, found, err := Lookup[object.UserSpec](ctx, c, object.Key{Kind: object.KindUser, Name: name})
	spec.PasswordHash, spec.Scram, spec.Previous = "", nil, nil
	return spec, found, err
}

// user is LookupUser for a user that must exist.
func (c *call) user(ctx context.Context, name string) (object.UserSpec, error) {
	spec, found, err := LookupUser(ctx, c.Client, name)
	if err == nil && !found {
		err = missing(c.key(object.KindUser, name))
	}
	return spec, err
}

// UserChanges returns the change that creates or updates a user and, with grant, the change that gives the user a whole virtual host.
// The user keeps its assigned roles there.
func UserChanges(ctx context.Context, c *client.Client, name string, spec object.UserSpec, vhost string, grant bool) ([]object.Change, error) {
	user, err := object.New(object.KindUser, "", name, spec)
	if err != nil || !grant {
		return []object.Change{{Object: user}}, err
	}
	present, _, err := Lookup[object.PermissionSpec](ctx, c, object.Key{Kind: object.KindPermission, VirtualHost: vhost, Name: name})
	if err != nil {
		return nil, err
	}
	access, err := object.New(object.KindPermission, vhost, name, object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*", Roles: present.Roles})
	return []object.Change{{Object: user}, {Object: access}}, err
}

func clearCache() verb {
	return verb{
		use: "clear-cache", short: "Have all nodes ask their login sources again; open connections stay",
		run: func(ctx context.Context, c *call, _ []string) error {
			if err := c.Client.DropLoginCache(ctx); err != nil {
				return err
			}
			return c.report(struct{}{}, "cleared the cache of the login sources")
		},
	}
}

func showUser() verb {
	return verb{
		use: "show USER", short: "Show a user with its permissions", complete: []completer{userNames},
		run: func(ctx context.Context, c *call, args []string) error {
			spec, err := c.user(ctx, args[0])
			if err != nil {
				return err
			}
			granted := []permission{}
			if err := permissionsOf(ctx, c, client.Query{User: args[0]}, func(p permission) error {
				granted = append(granted, p)
				return nil
			}); err != nil {
				return err
			}
			return cmp.Or(c.describe(map[string]any{"name": args[0], "spec": spec, "permissions": granted},
				field{"Name", args[0]}, field{"Display name", spec.DisplayName}, field{"Description", spec.Description},
				field{"State", enabled(map[string]bool{"disabled": spec.Disabled})}, field{"Tags", spec.Tags}, field{"Client IDs", spec.ClientIDs},
				field{"Connection limit", limitText(spec.Limits.MaxConnections, spec.Limits.NoConnections)},
			), permissionTable.section(c.printer, "Permissions", granted))
		},
	}
}

// A newPassword has the flags for a password that is set.
type newPassword struct {
	file string
	none bool
}

func (p *newPassword) addFlags(set *pflag.FlagSet) {
	set.StringVar(&p.file, "new-password-file", "", "`FILE` with the new password; - is standard input")
	set.BoolVar(&p.none, "no-password", false, "give the user no password, so that it needs a certificate")
}

// read returns the password from the argument after the user's name, a file, a prompt or standard input.
func (p *newPassword) read(c *call, args []string) (password string, err error) {
	switch given := len(args) > 1; {
	case given && (p.none || p.file != ""), p.none && p.file != "":
		return "", Usagef("give one of PASSWORD, --new-password-file and --no-password")
	case p.none:
		return "", nil
	case given && args[1] == "":
		return "", Usagef("PASSWORD is empty: give one, or --no-password")
	case given:
		return args[1], nil
	case p.file != "":
		password, err = ReadPassword(p.file, c.cmd.InOrStdin())
	case CanPrompt(c.cmd):
		password, err = promptTwice(c.cmd, args[0])
	default:
		password, err = ReadPassword("-", c.cmd.InOrStdin())
	}
	return password, Usage(err)
}

func promptTwice(cmd *cobra.Command, user string) (string, error) {
	first, err := Prompt(cmd, fmt.Sprintf("New password of %q: ", user))
	if err != nil {
		return "", err
	}
	second, err := Prompt(cmd, "Repeat it: ")
	if err == nil && first != second {
		err = fmt.Errorf("the two passwords of %q differ", user)
	}
	return first, err
}

func addUser() verb {
	var e edit
	var password newPassword
	var spec object.UserSpec
	var grant bool
	return verb{
		use: "add USER [PASSWORD]", short: "Create a user", long: passwordHelp, aliases: []string{"create"},
		example: "  turnstone users add alice --tags administrator --grant\n  turnstone users add sensor --new-password-file secret.txt",
		flags: func(set *pflag.FlagSet) {
			set.StringSliceVar(&spec.Tags, "tags", nil, tagsHelp)
			set.BoolVar(&grant, "grant", false, "give the user full access to the virtual host")
			password.addFlags(set)
			e.addFlags(set)
		},
		run: func(ctx context.Context, c *call, args []string) error {
			first, err := c.checkNewUser(ctx, args[0])
			if err != nil {
				return err
			}
			if spec.Password, err = password.read(c, args); err != nil {
				return err
			}
			changes, err := UserChanges(ctx, c.Client, args[0], spec, c.vhost(), grant)
			if err != nil {
				return err
			}
			if err = e.apply(ctx, c, changes...); err == nil && first && !e.dryRun && slices.Contains(spec.Tags, tagAdministrator) {
				c.remark("guest is now disabled: log in with --user, or save the login with \"turnstone context set\"")
			}
			return err
		},
	}
}

// checkNewUser refuses a user that exists, and reports whether the user would be the first.
func (c *call) checkNewUser(ctx context.Context, name string) (first bool, err error) {
	_, found, err := LookupUser(ctx, c.Client, name)
	if err != nil {
		return false, err
	}
	if found {
		return false, fmt.Errorf("user %q exists already: change it with \"turnstone users passwd\" or \"turnstone users set\"", name)
	}
	page, err := c.Client.ListObjects(ctx, client.Query{Kind: object.KindUser, PageSize: 1})
	return err == nil && page.Total == 0, err
}

func changePassword() verb {
	var e edit
	var password newPassword
	var overlap time.Duration
	return verb{
		use: "passwd USER [PASSWORD]", short: "Change the password of a user", long: passwordHelp, complete: []completer{userNames},
		example: "  turnstone users passwd alice\n  turnstone users passwd sensor --new-password-file secret.txt --overlap 1h",
		flags: func(set *pflag.FlagSet) {
			password.addFlags(set)
			set.DurationVar(&overlap, "overlap", 0, "keep the former password valid for `DURATION`")
			e.addFlags(set)
		},
		run: func(ctx context.Context, c *call, args []string) error {
			spec, err := c.user(ctx, args[0])
			if err != nil {
				return err
			}
			if spec.Password, err = password.read(c, args); err != nil {
				return err
			}
			spec.NoPassword, spec.OverlapSeconds = password.none, int64(overlap.Seconds())
			return e.put(ctx, c, c.key(object.KindUser, args[0]), spec)
		},
	}
}

func setUser() verb {
	var e edit
	var tags []string
	var maxConnections int
	var disabled bool
	var displayName, description string
	return verb{
		use: "set USER", short: "Change the settings of a user, or disable it", complete: []completer{userNames},
		example: "  turnstone users set alice --tags monitoring,policymaker\n  turnstone users set alice --tags ''\n  turnstone users set alice --disabled",
		flags: func(set *pflag.FlagSet) {
			set.StringSliceVar(&tags, "tags", nil, tagsHelp)
			set.IntVar(&maxConnections, "max-connections", -1, "allow `N` connections; -1 is unlimited")
			set.BoolVar(&disabled, "disabled", false, "refuse the user's logins and close its connections; --disabled=false enables it")
			set.StringVar(&displayName, "display-name", "", "`NAME` for people to read")
			set.StringVar(&description, "description", "", "`TEXT` that describes the user")
			e.addFlags(set)
		},
		run: func(ctx context.Context, c *call, args []string) error {
			if !slices.ContainsFunc([]string{"tags", "max-connections", "disabled", "display-name", "description"}, c.given) {
				return Usagef("nothing to change: give --tags, --max-connections, --disabled, --display-name or --description")
			}
			spec, err := c.user(ctx, args[0])
			if err != nil {
				return err
			}
			if c.given("tags") {
				spec.Tags = tags
			}
			if c.given("disabled") {
				spec.Disabled = disabled
			}
			if c.given("display-name") {
				spec.DisplayName = displayName
			}
			if c.given("description") {
				spec.Description = description
			}
			if c.given("max-connections") {
				spec.Limits.MaxConnections, spec.Limits.NoConnections = limit(maxConnections)
			}
			return e.put(ctx, c, c.key(object.KindUser, args[0]), spec)
		},
	}
}
