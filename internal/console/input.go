package console

import (
	"fmt"
	"io"
	"os"
)

// Unlimited is the limit of ReadInput for a file of any size.
const Unlimited = 1 << 62

// ReadInput returns the bytes of a file that a command line names, or of stdin for the name "-". It refuses more than limit bytes.
func ReadInput(name string, stdin io.Reader, limit int64) ([]byte, error) {
	from := stdin
	if name == "-" {
		name = "standard input"
	} else {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer f.Close() //nolint:errcheck // it was only read
		from = f
	}
	content, err := io.ReadAll(io.LimitReader(from, limit+1))
	if int64(len(content)) > limit {
		return nil, fmt.Errorf("%s has more than %d bytes: shorten or split it", name, limit)
	}
	return content, err
}
