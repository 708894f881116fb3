package hub_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

// hang lets the disk answer no fsync for a while.
func hang(disk *vfstest.Faulty, d time.Duration) {
	answers := make(chan struct{})
	disk.Inject(vfstest.Fault{Op: vfstest.OpSync, Times: 1, Hang: answers})
	time.AfterFunc(d, func() { close(answers) })
}

// TestConnectWhileTheDiskIsSlow: a client whose CONNECT takes too long connects again. There is one session then, that of the client,
// also after a restart.
func TestConnectWhileTheDiskIsSlow(t *testing.T) {
	for _, clean := range []bool{false, true} {
		t.Run(fmt.Sprintf("clean %v", clean), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := vfstest.NewFaulty(vfs.NewMemory())
				b := open(t, disk, small())
				connect := func(client string, clean bool) (*hub.Session, error) {
					ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
					defer cancel()
					s, _, err := b.host.OpenSession(ctx, hub.SessionOptions{
						ClientID: client, Clean: clean, Expiry: hub.NeverExpires, Access: b.access, Sink: newSink(), Origin: b.hub.NewOrigin(), Limit: 100,
					})
					return s, err
				}
				const clients = 8
				for i := range clients {
					client := fmt.Sprint("client", i)
					if clean { // there is a session, which ends
						if _, err := connect(client, false); err != nil {
							t.Fatal(err)
						}
					}
					hang(disk, 15*time.Second)
					if s, err := connect(client, clean); err == nil {
						s.Close(t.Context()) //nolint:errcheck // the test ends it
					}
					time.Sleep(time.Minute)
					s, err := connect(client, false)
					if err != nil {
						t.Fatalf("%s is locked out: %v", client, err)
					}
					b.subscribes(s, "a", 1)
				}
				p := b.publisher(message.MQTT)
				m := durable("x")
				m.QoS = 1
				if n := p.send("amq.topic", "a", m); n != clients {
					t.Errorf("the message goes to %d clients", n)
				}
				p.settle()
				b.hub.Storage().Checkpoint()
				b = b.reopen(disk)
				for i := range clients {
					client := fmt.Sprint("client", i)
					s, err := connect(client, false)
					if err != nil {
						t.Fatal(err)
					}
					if s.Backlog() != 1 || len(s.Subscriptions()) != 1 {
						t.Errorf("%s has %d messages and %d subscriptions after a restart", client, s.Backlog(), len(s.Subscriptions()))
					}
				}
			})
		})
	}
}
