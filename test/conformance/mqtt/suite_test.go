// Package mqtt tests a broker from the outside: with the clients that users have, and with bytes that no client would send.
// Each test has a broker of its own, which is a cluster with -conformance.cluster.
package mqtt

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// waitTimeout bounds each wait of a test.
const waitTimeout = 30 * time.Second

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

// broker is the broker of a test.
type broker struct {
	*process.Process
	t *testing.T
}

func start(t *testing.T, flags ...string) *broker {
	t.Helper()
	return &broker{process.Start(t, []string{"mqtt", "ws", "http"}, flags...), t}
}

// startTLS starts a broker with a listener for MQTT over TLS.
func startTLS(t *testing.T, flags ...string) *broker {
	t.Helper()
	return &broker{process.Start(t, []string{"mqtts", "http"}, flags...), t}
}

// startWith starts a broker with a configuration, as YAML.
func startWith(t *testing.T, text string, flags ...string) *broker {
	t.Helper()
	file := filepath.Join(t.TempDir(), "broker.yaml")
	process.Check(t, os.WriteFile(file, []byte(text), 0o600))
	return start(t, append(flags, "--config", file)...)
}

// stop asks the broker to end, which it does in time and without complaint.
func (b *broker) stop() {
	b.t.Helper()
	begin := time.Now()
	if code := b.Stop(); code != 0 {
		b.t.Errorf("broker ended with exit code %d", code)
	}
	if took := time.Since(begin); took > 10*time.Second {
		b.t.Errorf("broker took %v to end", took)
	}
}

func (b *broker) url(scheme string) string {
	if scheme == "ws" {
		return "ws://" + b.Address(scheme) + "/mqtt"
	}
	return "tcp://" + b.Address(scheme)
}
