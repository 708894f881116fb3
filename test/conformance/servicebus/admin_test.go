// Package servicebus_test runs Microsoft's unchanged SDK for JavaScript against the broker. The folder js has the scenarios.
package servicebus_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

// start runs a broker that accepts the emulator's key.
func start(t *testing.T, args ...string) *process.Process {
	secret := filepath.Join(t.TempDir(), "secret")
	process.Check(t, os.WriteFile(secret, []byte(object.NewAccessKey()), 0o600))
	return process.Start(t, []string{"sb"}, append(args, "--emulator-key", "loopback", "--encryption-key-file", secret)...)
}

// runScript runs a script in the folder js. It gets no other environment than its connection string.
func runScript(t *testing.T, p *process.Process, args ...string) {
	if _, err := os.Stat("js/node_modules"); err != nil {
		t.Skip("the SDK is not installed: run npm ci in the folder js")
	}
	const plain = true
	connectionString := object.ConnectionString(p.Address("sb"), "RootManageSharedAccessKey", "SAS_KEY_VALUE", plain)
	cmd := exec.CommandContext(t.Context(), "node", args...)
	cmd.Dir, cmd.Env = "js", []string{"SERVICEBUS_CONNECTION_STRING=" + connectionString}
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	process.Check(t, cmd.Run())
}

func TestJavaScriptSDKAdministers(t *testing.T) {
	runScript(t, start(t), "admin.js")
}

// All nodes read the file at the same time, at their first start and again with other content.
func TestJavaScriptSDKFindsConfiguredEntities(t *testing.T) {
	file := filepath.Join(t.TempDir(), "Config.json")
	write := func(lock, rule string) {
		text := fmt.Sprintf(`{"UserConfig": {"Namespaces": [{"Name": "sbemulatorns",
			"Queues": [{"Name": "in", "Properties": {"LockDuration": %q, "ForwardTo": "events"}}],
			"Topics": [{"Name": "events", "Properties": {"RequiresDuplicateDetection": true}, "Subscriptions": [{"Name": "red",
				"Rules": [{"Name": %q, "Properties": {"FilterType": "Correlation", "CorrelationFilter": {"Label": "red"}}}]}]}]}]}}`, lock, rule)
		process.Check(t, os.WriteFile(file, []byte(text), 0o600))
	}
	write("PT10S", "first")
	p := start(t, "--emulator-config", file)
	runScript(t, p, "configured.js", "PT10S", "first")
	write("PT20S", "second")
	p.Restart()
	runScript(t, p, "configured.js", "PT20S", "second")
}

func TestJavaScriptSDKSendsAndReceives(t *testing.T) {
	runScript(t, start(t), "messaging.js")
}
