package manage

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

const maxPasswordFile = 64 << 10

// ReadPassword returns the first line of a file, or of stdin if the name is "-".
func ReadPassword(name string, stdin io.Reader) (string, error) {
	from := stdin
	if name == "-" {
		name = "standard input"
	} else {
		f, err := os.Open(name)
		if err != nil {
			return "", fmt.Errorf("read password: %w", err)
		}
		defer f.Close() //nolint:errcheck // it was only read
		from = f
	}
	text, err := io.ReadAll(io.LimitReader(from, maxPasswordFile))
	if err == nil {
		text, err = textfile.Decode(text)
	}
	if err != nil {
		return "", fmt.Errorf("read password from %s: %w", name, err)
	}
	line, _, _ := strings.Cut(string(text), "\n")
	if line = strings.TrimSuffix(line, "\r"); line == "" {
		return "", fmt.Errorf("read password from %s: the first line is empty", name)
	}
	return line, nil
}

// CanPrompt reports whether the standard input of a command is a terminal.
func CanPrompt(cmd *cobra.Command) bool {
	_, ok := console.Terminal(cmd.InOrStdin())
	return ok
}

// Prompt asks for a password on the terminal, without echo.
func Prompt(cmd *cobra.Command, prompt string) (string, error) {
	fd, _ := console.Terminal(cmd.InOrStdin())
	before, err := term.MakeRaw(fd) // Ctrl-C then ends the input, not the process, and the echo is restored
	if err != nil {
		return "", fmt.Errorf("ask for the password: %w", err)
	}
	defer term.Restore(fd, before) //nolint:errcheck // the terminal is gone
	password, err := term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{cmd.InOrStdin(), cmd.ErrOrStderr()}, "").ReadPassword(prompt)
	if err != nil {
		fmt.Fprint(cmd.ErrOrStderr(), "\r\n") // the cursor is still behind the prompt
	}
	if err != nil || password == "" {
		return "", errors.New("no password was entered")
	}
	return password, nil
}
