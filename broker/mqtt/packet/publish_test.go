package packet

import (
	"bytes"
	"fmt"
	"testing"
)

// A Known topic changes no result of Decode, whatever value any of a packet's first bytes has.
func TestKnownTopicChangesNothing(t *testing.T) {
	const topic = "a/b"
	decode := func(src []byte, v Version, known string) string {
		p := Publish{Known: []byte(known)}
		if err := p.Decode(src, v); err != nil {
			return err.Error()
		}
		return fmt.Sprintf("%t %d %t %d %q %x %d", p.Dup, p.QoS, p.Retain, p.PacketID, p.Topic, p.Properties, len(p.Payload))
	}
	for _, v := range []Version{V31, V311, V5} {
		for qos := range uint8(3) {
			for _, size := range []int{0, 1, 123, 200, 1 << 14} {
				valid := AppendPublish(nil, v, PublishFlags{QoS: qos}, topic, 1, nil, make([]byte, size))
				if !(&Publish{Known: []byte(topic)}).decodeKnown(valid, v) {
					t.Errorf("version %d, QoS %d, %d bytes: decodeKnown refuses the packet", v, qos, size)
				}
				for at := range min(len(valid), 12) {
					src := bytes.Clone(valid)
					for value := range 256 {
						src[at] = byte(value)
						for _, src := range [][]byte{src, src[:at+1], src[:min(len(src), 2+int(src[1]))]} {
							if got, want := decode(src, v, topic), decode(src, v, ""); got != want {
								t.Fatalf("version %d, % x: got %s, want %s", v, src[:min(len(src), 12)], got, want)
							}
						}
					}
				}
			}
		}
	}
}
