package server

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// A lateClient is a connection that has been told to end, and waits for a request.
type lateClient struct {
	endpoint.Inspectable
	cut bool
}

func (c *lateClient) Cut() { c.cut = true }

func TestLeavingMemberCutsLateClients(t *testing.T) {
	if !dismiss(nil, 0) {
		t.Error("a member without clients keeps its lease")
	}
	late := &lateClient{}
	if dismiss([]endpoint.Inspectable{late}, farewellTimeout-1) || late.cut {
		t.Error("a client gets no time to close its connection")
	}
	if !dismiss([]endpoint.Inspectable{late}, farewellTimeout) || !late.cut {
		t.Error("a late client stays connected")
	}
}
