package config

import (
	"strings"
	"testing"
)

func TestDialectReplacesTheAMQPListeners(t *testing.T) {
	for before, want := range map[string]string{
		"mqtt://:1883 amqp://:5672 http://:15672": "mqtt://:1883 sb://:5672 sb://:5300 http://:15672",
		"amqp://[::1]:5672 amqps://:5671":         "sb://[::1]:5672 sb://[::1]:5300 amqps://:5671",
		"amqp://127.0.0.1:0":                      "sb://127.0.0.1:0",
		"amqp://:5672 sb://:443":                  "amqp://:5672 sb://:443",
		"http://:15672":                           "http://:15672 sb://127.0.0.1:5672 sb://127.0.0.1:5300",
	} {
		c := Config{Listeners: strings.Fields(before)}
		if got := strings.Join(c.WithDialect().Listeners, " "); got != before {
			t.Errorf("%s became %s without a dialect", before, got)
		}
		c.Dialect = DialectServiceBus
		if got := strings.Join(c.WithDialect().WithDialect().Listeners, " "); got != want || strings.Join(c.Listeners, " ") != before {
			t.Errorf("%s became %s, want %s; the original is %s", before, got, want, c.Listeners)
		}
	}
}

func TestServiceBusKeysAreValidated(t *testing.T) {
	for text, want := range map[string]string{
		"{dialect: servicebus, listeners: ['sb://:1'], serviceBus: {hosts: {a.example: a}}}": "",
		"tls: {certificates: [{listener: sb, certFile: a, keyFile: b}]}":                     "",
		"dialect: kafka":                          "dialect",
		"serviceBus: {emulatorKey: sometimes}":    "serviceBus.emulatorKey",
		"serviceBus: {hosts: {'a.example:1': a}}": "without a port",
		"serviceBus: {hosts: {A.example: a}}":     "lower case",
		"serviceBus: {hosts: {a.example: ''}}":    "needs the name",
	} {
		if _, err := Parse([]byte(text)); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
