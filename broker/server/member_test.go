package server

import (
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
)

func TestRejoinAsksForNoCommand(t *testing.T) {
	for _, rejoins := range []bool{false, true} {
		var log strings.Builder
		s := newServer(Options{Config: config.Default(), LogTo: &log})
		s.peers = &peers{name: "b", address: "b:25671"}
		s.announceWait(rejoins)
		if strings.Contains(log.String(), "turnstone members add b=b:25671") == rejoins {
			t.Errorf("with rejoins %v the log is %s", rejoins, &log)
		}
	}
}
