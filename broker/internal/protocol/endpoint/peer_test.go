package endpoint_test

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

func TestForeign(t *testing.T) {
	for first, want := range map[string]string{
		"\x16\x03\x01\x02\x00\x01":         "TLS",
		"GET / HTTP/1.1\r\n":               "HTTP",
		"AMQP\x00\x00\x09\x01":             "AMQP",
		"PROXY TCP4 ":                      "the PROXY protocol",
		"\x10\x0c\x00\x04MQTT\x04\x02\x00": "",
		"\x16":                             "",
		"":                                 "",
	} {
		if got := endpoint.Foreign([]byte(first)); got != want {
			t.Errorf("%q is of %q, want %q", first, got, want)
		}
	}
}
