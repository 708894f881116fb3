package manage

import (
	"context"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// An Endpoint has the flags that say how clients of Service Bus reach the broker.
type Endpoint struct {
	address string
	plain   bool
}

// AddFlags adds the flags to a command.
func (e *Endpoint) AddFlags(set *pflag.FlagSet) {
	set.StringVar(&e.address, "endpoint", "localhost:5672", "`HOST:PORT` of an sb listener, for the connection string")
	set.BoolVar(&e.plain, "plain", false, "print a connection string for AMQP without TLS")
}

// ConnectionString returns the connection string with a key of a user.
func (e *Endpoint) ConnectionString(user, key string) string {
	return object.ConnectionString(e.address, user, key, e.plain)
}

// A keyChange has the flags of "users keys".
type keyChange struct {
	edit
	endpoint          Endpoint
	file              string
	secondary, remove bool
}

func setKey() verb {
	var k keyChange
	return verb{
		use: "keys USER", short: "Give a user a new shared access key, and print its connection string", complete: []completer{userNames},
		long:    "Clients of Service Bus log in with such a key. It replaces the user's primary key, and cannot be shown again.",
		example: "  turnstone users keys app --endpoint bus.example.com:5672\n  turnstone users keys app --secondary\n  turnstone users keys app --remove",
		flags: func(set *pflag.FlagSet) {
			set.BoolVar(&k.secondary, "secondary", false, "replace the secondary key instead")
			set.StringVar(&k.file, "key-file", "", "`FILE` with the key, which is otherwise generated; - is standard input")
			set.BoolVar(&k.remove, "remove", false, "remove both keys")
			k.endpoint.AddFlags(set)
			k.addFlags(set)
		},
		run: k.run,
	}
}

func (k *keyChange) run(ctx context.Context, c *call, args []string) error {
	if k.remove && (k.secondary || k.file != "") {
		return Usagef("--remove removes both keys: give it without --secondary and --key-file")
	}
	user := c.key(object.KindUser, args[0])
	spec, err := c.user(ctx, user.Name)
	if err != nil {
		return err
	}
	if spec.NoKeys = k.remove; k.remove {
		return k.put(ctx, c, user, spec)
	}
	key := object.NewAccessKey()
	if k.file != "" {
		if key, err = ReadPassword(k.file, c.cmd.InOrStdin()); err != nil {
			return Usage(err)
		}
	}
	if k.secondary {
		spec.SecondaryKey = key
	} else {
		spec.PrimaryKey = key
	}
	if k.dryRun {
		return k.put(ctx, c, user, spec)
	}
	aside := *c
	aside.out = c.remarks // a script reads the connection string alone
	if err := k.put(ctx, &aside, user, spec); err != nil {
		return err
	}
	text := k.endpoint.ConnectionString(user.Name, key)
	return c.report(map[string]string{"keyName": user.Name, "key": key, "connectionString": text}, "%s", text)
}
