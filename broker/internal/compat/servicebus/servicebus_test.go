package servicebus

import (
	"net/netip"
	"strings"
	"testing"
)

func TestConnectionStringPrefersAPlainListener(t *testing.T) {
	for listeners, want := range map[string]string{
		"sb://0.0.0.0:5300 sb://0.0.0.0:5672":    "sb://localhost; plain",
		"sbs://127.0.0.1:5671 sb://10.0.0.7:700": "sb://10.0.0.7:700; plain",
		"sbs://127.0.0.1:5672":                   "sb://localhost:5672; secure",
	} {
		names := strings.Fields(listeners)
		var addresses []netip.AddrPort
		for _, name := range names {
			_, address, _ := strings.Cut(name, "://")
			addresses = append(addresses, netip.MustParseAddrPort(address))
		}
		endpoint, mode, _ := strings.Cut(want, " ")
		got := connectionString(names, addresses)
		if !strings.HasPrefix(got, "Endpoint="+endpoint) || strings.Contains(got, "UseDevelopmentEmulator=true") != (mode == "plain") {
			t.Errorf("%s: got %s, want %s", listeners, got, want)
		}
	}
}

func TestEndpointLeavesTheDefaultPortOut(t *testing.T) {
	amqp, health := netip.MustParseAddrPort("[::]:5672"), netip.MustParseAddrPort("192.0.2.7:5300")
	if got := endpointOf([]netip.AddrPort{health, amqp}) + " " + endpointOf([]netip.AddrPort{health}); got != "localhost 192.0.2.7:5300" {
		t.Errorf("endpoints: %s", got)
	}
}
