// Package livesdk_test runs the live tests of Microsoft's Go SDK for Service Bus against the broker. The SDK is copied from the module
// cache into a temporary directory. Each of its tests is a process, with a virtual host of its own.
//
//	go test -C test -v -timeout 1h ./conformance/servicebus/livesdk -args [-conformance.cluster] [-livesdk.run PATTERN] [-livesdk.dir DIR]
package livesdk_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

var (
	selected  = flag.String("livesdk.run", "", "run only the SDK's tests whose PACKAGE.NAME matches this regular expression")
	workers   = flag.Int("livesdk.parallel", 12, "how many of the SDK's tests run at a time")
	timeout   = flag.Duration("livesdk.timeout", 5*time.Minute, "time limit of each of the SDK's tests")
	directory = flag.String("livesdk.dir", "", "directory for the logs and the copy of the SDK, which is then compiled only once; the default is a new temporary one")
)

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

// leftOut are the live tests that never run.
var leftOut = map[string]string{
	"azservicebus.TestClientUnauthorizedCreds":   "it calls Microsoft's login",
	"azservicebus.TestReceiverUnauthorizedCreds": "it calls Microsoft's login",
	"azservicebus.TestClientUsingCustomEndpoint": "it needs port 5671",
	"azservicebus.TestReceiveWithDelay":          "it needs an external tool",
}

// differences are the tests that are known to fail, with the reasons.
var differences = map[string]string{
	"azservicebus.Test_Sender_Send_MessageTooBig": "it expects Azure's limit of 256 KB",
	"internal.TestAMQPLinksCBSLinkStillOpen":      "it expects the refusal of a second link to $cbs",
}

// A result is the end of one test.
type result struct {
	verdict string // pass, fail or skip
	took    time.Duration
}

func TestGoSDK(t *testing.T) {
	if testing.Short() {
		t.Skip("the SDK's tests take minutes")
	}
	dir := *directory
	if dir == "" {
		dir = process.Must(os.MkdirTemp("", "turnstone-livesdk-"))
		t.Cleanup(func() { process.Check(t, os.RemoveAll(filepath.Join(dir, sdkFolder))) })
	}
	dir = process.Must(filepath.Abs(dir))
	pattern, err := regexp.Compile(*selected)
	process.Check(t, err)
	tests := slices.DeleteFunc(copySDK(t, dir), func(l liveTest) bool { return leftOut[l.String()] != "" || !pattern.MatchString(l.String()) })
	if len(tests) == 0 {
		t.Fatalf("no live test matches %q", *selected)
	}
	compile(t, tests)
	b := startBroker(t)
	logs := filepath.Join(dir, fmt.Sprintf("logs-%d", b.Nodes()))
	process.Check(t, os.MkdirAll(logs, 0o750))

	results, places := make([]result, len(tests)), make(chan struct{}, max(*workers, 1))
	var running sync.WaitGroup
	defer running.Wait()
	for i, l := range tests {
		places <- struct{}{}
		environment := b.addNamespace(fmt.Sprint("test-", i))
		running.Go(func() { // ends with the test's process
			results[i] = l.run(t, environment, filepath.Join(logs, l.String()+".log"))
			<-places
		})
	}
	running.Wait()
	report(t, tests, results, logs)
}

// run runs a test in a process that has only the given environment, and keeps its output in a file.
func (l liveTest) run(t *testing.T, environment []string, log string) result {
	ctx, cancel := context.WithTimeout(t.Context(), *timeout+process.WaitTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, l.program(), "-test.v", "-test.run", "^"+l.name+"$", "-test.timeout", timeout.String())
	cmd.Dir, cmd.Env = l.dir, environment
	began := time.Now()
	out, err := cmd.CombinedOutput()
	if err := os.WriteFile(log, out, 0o600); err != nil {
		t.Error(err)
	}
	r := result{"skip", time.Since(began)}
	if err != nil {
		r.verdict = "fail"
	} else if bytes.Contains(out, []byte("--- PASS: "+l.name+" ")) {
		r.verdict = "pass"
	}
	return r
}

// report prints the table of the results, and compares them with the known differences.
func report(t *testing.T, tests []liveTest, results []result, logs string) {
	var text bytes.Buffer
	table, passed := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0), 0
	for i, l := range tests {
		r, reason := results[i], differences[l.String()]
		fmt.Fprintf(table, "%s\t%s\t%.1fs\t%s\n", r.verdict, l, r.took.Seconds(), reason)
		switch {
		case r.verdict == "pass" && reason != "":
			t.Errorf("%s passes: remove it from the known differences", l)
		case r.verdict != "pass" && reason == "":
			t.Errorf("%s does not pass: see %s.log", l, filepath.Join(logs, l.String()))
		}
		if r.verdict == "pass" {
			passed++
		}
	}
	process.Check(t, table.Flush())
	fmt.Fprintf(&text, "%d of %d pass; the logs are in %s\n", passed, len(tests), logs)
	process.Check(t, os.WriteFile(filepath.Join(logs, "results.txt"), text.Bytes(), 0o600))
	t.Log("\n" + text.String())
}
