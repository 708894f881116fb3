package manage

import (
	"context"
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/spec"
)

// readSpec returns the spec in an argument or in a file, where - is standard input; an empty one without either.
func readSpec[S any](c *call, kind object.Kind, file string, args []string) (s S, err error) {
	var text []byte
	switch {
	case len(args) > 0 && file != "":
		err = errors.New("give SPEC or --file, not both")
	case len(args) > 0:
		text = []byte(args[0])
	case file != "":
		text, err = c.readFile(file)
	}
	if err != nil {
		return s, err
	}
	if err := spec.Decode(text, &s); err != nil {
		return s, fmt.Errorf("spec of %s: %w", object.Key{Kind: kind, Name: c.cmd.Flags().Arg(0)}, err)
	}
	return s, nil
}

func (c *call) readFile(name string) ([]byte, error) {
	return console.ReadInput(name, c.cmd.InOrStdin(), console.Unlimited)
}

// changeSpec returns a command that changes the spec of an object. It sends hidden secrets back, which keeps them.
func changeSpec[S any](kind object.Kind, use, short string, change func(*S)) verb {
	var e edit
	return verb{
		use: use, short: short, complete: []completer{objectNames(kind)}, flags: e.addFlags,
		run: func(ctx context.Context, c *call, args []string) error {
			k := c.key(kind, args[0])
			spec, err := existing[S](ctx, c, k)
			if err != nil {
				return err
			}
			change(&spec)
			return e.put(ctx, c, k, spec)
		},
	}
}
