package manage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"sigs.k8s.io/yaml"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// readSpec returns the spec in an argument or in a file, where - is standard input; an empty one without either.
func readSpec[S any](c *call, kind object.Kind, file string, args []string) (spec S, err error) {
	var text []byte
	switch {
	case len(args) > 0 && file != "":
		err = errors.New("give SPEC or --file, not both")
	case len(args) > 0:
		text = []byte(args[0])
	case file != "":
		text, err = c.readFile(file)
	}
	if err != nil || len(text) == 0 {
		return spec, err
	}
	if text, err = yaml.YAMLToJSONStrict(text); err != nil {
		return spec, fmt.Errorf("SPEC: %w", err)
	}
	return object.Decode[S](object.Object{Key: object.Key{Kind: kind, Name: c.cmd.Flags().Arg(0)}, Spec: text})
}

func (c *call) readFile(name string) ([]byte, error) {
	if name == "-" {
		return io.ReadAll(c.cmd.InOrStdin())
	}
	return os.ReadFile(name)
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
