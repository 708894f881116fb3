package manage

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/object"
)

var banTable = layout[entry[object.BanSpec]]{
	columns: "NAME EXPIRES AUTOMATIC REASON", key: "NAME",
	row: func(b entry[object.BanSpec]) []any {
		var expires any = "never"
		if !b.Spec.Expires.IsZero() {
			expires = b.Spec.Expires
		}
		return []any{b.Name, expires, b.Spec.Automatic, b.Spec.Reason}
	},
}

func bans() verb {
	return subject("bans", "List, add and delete bans of client ids, users and networks", banTable.list("bans", entries[object.BanSpec](object.KindBan), nil),
		addBan(), deleteBan())
}

func addBan() verb {
	var e edit
	var spec object.BanSpec
	var lasts time.Duration
	return verb{
		use: "add TARGET", short: "Ban clients, and close their connections", aliases: []string{"set"},
		long: "TARGET is client=ID, user=NAME or network=ADDRESS[/BITS]. With several of them, separated by commas, a client must match all.\n" +
			"No ban keeps the broker's own administrators from the admin API.",
		example: "  turnstone bans add client=pump-7 --for 2h --reason 'floods plant/#'\n  turnstone bans add user=bob,network=192.0.2.0/24",
		flags: func(set *pflag.FlagSet) {
			set.Func("for", "end the ban after `DURATION`, such as 30m or 7d (default never)", durationFlag(&lasts))
			set.StringVar(&spec.Reason, "reason", "", "`TEXT` for administrators")
			set.BoolVar(&e.discard, "discard", false, "also if that replaces a longer ban and its reason")
			e.addFlags(set)
		},
		run: func(ctx context.Context, c *call, args []string) (err error) {
			if spec.BanTarget, err = c.banTarget(args[0]); err != nil {
				return err
			}
			if c.given("for") {
				if lasts <= 0 {
					return Usagef("--for: want a duration such as 30m, or leave it out for a ban without an end")
				}
				spec.Expires = time.Now().Add(lasts)
			}
			return e.put(ctx, c, c.key(object.KindBan, spec.Name()), spec)
		},
	}
}

func deleteBan() verb {
	v := deleteObject(ofKind(object.KindBan), "TARGET", "Lift a ban", "rm")
	byName := v.run
	v.run = func(ctx context.Context, c *call, args []string) error {
		target, err := c.banTarget(args[0])
		if err != nil {
			return err
		}
		return byName(ctx, c, []string{target.Name()})
	}
	return v
}

// banTarget is the reverse of object.BanTarget.Name, with the fields in any order.
func (c *call) banTarget(text string) (t object.BanTarget, err error) {
	if c.given("vhost") {
		return t, Usagef("a ban applies in all virtual hosts: leave --vhost out")
	}
	const separator = "\x00" // which no argument has
	fields := map[string]*string{"client": &t.ClientID, "user": &t.User, "network": &t.Network}
	for part := range strings.SplitSeq(strings.NewReplacer(`\\`, `\`, `\,`, `,`, `,`, separator).Replace(text), separator) {
		name, value, _ := strings.Cut(part, "=")
		if fields[name] == nil || *fields[name] != "" || value == "" {
			return t, Usagef(`TARGET has %q: want client=ID, user=NAME or network=ADDRESS, each at most once, and \, for a comma in a name`, part)
		}
		*fields[name] = value
	}
	return t, nil
}
