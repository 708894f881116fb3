package plugin

import (
	"testing"

	"k8s.io/cli-runtime/pkg/genericclioptions"

	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
	"github.com/turnstone-mq/turnstone/internal/testkit/manual"
)

const introduction = "# Commands of the kubectl plugin\n\n" +
	"This page has every command of [kubectl turnstone](../kubernetes/kubectl.md), with the text that `--help` prints. All commands also take\n" +
	"kubectl's flags for the cluster, such as `-n`, `--context` and `--kubeconfig`, but not its flags for impersonation.\n\n"

func TestCommandsAreDocumented(t *testing.T) {
	root := (&plugin{flags: &genericclioptions.ConfigFlags{Namespace: new("")}}).root(Version{})
	golden.Equal(t, "../docs/reference/kubectl-commands.md", manual.Commands(root, introduction+root.Long))
}
