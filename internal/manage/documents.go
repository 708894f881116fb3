package manage

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

func documents() verb {
	list := listDocuments()
	s := subject("documents", "List, read, change and delete the documents of a device", list, getDocument(),
		writeDocument("merge", "Merge an object into a document; a null removes its member", (*client.Client).MergeDocument),
		writeDocument("replace", "Replace a document", (*client.Client).ReplaceDocument), deleteDocument())
	s.below[len(s.below)-1].use, s.complete = list.use, nil // this list alone has an argument, so it is not the default
	return s
}

func listDocuments() verb {
	return verb{
		use: "list DEVICE", short: "List the documents of a device", formats: []format{formatName}, complete: []completer{deviceNames},
		run: func(ctx context.Context, c *call, args []string) error {
			if len(args) == 0 {
				return Usagef("name a device: %s list DEVICE", c.cmd.CommandPath())
			}
			names, err := c.Client.DocumentNames(ctx, c.vhost(), args[0])
			if err != nil {
				return err
			}
			table := layout[string]{columns: "NAME", key: "NAME", row: func(name string) []any {
				if c.format == formatTable {
					name = cmp.Or(name, "(main)")
				}
				return []any{name}
			}}
			return table.show(c.printer, selection{}, eachOf(names), c.named("device", args[0])+" has no documents")
		},
	}
}

// documentFlags name a document of a device, and the version that it must have.
type documentFlags struct {
	name    string
	version *uint64
}

func (f *documentFlags) addName(set *pflag.FlagSet) {
	set.StringVar(&f.name, "name", "", "`NAME` of the document (default the main document)")
}

func (f *documentFlags) addAll(set *pflag.FlagSet) {
	f.addName(set)
	set.Func("if-version", "fail unless the document has version `N`; 0 if it must not exist", parseInto(&f.version, parseVersion))
}

func (f *documentFlags) key(c *call, device string) client.DocumentKey {
	return client.DocumentKey{VirtualHost: c.vhost(), Device: device, Name: f.name}
}

func (f *documentFlags) words(c *call, device string) string {
	if f.name == "" {
		return "the main document of " + c.named("device", device)
	}
	return fmt.Sprintf("document %q of %s", f.name, c.named("device", device))
}

func getDocument() verb {
	var f documentFlags
	return verb{
		use: "get DEVICE", short: "Print a document", aliases: []string{"show"}, complete: []completer{deviceNames}, flags: f.addName,
		long:    "The body goes to standard output, and the version to standard error. With -o json both are one object.",
		example: "  turnstone documents get pump-7\n  turnstone documents get pump-7 --name limits > limits.json",
		run: func(ctx context.Context, c *call, args []string) error {
			d, err := c.Client.Document(ctx, f.key(c, args[0]))
			switch {
			case err != nil:
				return err
			case c.format == formatJSON:
				return c.json(d)
			}
			c.remark("version %d of %s", d.Version, exact(d.Time))
			return c.indented(d.Body)
		},
	}
}

// A documentWriter is the method of the client that merges or replaces.
type documentWriter func(*client.Client, context.Context, client.DocumentKey, json.RawMessage, *uint64) (client.Document, error)

func writeDocument(name, short string, write documentWriter) verb {
	var f documentFlags
	var file string
	return verb{
		use: name + " DEVICE [JSON]", short: short, long: "The document is created if it does not exist.", complete: []completer{deviceNames},
		example: "  turnstone documents " + name + ` pump-7 '{"desired": {"rpm": 1200}}'` + "\n  turnstone documents " + name + " pump-7 --name limits --file limits.json --if-version 3",
		flags: func(set *pflag.FlagSet) {
			f.addAll(set)
			set.StringVar(&file, "file", "", "`FILE` with the JSON; - is standard input")
		},
		run: func(ctx context.Context, c *call, args []string) error {
			body, err := c.jsonOf(args[1:], file)
			if err != nil {
				return err
			}
			d, err := write(c.Client, ctx, f.key(c, args[0]), body, f.version)
			if err != nil {
				return err
			}
			return c.report(d, "wrote version %d of %s", d.Version, f.words(c, args[0]))
		},
	}
}

func deleteDocument() verb {
	var f documentFlags
	return verb{
		use: "delete DEVICE", short: "Delete a document", aliases: []string{"rm"}, complete: []completer{deviceNames}, flags: f.addAll,
		run: func(ctx context.Context, c *call, args []string) error {
			if c.given("name") && f.name == "" { // an unset variable of a script must not mean the main document
				return Usagef("--name is empty: leave it out to delete the main document")
			}
			if err := c.Client.DeleteDocument(ctx, f.key(c, args[0]), f.version); err != nil {
				return err
			}
			return c.report(fleetOutcome{c.vhost(), f.name, "deleted"}, "deleted %s", f.words(c, args[0]))
		},
	}
}
