package audit

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

const (
	maxTextBytes  = 1024    // with its escapes
	maxValueBytes = 8 << 10 // of a spec or a list, as JSON
)

// Hidden stands for a text that may be a secret.
const Hidden = "[hidden]"

// secrets matches the secrets that have a form, wherever a client has put them: signed and encrypted JSON Web Tokens, also in lower case or
// cut off, the password in a URL, and shared access signatures and keys in their usual forms.
var secrets = regexp.MustCompile(`e[yw][\w-]{12,}\.e[yw][\w-]{8,}[\w.-]*|\bey[Jj][\w-]{17,}[\w.-]*|//[^/:@\s"]*:[^/@\s"]+@|SharedAccessSignature s[^\s"\\]+|SharedAccessKey=[^;\s"\\]+`)

// WithoutSecrets returns a text with Hidden in the place of tokens and of passwords in URLs.
func WithoutSecrets(text string) string {
	if !strings.Contains(text, "ey") && !strings.Contains(text, ".ew") && !strings.Contains(text, "@") && !strings.Contains(text, "SharedAccess") {
		return text
	}
	return secrets.ReplaceAllLiteralString(text, Hidden)
}

// encode returns the line of a record. Details are pairs of a name and a value; empty texts are left out.
func (s *stream) encode(by Actor, event string, details ...any) []byte {
	line := time.Now().UTC().AppendFormat(make([]byte, 0, 512), `{"time":"2006-01-02T15:04:05.000Z"`)
	fields := append([]any{
		"node", s.node, "category", s.category, "event", event,
		"user", by.User, "source", by.Source, "via", by.Via, "address", by.Address, "listener", by.Listener,
	}, details...)
	for field := range slices.Chunk(fields, 2) {
		if field[1] != "" {
			line = append(append(line, `,"`+field[0].(string)+`":`...), encodeValue(field[1])...)
		}
	}
	return append(line, "}\n"...)
}

func encodeValue(value any) []byte {
	if text, ok := value.(string); ok {
		if len(text) > maxTextBytes {
			text = text[:maxTextBytes] + "…"
		}
		encoded, _ := json.Marshal(WithoutSecrets(text)) // every text has an encoding
		return cutText(encoded)
	}
	encoded, err := json.Marshal(value)
	if len(encoded) > maxValueBytes {
		return encodeValue("[too long]")
	}
	if encoded = []byte(WithoutSecrets(string(encoded))); err != nil || !json.Valid(encoded) {
		return encodeValue(Hidden)
	}
	return encoded
}

// cutText shortens a JSON string to maxTextBytes. It cuts neither an escape nor a character in two.
func cutText(encoded []byte) []byte {
	if len(encoded) <= maxTextBytes+len(`""`) {
		return encoded
	}
	for end := len(`"`) + maxTextBytes; ; end-- {
		if cut := append(encoded[:end], `…"`...); utf8.Valid(cut) && json.Valid(cut) {
			return cut
		}
	}
}
