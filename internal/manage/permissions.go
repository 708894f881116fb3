package manage

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

type permission = entry[object.PermissionSpec]

var permissionTable = layout[permission]{
	columns: "VHOST USER=name CONFIGURE WRITE READ PUBLISH SUBSCRIBE ROLES", key: "USER",
	row: func(p permission) []any {
		var publish, subscribe []string
		for _, rule := range p.Spec.Topics {
			if rule.Publish {
				publish = append(publish, rule.Filter)
			}
			if rule.Subscribe {
				subscribe = append(subscribe, rule.Filter)
			}
		}
		return []any{p.VirtualHost, p.Name, p.Spec.Configure, p.Spec.Write, p.Spec.Read, publish, subscribe, assignedNames(p.Spec.Roles)}
	},
}

func permissions() verb {
	return subject("permissions", "List, set, delete and check the permissions of users",
		permissionTable.list("permissions", permissionsOf, ofUser), setPermission(), checkPermission(),
		deleteObject(ofKind(object.KindPermission), "USER", "Delete the permission of a user in a virtual host", "clear", "rm"))
}

// permissionsOf yields the permissions, or those of the query's user.
func permissionsOf(ctx context.Context, c *call, q client.Query, yield func(permission) error) error {
	user := q.User
	if q.User = ""; user != "" {
		q.Name, q.Regex = "^"+regexp.QuoteMeta(user)+"$", true
	}
	return entries[object.PermissionSpec](object.KindPermission)(ctx, c, q, func(p permission) error {
		if user != "" && p.Name != user || p.Spec.NoAccess {
			return nil
		}
		return yield(p)
	})
}

func setPermission() verb {
	var e edit
	var publish, subscribe, roles []string
	var allTopics bool
	return verb{
		use: "set USER CONFIGURE WRITE READ", short: "Set the permission of a user in a virtual host", complete: []completer{userNames},
		long: "CONFIGURE, WRITE and READ are regular expressions over the names of queues and exchanges; '' allows none.\n" +
			"--publish and --subscribe replace the topic rules, and --roles the assigned roles. Otherwise they stay as they are.",
		example: "  turnstone permissions set app '^app\\.' '.*' '.*' --vhost shop\n  turnstone permissions set sensor '.*' '.*' '.*' --publish 'plant/%c/#'",
		flags: func(set *pflag.FlagSet) {
			set.StringArrayVar(&publish, "publish", nil, "allow publishing to the topics of `FILTER`; repeatable")
			set.StringArrayVar(&subscribe, "subscribe", nil, "allow subscribing to the topics of `FILTER`; repeatable")
			set.BoolVar(&allTopics, "all-topics", false, "remove the topic rules")
			set.StringSliceVar(&roles, "roles", nil, "`LIST` of the roles to assign, each NAME or NAME=PRIORITY; '' assigns none")
			e.addFlags(set)
		},
		run: func(ctx context.Context, c *call, args []string) error {
			hasRules := len(publish)+len(subscribe) > 0
			if allTopics && hasRules {
				return Usagef("give --all-topics, or --publish and --subscribe")
			}
			spec, _, err := Lookup[object.PermissionSpec](ctx, c.Client, c.key(object.KindPermission, args[0]))
			if err != nil {
				return err
			}
			spec.Configure, spec.Write, spec.Read, spec.NoAccess = args[1], args[2], args[3], false
			if c.given("roles") {
				if spec.Roles, err = parseAssignments(roles); err != nil {
					return err
				}
			}
			if allTopics || hasRules {
				spec.Topics = nil
			}
			for _, filter := range publish {
				spec.Topics = append(spec.Topics, object.TopicRule{Filter: filter, Publish: true})
			}
			for _, filter := range subscribe {
				spec.Topics = append(spec.Topics, object.TopicRule{Filter: filter, Subscribe: true})
			}
			return e.put(ctx, c, c.key(object.KindPermission, args[0]), spec)
		},
	}
}

// assignedNames returns assigned roles as --roles takes them, in the order of their evaluation.
func assignedNames(roles []object.RoleAssignment) (names []string) {
	for _, r := range slices.SortedFunc(slices.Values(roles), object.RoleAssignment.Compare) {
		if r.Priority != 0 || strings.Contains(r.Name, "=") {
			r.Name += "=" + strconv.Itoa(r.Priority)
		}
		names = append(names, r.Name)
	}
	return names
}

// parseAssignments is the inverse of assignedNames.
func parseAssignments(names []string) (roles []object.RoleAssignment, err error) {
	for _, name := range names {
		r := object.RoleAssignment{Name: name}
		if i := strings.LastIndexByte(name, '='); i >= 0 {
			r.Name = name[:i]
			if r.Priority, err = strconv.Atoi(name[i+1:]); err != nil {
				return nil, Usagef("--roles: the priority in %q is not an integer", name)
			}
		}
		roles = append(roles, r)
	}
	return roles, nil
}

func checkPermission() verb {
	var q client.Question
	var credentialFile string
	return verb{
		use: "check USER ACTION TARGET", short: "Ask whether a user may do something, and why",
		long:     "ACTION is configure, write or read with a queue or an exchange, or publish, subscribe, receive or unsubscribe with a topic.\nThe exit code is 1 for no.",
		example:  "  turnstone permissions check sensor publish plant/7/temp --client-id 7",
		complete: []completer{userNames, words("configure", "write", "read", "publish", "subscribe", "receive", "unsubscribe")},
		flags: func(set *pflag.FlagSet) {
			set.StringVar(&q.ClientID, "client-id", "", "`ID` of the MQTT client")
			set.StringVar(&q.Exchange, "exchange", "", "TARGET is a routing or binding key of `EXCHANGE`")
			set.StringVar(&credentialFile, "credential-file", "", "log USER in with the password or the token in `FILE`; - is standard input")
			set.StringVar(&q.Listener, "listener", "", "`SCHEME` or URL of the listener for that login; the default is the first")
		},
		run: func(ctx context.Context, c *call, args []string) (err error) {
			if credentialFile != "" {
				if q.Password, err = ReadPassword(credentialFile, c.cmd.InOrStdin()); err != nil {
					return err
				}
			}
			q.VirtualHost, q.User, q.Action, q.Target = c.vhost(), args[0], args[1], args[2]
			d, err := c.Client.Authorize(ctx, q)
			if err != nil {
				return err
			}
			login := ""
			if d.Login != "" {
				login = d.Login + "; "
			}
			if d.Allowed {
				err = c.report(d, "yes: %s", login+strings.Join(d.Rules, "; "))
			} else {
				err = c.report(d, "no: %s", login+d.Why)
			}
			for _, note := range d.Notes {
				if err == nil && c.format != formatJSON {
					err = c.line("  %s", note)
				}
			}
			if err == nil && !d.Allowed {
				return &ExitError{Code: exitNegative}
			}
			return err
		},
	}
}
