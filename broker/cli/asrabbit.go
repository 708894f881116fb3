package cli

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/cli/rabbitctl"
)

// variableControl names the control socket, for the broker and for RabbitMQ's commands.
const variableControl = "TURNSTONE_CONTROL_SOCKET"

// runAs runs the program that a link to this one is named for, which is turnstone itself unless the name is one of RabbitMQ's.
func runAs(b Build, program string, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	switch name := filepath.Base(program); name {
	case "rabbitmq-server":
		return execute(rabbitServer(b, stderr), args, stdout, stderr)
	case rabbitctl.Control, rabbitctl.Diagnostics, rabbitctl.Plugins:
		tool := rabbitctl.Tool{Name: name, Socket: os.Getenv(variableControl), Files: rabbitSource(), In: stdin, Out: stdout, Err: stderr}
		return tool.Run(args)
	}
	return run(b, args, stdout, stderr)
}

// rabbitServer is serve with RabbitMQ's first user, and with the lines of the log that programs wait for.
func rabbitServer(b Build, stderr io.Writer) *cobra.Command {
	f := flags{config: os.Getenv("TURNSTONE_CONFIG"), asRabbitMQ: true}
	cmd := &cobra.Command{
		Use: "rabbitmq-server", Short: "Run the broker with RabbitMQ's files and variables", Args: cobra.NoArgs, SilenceErrors: true, SilenceUsage: true,
		RunE: func(*cobra.Command, []string) error { return f.serve(b, stderr) },
	}
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usageError{err} })
	checkUsage(cmd)
	return cmd
}

// announceAsRabbitMQ logs the words by which Testcontainers and scripts recognise a RabbitMQ that serves.
func announceAsRabbitMQ(log *slog.Logger, listeners []client.Listener) {
	for _, l := range listeners {
		if kind := map[string]string{"amqp": "TCP", "amqps": "TLS (SSL)"}[l.Scheme]; kind != "" {
			log.Info(fmt.Sprintf("started %s listener on %s", kind, l.Address))
		}
	}
	log.Info("Server startup complete")
}
