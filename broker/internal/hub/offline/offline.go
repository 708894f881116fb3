// Package offline works on the data directory of a stopped broker: it adds shards, examines and salvages damaged data, and makes a
// member the only member of a new cluster. Package server calls it for the commands of the program.
package offline

import (
	"errors"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
)

// withParts calls a function with a hub whose journal is open, and none of whose groups runs.
func withParts(o hub.Options, fn func(*hub.Parts) error) error {
	h, err := hub.OpenParts(o)
	if err != nil {
		return err
	}
	return errors.Join(fn(h), h.Store.Journal().Close())
}
