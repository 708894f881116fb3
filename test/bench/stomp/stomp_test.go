package stomp

import "testing"

func TestCutWaitsForAWholeFrame(t *testing.T) {
	for _, frame := range []string{"\n", "RECEIPT\nreceipt-id:1\n\n\x00", "MESSAGE\ncontent-length:4\nack:1\n\n\x00\n\n\x00\x00"} {
		for n := range len(frame) {
			if size, err := cut([]byte(frame[:n])); size != 0 || err != nil {
				t.Errorf("%q: got %d, %v; want 0", frame[:n], size, err)
			}
		}
		if size, err := cut([]byte(frame + "\nMESS")); size != len(frame) || err != nil {
			t.Errorf("%q: got %d, %v; want %d", frame, size, err, len(frame))
		}
	}
}
