package mosquitto

import (
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/compat/foreign"
)

// directive is one line of a configuration: a name and its value.
type directive struct {
	name, value string
	at          string // FILE:LINE
}

func (d directive) String() string { return strings.TrimSpace(d.at + " " + d.name + " " + d.value) }

// place returns the line and the name without the value, which may be a password.
func (d directive) place() string { return d.at + " " + d.name }

// word returns the first word of the value. Mosquitto reads no more of numbers, truth values and keywords, so a comment may follow them.
func (d directive) word() string {
	word, _, _ := strings.Cut(d.value, " ")
	return word
}

// readLines returns the place and the text of each line of a file that is neither empty nor a comment.
func readLines(path string) (iter.Seq2[string, string], error) {
	file, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, err := foreign.Text(path, file)
	return foreign.Lines(filepath.Base(path), text), err
}

// readDirectives reads a configuration and the directory that it includes. Included files include no others.
func readDirectives(path string) ([]directive, error) {
	main, err := directives(path)
	if err != nil {
		return nil, err
	}
	var out []directive
	for _, d := range main {
		if d.name != "include_dir" {
			out = append(out, d)
			continue
		}
		included, err := includeDirectory(path, d)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", d, err)
		}
		out = append(out, included...)
	}
	return out, nil
}

func directives(path string) (out []directive, _ error) {
	lines, err := readLines(path)
	if err != nil {
		return nil, err
	}
	for at, line := range lines {
		name, value, _ := strings.Cut(strings.ReplaceAll(line, "\t", " "), " ")
		out = append(out, directive{name: name, value: strings.TrimSpace(value), at: at})
	}
	return out, nil
}

// includeDirectory reads the files *.conf of a directory by name.
func includeDirectory(path string, d directive) (out []directive, err error) {
	dir, err := foreign.Locate(path, d.value)
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if e.IsDir() || filepath.Ext(e.Name()) != ".conf" {
			continue
		}
		more, err := directives(filepath.Join(dir, e.Name()))
		if err != nil {
			return nil, err
		}
		out = append(out, more...)
	}
	return out, nil
}
