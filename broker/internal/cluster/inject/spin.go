//go:build faults

package inject

import (
	"errors"
	"fmt"
	"os"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Place runs a function under a lock or in a loop of the broker.
type Place func(func())

var (
	places   atomic.Pointer[map[string]Place]
	spinning atomic.Bool
)

// SetPlaces sets the places of the command spin, by name.
func SetPlaces(all map[string]Place) { places.Store(&all) }

func spin(name string) error {
	all := places.Load()
	if all == nil || (*all)[name] == nil {
		return errors.New("unknown place")
	}
	spinning.Store(true)
	crash.Go(func() { (*all)[name](endlessLoop) }) // ends with the command unspin
	return nil
}

func endlessLoop() {
	fmt.Fprintln(os.Stderr, "inject: spinning")
	for spinning.Load() {
		continue
	}
}
