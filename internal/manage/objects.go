package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// anyOwner changes the objects of every owner, and leaves them theirs.
const anyOwner = "*"

// An entry is an object of the catalogue with its spec decoded. Fields that a newer broker adds are ignored.
type entry[S any] struct {
	object.Key
	Owner string `json:"owner,omitempty"`
	Spec  S      `json:"spec"`
}

// entries returns the source of the objects of a kind, unless the query names another.
func entries[S any](kind object.Kind) source[entry[S]] {
	return func(ctx context.Context, c *call, q client.Query, yield func(entry[S]) error) error {
		if q.Kind = cmp.Or(q.Kind, kind); kind == object.KindUser || kind == object.KindBan {
			q.VirtualHost = ""
		}
		return client.Each(ctx, c.Client, "objects", q, yield)
	}
}

// Lookup returns the spec of an object that is about to be changed. It refuses unknown fields, which the change would drop.
func Lookup[S any](ctx context.Context, c *client.Client, k object.Key) (spec S, found bool, err error) {
	q := client.Query{Kind: k.Kind, VirtualHost: k.VirtualHost, Name: "^" + regexp.QuoteMeta(k.Name) + "$", Regex: true}
	err = client.Each(ctx, c, "objects", q, func(o object.Object) (err error) {
		if o.Key == k {
			found = true
			spec, err = object.Decode[S](o)
		}
		return err
	})
	return spec, found, err
}

// existing is Lookup for an object that must exist.
func existing[S any](ctx context.Context, c *call, k object.Key) (S, error) {
	spec, found, err := Lookup[S](ctx, c.Client, k)
	if err == nil && !found {
		err = missing(k)
	}
	return spec, err
}

// key returns the key of an object, in the call's virtual host if its kind belongs to a virtual host.
func (c *call) key(kind object.Kind, name string) object.Key {
	if !kind.InVirtualHost() {
		return object.Key{Kind: kind, Name: name}
	}
	return object.Key{Kind: kind, VirtualHost: c.vhost(), Name: name}
}

var nouns = map[object.Kind]string{object.KindVirtualHost: "vhost", object.KindOperatorPolicy: "operator policy", object.KindPermission: "permission of user"}

// nameOf returns the words for an object.
func nameOf(k object.Key) string {
	k.Kind = object.Kind(cmp.Or(nouns[k.Kind], strings.ToLower(string(k.Kind))))
	return k.String()
}

func missing(k object.Key) error { return fmt.Errorf("%s does not exist", nameOf(k)) }

// A kindFlag is the kind of a verb's objects. For policies, the flag --operator changes it.
type kindFlag struct {
	usual    object.Kind
	operator bool
}

func ofKind(kind object.Kind) *kindFlag { return &kindFlag{usual: kind} }

func (k *kindFlag) addFlag(set *pflag.FlagSet) {
	if k.usual == object.KindPolicy {
		set.BoolVar(&k.operator, "operator", false, "operator policies in place of policies")
	}
}

func (k *kindFlag) kind() object.Kind {
	if k.operator {
		return object.KindOperatorPolicy
	}
	return k.usual
}

func (k *kindFlag) names(ctx context.Context, c *call, q client.Query) ([]string, error) {
	switch k.usual {
	case object.KindVirtualHost:
		return vhostNames(ctx, c, q)
	case object.KindPermission:
		return userNames(ctx, c, q)
	}
	return objectNames(k.kind())(ctx, c, q)
}

// An edit has the flags of a command that changes the catalogue.
type edit struct{ dryRun, force, ifExists, discard bool }

// addDiscard adds the flag for a command that deletes or replaces a link or a rule.
func (e *edit) addDiscard(set *pflag.FlagSet) {
	set.BoolVar(&e.discard, "discard", false, "also if that loses messages that wait for it")
}

func (e *edit) addFlags(set *pflag.FlagSet) {
	set.BoolVar(&e.dryRun, "dry-run", false, "print the effect, and change nothing")
	set.BoolVar(&e.force, "force", false, "also change an object that has an owner, such as the Kubernetes operator")
}

// put creates or updates an object.
func (e *edit) put(ctx context.Context, c *call, k object.Key, spec any) error {
	o, err := object.New(k.Kind, k.VirtualHost, k.Name, spec)
	if err != nil {
		return err
	}
	return e.apply(ctx, c, object.Change{Object: o})
}

// deleteObject returns the verb that deletes an object, with the flags of the conditions that its kind has.
func deleteObject(k *kindFlag, argument, short string, aliases ...string) verb {
	var e edit
	var ifEmpty, ifUnused bool
	return verb{
		use: "delete " + argument, short: short, aliases: aliases, complete: []completer{k.names},
		flags: func(set *pflag.FlagSet) {
			k.addFlag(set)
			if object.DeleteIfEmpty.Check(k.kind()) == nil {
				set.BoolVar(&ifEmpty, "if-empty", false, "fail if it has messages or other data")
			}
			if object.DeleteIfUnused.Check(k.kind()) == nil {
				set.BoolVar(&ifUnused, "if-unused", false, "fail if it is in use")
			}
			if k.kind() == object.KindLink || k.kind() == object.KindRule {
				e.addDiscard(set)
			}
			set.BoolVar(&e.ifExists, "if-exists", false, "succeed if it does not exist")
			e.addFlags(set)
		},
		run: func(ctx context.Context, c *call, args []string) error {
			change := object.Change{Object: object.Object{Key: c.key(k.kind(), args[0])}, Delete: object.DeleteAlways}
			switch {
			case ifEmpty && ifUnused:
				return Usagef("give --if-empty or --if-unused, not both")
			case ifEmpty:
				change.Delete = object.DeleteIfEmpty
			case ifUnused:
				change.Delete = object.DeleteIfUnused
			}
			return e.apply(ctx, c, change)
		},
	}
}

// apply sends changes as one commit, and prints their results.
func (e *edit) apply(ctx context.Context, c *call, changes ...object.Change) error {
	for i := range changes {
		changes[i].Discard = e.discard
	}
	request, send := client.ApplyRequest{Changes: changes}, c.Client.Apply
	if e.force {
		request.Owner = anyOwner
	}
	if e.dryRun {
		send = c.Client.Plan
	}
	answer, err := send(ctx, request)
	if err != nil {
		return err
	}
	var failures []error
	for _, r := range answer.Results {
		if r.Outcome == object.Unchanged && changes[0].Delete != "" && !e.ifExists {
			return missing(r.Key)
		}
		failures = append(failures, e.report(c, r, changes[0].Delete != ""))
		if r.Warning != "" {
			c.remark("%s", r.Warning)
		}
	}
	return errors.Join(failures...)
}

func (e *edit) report(c *call, r object.Result, deletion bool) error {
	switch {
	case r.Reason == object.ReasonOwned:
		return fmt.Errorf("%s belongs to %q, which may undo a change: change it there, or add --force", nameOf(r.Key), r.Owner)
	case r.Reason != "" && strings.HasSuffix(r.Message, " discard"):
		return errors.New(strings.TrimSuffix(r.Message, "discard") + "--discard")
	case r.Outcome == object.Refused, r.Outcome == object.Conflict:
		if strings.Contains(r.Message, `"`+r.Name+`"`) || strings.Contains(r.Message, "'"+r.Name+"'") { // it names the object
			return errors.New(r.Message)
		}
		return fmt.Errorf("%s: %s", nameOf(r.Key), r.Message)
	case r.Outcome == object.Unchanged && deletion:
		return c.report(r, "%v", missing(r.Key))
	case r.Outcome == object.Unchanged:
		return c.report(r, "%s is unchanged", nameOf(r.Key))
	case !e.dryRun:
		return c.report(r, "%s %s%s", r.Outcome, nameOf(r.Key), tollText(r.Toll))
	}
	text := fmt.Sprintf("would %s %s%s", strings.TrimSuffix(string(r.Outcome), "d"), nameOf(r.Key), tollText(r.Toll))
	for _, d := range r.Differences {
		text += "; " + d.String()
	}
	return c.report(r, "%s", text)
}

func tollText(t object.Toll) string {
	var parts []string
	add := func(n int, noun string) {
		if n > 0 {
			parts = append(parts, count(n, noun))
		}
	}
	add(t.Messages, "message")
	add(t.Consumers, "consumer")
	add(t.Bindings, "binding")
	add(t.Connections, "connection")
	if data := t.Data.String(); data != "" {
		parts = append(parts, data)
	}
	if len(parts) == 0 {
		return ""
	}
	return " with " + strings.Join(parts, ", ")
}
