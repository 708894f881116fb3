package cli

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	mqtt "github.com/eclipse/paho.mqtt.golang"

	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
)

func TestQuorumCriticalCheckFailsForANeededMember(t *testing.T) {
	t.Parallel()
	a, b, _ := newCluster(t)
	awaitCheck := func(want int) {
		t.Helper()
		poll.Within(waitTimeout).Succeeds(t, func() error {
			r, err := http.Get("http://guest:guest@" + b.http + "/api/health/checks/node-is-quorum-critical") //nolint:noctx // the test's timeout ends it
			if err != nil {
				return err
			}
			if err := r.Body.Close(); err != nil || r.StatusCode == want {
				return err
			}
			return fmt.Errorf("the check has the status %d, wanted %d", r.StatusCode, want)
		})
	}
	awaitCheck(http.StatusOK)
	a.kill()
	awaitCheck(http.StatusServiceUnavailable)
}

func TestStatusNamesAMissingMember(t *testing.T) {
	t.Parallel()
	a, b, _ := newCluster(t)
	a.kill()
	b.awaitMembers(`"responds":false`)
	poll.Within(waitTimeout).Succeeds(t, func() error { // the election may make the node unready for a moment
		var out bytes.Buffer
		if turnstone("", &out, &out, "status", "--url", "http://"+b.http) != 0 || !strings.Contains(out.String(), "a (does not respond), b, c") {
			return errors.New(out.String())
		}
		return nil
	})
}

func TestInterruptedChangeSaysThatItGoesOn(t *testing.T) {
	t.Parallel()
	all := newMembers(t, "a", "b", "c")
	a, b, c := all[0], all[1], all[2]
	a.launch().await("ready")
	add := launch(t, command("members", "add", b.voterSlot(), c.voterSlot(), "--url", "http://"+a.http))
	<-add.lines // the first progress
	add.signal(os.Interrupt)
	if code, log := add.end(), fmt.Sprint(add.past); code != exitFailed || !strings.Contains(log, "interrupted, but the change goes on") {
		t.Errorf("exit code %d: %s", code, log)
	}
}

func TestEveryMemberServesAPersistentSession(t *testing.T) {
	t.Parallel()
	a, b, c := newCluster(t)
	for _, m := range []*member{a, b, c} {
		device := mqtt.NewClient(mqtt.NewClientOptions().AddBroker("tcp://" + m.mqtt).SetClientID("device").SetCleanSession(false).SetAutoReconnect(false))
		token := device.Connect()
		if token.Wait(); token.Error() != nil || token.(*mqtt.ConnectToken).SessionPresent() != (m != a) {
			t.Fatalf("%s: session present is %v, error %v", m.name, token.(*mqtt.ConnectToken).SessionPresent(), token.Error())
		}
		device.Disconnect(0)
	}
}
