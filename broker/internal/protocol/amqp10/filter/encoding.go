package filter

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Set travels to the node that leads the link's queue. Bindings stay behind: Matches does not evaluate them.
//
//	no-local u8 | origin uvarint | map of AMQP 1.0 with the message selector and the property filters

// decodeLimits leave room for every set that Compile accepts from a client: property filters are flat maps.
var decodeLimits = frame.Limits{Depth: 64, Elements: 1 << 20}

var errMalformed = errors.New("the encoded filters are malformed")

// Append appends everything that Matches evaluates, for Decode.
func (fs *Set) Append(dst []byte) []byte {
	var evaluated frame.Map
	for name, v := range frame.Map(fs.encoded).All() {
		if code := filterCode(v.Descriptor()); code == selectorCode || code == propertiesCode || code == applicationCode {
			evaluated = v.Append(name.Append(evaluated))
		}
	}
	noLocal := byte(0)
	if fs.noLocal {
		noLocal = 1
	}
	return frame.AppendMap(binary.AppendUvarint(append(dst, noLocal), fs.origin), evaluated)
}

// Decode returns a Set that matches the same messages as the one that wrote src. It does not trust src, and does not alias it.
func Decode(src []byte) (*Set, error) {
	if len(src) == 0 || src[0] > 1 {
		return nil, errMalformed
	}
	origin, width := binary.Uvarint(src[1:])
	if width <= 0 {
		return nil, errMalformed
	}
	rest := src[1+width:]
	v, n, err := frame.ReadValue(rest, decodeLimits)
	filters, isMap := v.Map()
	if err != nil || n != len(rest) || !isMap {
		return nil, errMalformed
	}
	_, fs, err := Compile(filters)
	if err != nil {
		return nil, fmt.Errorf("compile the encoded filters: %w", err)
	}
	if fs == nil {
		fs = new(Set)
	}
	fs.noLocal, fs.origin = src[0] == 1, origin
	return fs, nil
}

var errPanicked = errors.New("the selector cannot be compiled because of an internal error; the broker's log says more")

// Compiler returns the function for hub.Options.Selector, which compiles the filters of a link of another node. The owner is told of
// panics. A message that cannot be examined is selected: a subscription would discard it otherwise.
func Compiler(owner crash.Owner) func(encoded []byte) (queue.Filter, error) {
	return func(encoded []byte) (_ queue.Filter, err error) {
		defer crash.ContainCallback(owner)
		err = errPanicked
		filters, decodeErr := Decode(encoded)
		if decodeErr != nil {
			return nil, decodeErr
		}
		return func(it *queue.Item) (matches bool, cost int) {
			defer crash.ContainCallback(owner)
			matches = true
			return filters.Matches(it)
		}, nil
	}
}
