package servicebus

import (
	"cmp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
)

// Scan scans a message whose sections may be out of order, and returns it in order. The SDK for JavaScript writes a footer before the
// body, and the SDK for Python writes delivery annotations after it.
func Scan(m *frame.Message, encoded []byte, limits frame.Limits) ([]byte, error) {
	err := m.Scan(encoded, limits)
	if err == nil {
		return encoded, nil
	}
	var sections []frame.Value
	for rest := encoded; len(rest) > 0; {
		v, n, malformed := frame.ReadValue(rest, limits)
		if malformed != nil || len(sections) == maxSorted {
			return nil, err
		}
		sections, rest = append(sections, v), rest[n:]
	}
	slices.SortStableFunc(sections, func(a, b frame.Value) int { return cmp.Compare(a.Type(), b.Type()) })
	sorted := make([]byte, 0, len(encoded))
	for _, v := range sections {
		sorted = v.Append(sorted)
	}
	return sorted, m.Scan(sorted, limits)
}

// maxSorted is how many sections a message may have that is out of order.
const maxSorted = 64
