// Package watsoniot_test runs the unchanged SDK of the Watson IoT Platform for Node.js against the broker. The folder js has the scenarios.
package watsoniot_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

const scriptTimeout = 2 * time.Minute

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

// The SDK knows nothing but client.env. After a kill it finds everything again, with the first start's tokens and authority.
func TestJavaScriptSDKAfterOneCommand(t *testing.T) {
	needSDK(t)
	t.Parallel()
	data := t.TempDir()
	p := process.StartAlone(t, []string{"iots"}, "--dialect", "watson-iot", "--data", data)
	script := func(name string, environment ...string) {
		run(t, environment, `. "$0"; exec `+node+` "$1"`, filepath.Join(data, "client.env"), name)
	}
	script("scenarios.js")
	script("freeze.js", fmt.Sprint("BROKER_PID=", p.PID()))
	p.Restart()
	script("restarted.js")
}

func TestJavaScriptSDKOnThreeNodes(t *testing.T) {
	needSDK(t)
	t.Parallel()
	const key, token = "a-abc123-test", "token-of-the-test"
	dir := t.TempDir()
	writeConfiguration(t, dir)
	panics.Watch(t)
	c, err := loopback.Start(t.Context(), loopback.Options{ // process.StartCluster would also wait for balanced leaderships
		Program: process.Command().Path, Dir: t.TempDir(), Size: 3, Schemes: []string{"iots"}, User: key, Password: token,
		Args: []string{"--config", filepath.Join(dir, "turnstone.yaml"), "--user", key + ":" + token},
	})
	process.Check(t, err)
	defer c.Close()
	var nodes []string
	for _, n := range c.Nodes {
		nodes = append(nodes, n.Address("iots"))
	}
	run(t, []string{
		"WIOTP_AUTH_KEY=" + key, "WIOTP_AUTH_TOKEN=" + token, "NODE_EXTRA_CA_CERTS=" + filepath.Join(dir, "tls.crt"), "NODES=" + strings.Join(nodes, " "),
	}, `exec `+node+` scenarios.js`)
}

// writeConfiguration writes the files of a fleet as in production. The nodes have the domains node0.localhost and so on.
func writeConfiguration(t *testing.T, dir string) {
	const configuration = "fleets: [{dialect: watson-iot, organization: abc123}]\ntls: {certFile: %[1]s/tls.crt, keyFile: %[1]s/tls.key}\nstorage: {shards: 3}\n"
	var hosts []string
	for i := range 3 {
		hosts = append(hosts, fmt.Sprintf("abc123.node%d.localhost", i), fmt.Sprintf("abc123.messaging.node%d.localhost", i))
	}
	certs.Write(t, certs.SelfSigned("test", hosts...), dir, "tls")
	process.Check(t, os.WriteFile(filepath.Join(dir, "turnstone.yaml"), fmt.Appendf(nil, configuration, dir), 0o600))
}

func needSDK(t *testing.T) {
	if _, err := os.Stat("js/node_modules"); err != nil {
		t.Skip("the SDK is not installed: run npm ci in the folder js")
	}
}

// node runs a script with tests. A client that is still connected would keep the process alive after them.
const node = "node --no-warnings --test-reporter=spec --test-force-exit"

// run runs a shell's command in the folder js. It inherits only the PATH, so that the SDK finds no other keys, domains or proxies.
func run(t *testing.T, environment []string, command string, args ...string) {
	ctx, cancel := context.WithTimeout(t.Context(), scriptTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-ec", command}, args...)...)
	cmd.Dir, cmd.Env = "js", append(environment, "PATH="+os.Getenv("PATH"))
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	process.Check(t, cmd.Run())
}
