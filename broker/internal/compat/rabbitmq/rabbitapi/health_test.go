package rabbitapi

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

func TestProtocolListenerCheckKnowsSTOMP(t *testing.T) {
	for scheme, names := range map[string]string{
		"stomp": "stomp", "stomps": "stomp/ssl,stomps", "stompws": "http/web-stomp,web-stomp", "stompwss": "https/web-stomp,web-stomp/ssl",
		"openwire": "openwire", "openwires": "openwire/ssl",
	} {
		r := &request{path: map[string]string{"protocols": names}}
		for _, open := range []string{scheme, "mqtt"} {
			s := client.Status{Node: &client.Node{Listeners: []client.Listener{{Scheme: open, Address: "127.0.0.1:1"}}}}
			if got, err := checkProtocols(r, s); err != nil || (got["missing"] == nil) != (open == scheme) {
				t.Errorf("%s with a listener %s: %v, %v", names, open, got, err)
			}
		}
	}
}
