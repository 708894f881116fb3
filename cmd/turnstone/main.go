// Command turnstone is the message broker: go install github.com/turnstone-mq/turnstone/cmd/turnstone@latest.
package main

import (
	"github.com/turnstone-mq/turnstone/broker/cli"
	"github.com/turnstone-mq/turnstone/internal/version"
)

func main() { cli.Main(cli.Build(version.Current())) }
