package management

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// TestRecoveryOfTheGoClient runs the recovery tests of amqp091-go, which find and close their connections over HTTP. They
// mostly wait, so all run at once, each with a broker of its own.
func TestRecoveryOfTheGoClient(t *testing.T) {
	t.Parallel()
	program := buildClientTests(t)
	names := strings.Fields(output(t, exec.Command(program, "-test.list", "^TestConnectionRecovery")))
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, "TestConnectionRecovery") })
	if len(names) == 0 {
		t.Fatal("amqp091-go has no recovery tests")
	}
	var running sync.WaitGroup
	for _, name := range names {
		running.Go(func() {
			t.Run(name, func(t *testing.T) {
				b := process.Start(t, []string{"amqp", "http"})
				cmd := exec.Command(program, "-test.v", "-test.timeout", "50s", "-test.run", "^"+name+"$")
				cmd.Env = append(os.Environ(), "AMQP_URL=amqp://guest:guest@"+b.Address("amqp")+"/", "MANAGEMENT_ADDRESS="+b.Address("http"))
				if out := output(t, cmd); !strings.Contains(out, "--- PASS: "+name) {
					t.Errorf("did not pass:\n%s", out)
				}
			})
		})
	}
	running.Wait()
}

// dialBroker is added to the client's tests, whose port of HTTP is a constant.
const dialBroker = `package utils

import (
	"net"
	"os"
)

func dialBroker(network, _ string) (net.Conn, error) { return net.Dial(network, os.Getenv("MANAGEMENT_ADDRESS")) }
`

// buildClientTests builds the integration tests in a copy of the module, and returns the program.
func buildClientTests(t *testing.T) string {
	module := strings.TrimSpace(output(t, exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/rabbitmq/amqp091-go")))
	dir := t.TempDir()
	process.Check(t, os.CopyFS(dir, os.DirFS(module)))
	utils := filepath.Join(dir, "internal", "utils")
	replace(t, filepath.Join(utils, "http.go"), "&http.Transport{", "&http.Transport{Dial: dialBroker, ")
	process.Check(t, os.WriteFile(filepath.Join(utils, "dial.go"), []byte(dialBroker), 0o600))
	closeCallRace(t, filepath.Join(dir, "channel.go"))
	closeReopenRace(t, filepath.Join(dir, "channel.go"))
	program := filepath.Join(dir, "client.test")
	output(t, exec.Command("go", "test", "-C", dir, "-c", "-vet=off", "-tags", "integration", "-o", program))
	return program
}

// closeCallRace removes a race from the client, as of v1.16. Channel.call sends a request, and only then looks up where the answer
// arrives. On a busy machine, the broker has refused the request and the recovery has replaced that place in between. The call then
// waits for ever, or takes the recovery's channel.open-ok, with any broker.
func closeCallRace(t *testing.T, file string) {
	const (
		begin  = "func (ch *Channel) call(req message, res ...message) error {\n"
		lookUp = "\t\tch.m.Lock()\n\t\terrors := ch.errors\n\t\trpc := ch.rpc\n\t\tch.m.Unlock()\n"
	)
	replace(t, file, lookUp, "")
	replace(t, file, begin, begin+"var errors chan *Error\nvar rpc chan message\n"+
		"if req.wait() { ch.m.Lock(); errors, rpc = ch.errors, ch.rpc; ch.m.Unlock() }\n")
}

// closeReopenRace removes another race from the client, as of v1.16. A channel announces that it reconnects before it has decided to
// open again. TestConnectionRecoveryCancelInterrupt closes the channel on that announcement, and fails with any broker if it comes first.
func closeReopenRace(t *testing.T, file string) {
	const (
		announce = "\tch.lifeCycle.SetState(StateReconnecting, nil)\n\n"
		register = "\tcancelCh := ch.NotifyRecoveryCancel("
		reopen   = "\t// 1. Reset client-side state\n"
	)
	replace(t, file, announce+register, register)
	replace(t, file, reopen, announce+reopen)
}

// replace changes the first occurrence of a text in a file of the client.
func replace(t *testing.T, file, old, with string) {
	t.Helper()
	before, after, found := strings.Cut(string(process.Must(os.ReadFile(file))), old)
	if !found {
		t.Fatalf("%s no longer contains %q: adapt this test to the client's version", file, old)
	}
	process.Check(t, os.WriteFile(file, []byte(before+with+after), 0o600))
}

func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}
