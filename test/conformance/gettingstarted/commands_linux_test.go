package gettingstarted_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
	"github.com/turnstone-mq/turnstone/test/kit/process"
	"github.com/turnstone-mq/turnstone/test/kit/terminal"
)

// TestCommands runs the commands with a program that is built already. The tests of the installation are in test/install.
func TestCommands(t *testing.T) {
	pages, err := filepath.Glob("../../../docs/start/*.md")
	process.Check(t, err)
	ran := 0
	for _, page := range append(pages, "../../../README.md", "../../../docs/README.md") {
		if filepath.Base(page) == "install.md" {
			continue
		}
		commands := terminal.Commands(string(testfile.Read(t, page)))
		ran += len(commands)
		t.Run(strings.TrimLeft(page, "./"), func(t *testing.T) {
			terminal.IsolateNetwork(t)
			user := terminal.User{
				Dir: t.TempDir(),
				Env: []string{"HOME=" + t.TempDir(), "PATH=" + filepath.Dir(process.Command().Path) + ":" + os.Getenv("PATH")},
			}
			if len(commands) > 0 && strings.HasPrefix(commands[0].Text, "go install ") {
				commands = commands[1:]
			}
			user.Run(t, commands)
		})
	}
	if ran < 10 {
		t.Errorf("the pages have only %d commands", ran)
	}
}
