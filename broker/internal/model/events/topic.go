package events

import (
	"fmt"
	"strings"
)

// Prefix is that of every topic of an event.
const Prefix = "$events/"

// Topic is $events/clients/CLIENT/KIND.
func (e *Event) Topic() string {
	return Prefix + "clients/" + topicLevel(e.ClientID) + "/" + string(e.Kind)
}

// maxLevelBytes bounds the part of a topic that is made of a client id.
const maxLevelBytes = 1024

// topicLevel makes one level of a topic out of a client id, which may hold anything: bytes with a meaning in topics,
// filters and patterns, control characters, and % itself are written as % and two hexadecimal digits. A level that becomes
// too long is cut.
func topicLevel(id string) string {
	var b strings.Builder
	for i := 0; i < len(id) && b.Len() <= maxLevelBytes; i++ {
		if c := id[i]; c < ' ' || c == 0x7f || strings.IndexByte("/+#*%", c) >= 0 {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	level := b.String()
	if len(level) > maxLevelBytes {
		level = strings.ToValidUTF8(level[:maxLevelBytes], "")
	}
	return level
}
