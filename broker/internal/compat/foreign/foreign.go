// Package foreign has what the imports of other brokers' configurations share. The packages mosquitto, rabbitmq and activemq call it.
package foreign

import (
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// AdminListener is the listener of the admin API, which an import adds to the other broker's listeners.
const AdminListener = "http://127.0.0.1:15672"

// A Report names the settings that an import has not applied, and the settings that it has applied with a difference.
type Report struct{ Skipped, Translated []client.Skipped }

// Skip reports a setting that is not applied. At is its place, as a text or a fmt.Stringer.
func (r *Report) Skip(at any, format string, args ...any) {
	r.Skipped = withItem(r.Skipped, at, fmt.Sprintf(format, args...))
}

// Translate reports a setting that has another form or effect.
func (r *Report) Translate(at any, format string, args ...any) {
	r.Translated = withItem(r.Translated, at, fmt.Sprintf(format, args...))
}

// withItem adds an item once, although several steps may read its setting.
func withItem(items []client.Skipped, at any, why string) []client.Skipped {
	if item := (client.Skipped{What: fmt.Sprint(at), Why: why}); !slices.Contains(items, item) {
		return append(items, item)
	}
	return items
}

// Locate returns where a file is that a configuration names. A configuration that was copied from another machine, or out of a container, names
// files that lie beside it here.
func Locate(path, named string) (string, error) {
	beside := filepath.Join(filepath.Dir(path), filepath.Base(strings.ReplaceAll(named, `\`, "/"))) // also of a path of Windows
	for _, candidate := range []string{named, filepath.Join(filepath.Dir(path), named), beside} {
		if _, err := os.Stat(candidate); err == nil {
			return candidate, nil
		} else if !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	return "", fmt.Errorf("there is no %s: copy it to %s", named, beside)
}

// Check returns an error if the broker would refuse the configuration that was made of the file at path.
func Check(path string, c config.Config) error {
	text, err := c.Render()
	if err == nil {
		_, err = config.Parse(text)
	}
	if err != nil {
		return fmt.Errorf("%s makes a configuration that is refused: %w", path, err)
	}
	return nil
}

// lineEnds turns every form of a line's end into a line feed.
var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// Text returns the content of the file at path in UTF-8, with line feeds.
func Text(path string, content []byte) (string, error) {
	text, err := textfile.Decode(content)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return lineEnds.Replace(string(text)), nil
}

// Lines yields the place NAME:LINE and the trimmed text of each line that is neither empty nor a comment.
func Lines(name, text string) iter.Seq2[string, string] {
	return func(yield func(at, line string) bool) {
		for n, line := range strings.Split(text, "\n") {
			line = strings.TrimSpace(line)
			if line != "" && line[0] != '#' && !yield(fmt.Sprintf("%s:%d", name, n+1), line) {
				return
			}
		}
	}
}
