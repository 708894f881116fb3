package rabbitmq

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/compat/foreign"
)

// readText returns the text of a file.
func readText(path string) (string, error) {
	file, err := os.ReadFile(path)
	if err != nil {
		if info, _ := os.Stat(path); info != nil && info.IsDir() {
			return "", fmt.Errorf("%s is a directory: Docker mounts one when the source of a mount is missing, so check that path", path)
		}
		return "", err
	}
	return foreign.Text(path, file)
}

// eachLine calls a function for the lines of a text that are neither empty nor comments.
func eachLine(path, text string, do func(at, line string) error) error {
	for at, line := range foreign.Lines(path, text) {
		if err := do(at, line); err != nil {
			return fmt.Errorf("%s: %w", at, err)
		}
	}
	return nil
}

var (
	assignment = regexp.MustCompile(`^([\w.\\-]+)\s*=\s*(.*)$`)
	inclusion  = regexp.MustCompile(`^include\s+([^=#]+?)\s*(#.*)?$`)
	quoted     = regexp.MustCompile(`^'(.*)'\s*(#.*)?$`)
	block      = regexp.MustCompile(`(?m)^[ \t]*[\w.\\-]+[ \t]*=[ \t]*'''[ \t]*\n(?s:.*?)'''`)
	reference  = regexp.MustCompile(`\$\(\s*([^()\s]+)\s*\)`)
)

// maxInclusions bounds how deeply files include each other.
const maxInclusions = 8

// readSettings reads a file with lines KEY = VALUE, or else with Erlang terms. Depth counts the files that include it.
func (i *importer) readSettings(path string, depth int) error {
	text, err := readText(path)
	if err != nil {
		return err
	}
	i.out.Files = append(i.out.Files, path)
	if strings.HasSuffix(path, ".config") || erlangBegin.MatchString(text) {
		return i.readTerms(path, text)
	}
	return eachLine(path, block.ReplaceAllStringFunc(text, foldBlock), func(at, line string) error {
		if m := inclusion.FindStringSubmatch(line); m != nil {
			return i.include(path, m[1], depth)
		}
		m := assignment.FindStringSubmatch(line)
		if m == nil {
			return fmt.Errorf("want KEY = VALUE")
		}
		value, err := i.valueOf(m[2])
		if isEmptyPrefix := strings.HasSuffix(m[1], ".scope_prefix") && strings.HasPrefix(m[2], "''"); err != nil && !isEmptyPrefix {
			return fmt.Errorf("%s: %w", m[1], err)
		}
		if i.Guest && filepath.Base(path) == imageDefaults && m[1] == "loopback_users.guest" && value == "false" {
			i.freesGuest = true
			return nil
		}
		i.settings.put(at, strings.ReplaceAll(m[1], `\.`, "."), value)
		return nil
	})
}

// imageDefaults is the file with which RabbitMQ's image, and this broker's, lets other containers log in as guest.
const imageDefaults = "10-defaults.conf"

// foldBlock puts an assignment whose value has several lines between triple quotes on its first line. Carriage returns, which readText
// leaves nowhere else, stand for the value's line ends.
func foldBlock(text string) string {
	key, value, _ := strings.Cut(strings.TrimSuffix(text, "'''"), "'''")
	return key + "'" + strings.ReplaceAll(strings.TrimSpace(value), "\n", "\r") + "'" + strings.Repeat("\n", strings.Count(text, "\n"))
}

// include reads the files of a pattern, which is relative to the file that has it.
func (i *importer) include(from, pattern string, depth int) error {
	if depth == maxInclusions {
		return fmt.Errorf("files include each other in a circle")
	}
	if !filepath.IsAbs(pattern) {
		pattern = filepath.Join(filepath.Dir(from), pattern)
	}
	paths, err := filepath.Glob(pattern)
	if err == nil && len(paths) == 0 && !strings.ContainsAny(pattern, "*?[") {
		err = fmt.Errorf("there is no %s", pattern)
	}
	for _, path := range paths {
		if err == nil {
			err = i.readSettings(path, depth+1)
		}
	}
	return err
}

// valueOf returns a value without its quotes or its comment, and with the values of the variables that it names as $(NAME).
func (i *importer) valueOf(text string) (value string, err error) {
	if m := quoted.FindStringSubmatch(text); m != nil {
		value = strings.ReplaceAll(m[1], "\r", "\n")
	} else {
		value, _, _ = strings.Cut(text, "#")
		value = strings.TrimSpace(value)
	}
	if value == "" {
		return "", fmt.Errorf("the value is missing; put one with # between single quotes")
	}
	value = reference.ReplaceAllStringFunc(value, func(r string) string {
		name := reference.FindStringSubmatch(r)[1]
		if v, ok := i.Variables[name]; ok {
			return v
		}
		if s := i.settings.find(name); s != nil {
			return s.value
		}
		err = fmt.Errorf("the value has $(…) with a variable that is not set")
		return r
	})
	return value, err
}
