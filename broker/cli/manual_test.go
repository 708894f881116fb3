package cli

import (
	"io"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
	"github.com/turnstone-mq/turnstone/internal/testkit/manual"
)

const introduction = "# Commands\n\n" +
	"This page has every command of `turnstone`, with the text that `turnstone COMMAND --help` prints. [The command line](../operate/cli.md)\n" +
	"explains how to choose a broker and a user, and describes output formats, exit codes and shell completion."

func TestCommandsAreDocumented(t *testing.T) {
	for _, variable := range []string{"TURNSTONE_CONFIG", variableOwner, variablePin, variableBegan} {
		t.Setenv(variable, "") // they are the defaults of flags
	}
	golden.Equal(t, "../../docs/reference/commands.md", manual.Commands(commands(ofTests, io.Discard, io.Discard), introduction))
}
