// Package awsiot_test runs the unchanged clients of AWS IoT Core against the broker: both device SDKs for JavaScript, the clients of the
// three HTTP APIs, and Debian's AWS CLI. The folder js has the scenarios.
package awsiot_test

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

var only = flag.String("awsiot.run", "", "run only the scenarios whose names match this regular expression")

// cli is the program of Debian's package awscli. The PATH may lead to another version.
const cli = "/usr/bin/aws"

// node runs a script with tests. The second device SDK's native code would keep the process alive after them.
const node = "node --no-warnings --test-reporter=spec --test-force-exit"

const scriptTimeout = 5 * time.Minute

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

func TestJavaScriptSDKsOnOneNode(t *testing.T) {
	needSDKs(t)
	t.Parallel()
	f := newFleet(t)
	p := process.StartAlone(t, []string{"iot", "http"}, f.args()...)
	runScenarios(t, f, p.Address("http"), "iot", p.Address("iot"))
}

func TestJavaScriptSDKsOnThreeNodes(t *testing.T) {
	needSDKs(t)
	t.Parallel()
	f := newFleet(t)
	c := process.StartCluster(t, []string{"iots"}, f.args()...)
	var nodes []string
	for _, n := range c.Nodes {
		nodes = append(nodes, relay(t, n.Address("iots")))
	}
	runScenarios(t, f, c.Address("http"), "iots", nodes...)
}

// The clients know nothing but client.env. After a kill they find everything again, with the first start's keys and authority.
func TestJavaScriptSDKsAndCLIAfterOneCommand(t *testing.T) {
	needSDKs(t)
	if _, err := os.Stat(cli); err != nil {
		t.Skip("the AWS CLI is not installed: install Debian's package awscli")
	}
	t.Parallel()
	data, home := t.TempDir(), t.TempDir()
	p := process.StartAlone(t, []string{"iots", "iots"}, "--dialect", "aws-iot", "--data", data)
	runTrial := func(phase string) {
		// The script stops before its first request unless the file names a loopback endpoint.
		environment := []string{"HOME=" + home, "AWS_CLI=" + cli}
		run(t, environment, `. "$0"; exec `+node+` trial.js "$1"`, filepath.Join(data, "client.env"), phase)
	}
	runTrial("first")
	p.Restart()
	runTrial("restarted")
}

func needSDKs(t *testing.T) {
	if _, err := os.Stat("js/node_modules"); err != nil {
		t.Skip("the SDKs are not installed: run npm ci in the folder js")
	}
}

// runScenarios creates the users through the admin API, and runs the scenarios against the nodes' listeners on 127.0.0.1.
func runScenarios(t *testing.T, f *fleet, admin, scheme string, nodes ...string) {
	environment := append(f.addUsers(admin),
		"AWS_IOT_ENDPOINT=localhost", "AWS_REGION=us-east-1", "NODE_EXTRA_CA_CERTS="+f.path("tls.crt"),
		"NODE_SCHEME="+scheme, "NODE_PORTS="+strings.ReplaceAll(strings.Join(nodes, " "), "127.0.0.1:", ""))
	run(t, environment, `exec `+node+` scenarios.js "$0"`, *only)
}

// run runs a shell's command in the folder js. It inherits only the PATH, so that no client finds other keys, endpoints or proxies.
func run(t *testing.T, environment []string, command string, args ...string) {
	ctx, cancel := context.WithTimeout(t.Context(), scriptTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-ec", command}, args...)...)
	cmd.Dir = "js"
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "AWS_EC2_METADATA_DISABLED=true"}, environment...)
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	process.Check(t, cmd.Run())
}
