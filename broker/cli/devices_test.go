package cli

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	mqtt "github.com/eclipse/paho.mqtt.golang"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/testkit/closedport"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// connectDevice logs a device in with its token.
func connectDevice(t *testing.T, address, name, token string) (mqtt.Client, error) {
	c := mqtt.NewClient(mqtt.NewClientOptions().AddBroker("tcp://" + address).SetClientID(name).SetUsername(name).SetPassword(token).SetAutoReconnect(false))
	done := c.Connect()
	done.Wait()
	t.Cleanup(func() { c.Disconnect(0) })
	return c, done.Error()
}

// awaitState waits until a device has a state.
func awaitState(t *testing.T, api *client.Client, name string, want client.DeviceState) (d client.Device) {
	t.Helper()
	poll.Within(waitTimeout).Succeeds(t, func() (err error) {
		if d, err = api.Device(t.Context(), "", name); err == nil && d.State != want {
			return fmt.Errorf("device %q is %s, and not %s", name, d.State, want)
		}
		return err
	})
	return d
}

func TestAddedDeviceWorksAndLeavesNoSecret(t *testing.T) {
	audit, config, address := t.TempDir(), filepath.Join(t.TempDir(), "config.yaml"), closedport.Reserve(t)
	testfile.Write(t, config, fmt.Appendf(nil, "audit: {directory: %q}\n", audit))
	s := newScenario(t, "--config", config, "--listen", "iot://"+address)
	api, keys := s.api("guest", "guest"), filepath.Join(s.dir, "pump-2")
	s.run([]string{"devices", "add", "pump-1", "--new-token"})
	if out := s.run([]string{"devices", "add", "pump-2", "--new-keys", keys, "-o", "json"}); strings.Contains(out, "PRIVATE") {
		t.Errorf("the key is printed: %s", out)
	}
	_, err := tls.LoadX509KeyPair(keys+".crt", keys+".key")
	s.check(err)
	if info, err := os.Stat(keys + ".key"); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file of the key: %v, %v", info, err)
	}

	device, err := connectDevice(t, address, "pump-1", s.token)
	s.check(err)
	if d := awaitState(t, api, "pump-1", client.DeviceConnected); len(d.Connections) != 1 || d.Connections[0].Credential != s.credentials[0] {
		t.Errorf("connections: %+v", d.Connections)
	}
	device.Publish("$devices/pump-1/document/merge", 1, false, `{"body": {"serial": 18446744073709551617}}`).Wait()
	poll.Within(waitTimeout).Succeeds(t, func() error {
		_, err := api.Document(t.Context(), client.DocumentKey{Device: "pump-1"})
		return err
	})
	expect(t, 0, `"serial": 18446744073709551617`, "documents", "get", "pump-1")
	expect(t, 0, "wrote version 2", "documents", "merge", "pump-1", `{"password": "confidential"}`)
	expect(t, 0, "inactive", "credentials", "set", s.credentials[0], "--status", "inactive")
	awaitState(t, api, "pump-1", client.DeviceDisconnected)
	if _, err := connectDevice(t, address, "pump-1", s.token); err == nil {
		t.Error("an inactive token is admitted")
	}

	s.stop()
	files, _ := filepath.Glob(filepath.Join(audit, "*"))
	var records string
	for _, file := range files {
		text, err := os.ReadFile(file)
		s.check(err)
		records += string(text)
	}
	for text, wanted := range map[string]bool{
		"device created": true, "device policy created": true, "credential created": true, "credential updated": true, "document written": true,
		s.token: false, "PRIVATE KEY": false, "confidential": false,
	} {
		if strings.Contains(records, text) != wanted {
			t.Errorf("the audit log has %q: %t\n%s", text, !wanted, records)
		}
	}
}

func TestDeviceStateInACluster(t *testing.T) {
	all, address := newMembers(t, "a", "b", "c"), closedport.Reserve(t)
	a, b, c := all[0], all[1], all[2]
	b.launch("--join")
	c.launch("--join", "--listen", "iot://"+address)
	a.launch().await("ready")
	a.expect(0, "the members are a, b, c", "members", "add", b.voterSlot(), c.voterSlot())
	for _, m := range all {
		m.awaitReadiness("")
	}
	out := a.expect(0, "token", "devices", "add", "pump", "--new-token", "-o", "json")
	var created client.CreatedDevice
	if err := json.Unmarshal([]byte(out[strings.Index(out, "{"):]), &created); err != nil {
		t.Fatal(err)
	}
	b.expect(0, "pump   disconnected", "devices")
	if _, err := connectDevice(t, address, "pump", created.Credential.Token); err != nil {
		t.Fatal(err)
	}
	if d := awaitState(t, b.api("guest", "guest"), "pump", client.DeviceConnected); d.Connections[0].Node != "turnstone@c" {
		t.Errorf("connections: %+v", d.Connections)
	}
	a.expect(0, "pump   connected", "devices")
	c.kill()
	poll.Within(waitTimeout).Succeeds(t, func() error { // the state is unknown for as long as the others wait for the member
		d, err := a.api("guest", "guest").Device(t.Context(), "", "pump")
		if d.State == client.DeviceConnected {
			return errors.New("the device is still connected")
		}
		return err
	})
}

func TestABackupHasTheDevices(t *testing.T) {
	s := newScenario(t)
	file := filepath.Join(s.dir, "backup")
	s.run([]string{"devices", "add", "pump"})
	runCommand(t, "backup", "--url", s.url, "--user", "guest:guest", file)
	if out := runCommand(t, "restore", "--verify", "--data", s.dir, file); !strings.HasSuffix(out, "documents of fleets: 1\n") {
		t.Error(out)
	}
}
