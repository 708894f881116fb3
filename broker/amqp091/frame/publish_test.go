package frame_test

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
)

// readPublish is what CutPublish must equal: it returns zero unless Read and Decode find a basic.publish on the channel.
func readPublish(src []byte, channel uint16, maxSize int, m *frame.BasicPublish) int {
	f, n, err := frame.Read(src, maxSize)
	if err != nil || n == 0 || f.Type != frame.TypeMethod || f.Channel != channel {
		return 0
	}
	var decoded frame.BasicPublish
	if id, args, err := frame.CutID(f.Payload); err != nil || id != frame.BasicPublishID || decoded.Decode(args) != nil {
		return 0
	}
	*m = decoded
	return n
}

func checkCutPublish(t *testing.T, src []byte, maxSize int) {
	t.Helper()
	got := frame.BasicPublish{Exchange: []byte("unchanged"), Mandatory: true}
	want := got
	n, wantN := frame.CutPublish(src, 1, maxSize, &got), readPublish(src, 1, maxSize, &want)
	if n != wantN || !reflect.DeepEqual(got, want) {
		t.Fatalf("%x with at most %d bytes: cut %+v in %d bytes, want %+v in %d", src, maxSize, got, n, want, wantN)
	}
}

func publishFrames() [][]byte {
	longest := bytes.Repeat([]byte("n"), 255)
	return [][]byte{
		frame.AppendPublish(nil, 1, &frame.BasicPublish{}),
		frame.AppendPublish(nil, 1, &frame.BasicPublish{Exchange: []byte("x"), RoutingKey: []byte("a.b"), Mandatory: true}),
		frame.AppendPublish(nil, 1, &frame.BasicPublish{Exchange: longest, RoutingKey: longest, Immediate: true}),
	}
}

// TestCutPublish compares CutPublish with Read and Decode, on frames that are whole, too large, cut short or changed in one byte.
func TestCutPublish(t *testing.T) {
	for _, src := range publishFrames() {
		if n := frame.CutPublish(append(slices.Clone(src), src...), 1, len(src), new(frame.BasicPublish)); n != len(src) {
			t.Errorf("cut %d bytes of a frame of %d", n, len(src))
		}
		checkCutPublish(t, src, len(src)-1)
		for i := range src {
			checkCutPublish(t, src[:i], frame.MinMax)
			for _, b := range []byte{0, 1, 2, 3, src[i] - 1, src[i] + 1, 255} {
				changed := slices.Clone(src)
				changed[i] = b
				checkCutPublish(t, changed, frame.MinMax)
			}
		}
	}
}

func FuzzCutPublish(f *testing.F) {
	for _, src := range publishFrames() {
		f.Add(src)
	}
	f.Fuzz(func(t *testing.T, src []byte) { checkCutPublish(t, src, frame.MinMax) })
}
