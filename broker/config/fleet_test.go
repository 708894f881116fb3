package config

import (
	"slices"
	"strings"
	"testing"
)

func TestADialectOfFleetsAddsItsListeners(t *testing.T) {
	for dialect, want := range map[string][]string{
		DialectAWSIoT:    {"mqtt://0.0.0.0:1883", "iots://0.0.0.0:8883", "iots://0.0.0.0:8443"},
		DialectWatsonIoT: {"mqtt://0.0.0.0:1883", "https://0.0.0.0:8443", "iots://0.0.0.0:8883"},
	} {
		c := Config{Dialect: dialect, Listeners: []string{"mqtt://0.0.0.0:1883", "mqtts://0.0.0.0:8883", "https://0.0.0.0:8443"}}.WithDialect()
		if !slices.Equal(c.Listeners, want) || c.AllFleets()[0].Dialect != dialect {
			t.Errorf("%s: the listeners are %q, and the fleets %+v", dialect, c.Listeners, c.AllFleets())
		}
	}
}

func TestWrongFleetsAreRefused(t *testing.T) {
	for want, f := range map[string]Fleet{
		"organization must be":             {Dialect: DialectWatsonIoT, Organization: "My-Org"},
		"dialect must be":                  {Dialect: "watson"},
		"watson-iot needs a fleet with th": {Dialect: DialectAWSIoT},
	} {
		c := Default()
		c.Dialect, c.Fleets = DialectWatsonIoT, []Fleet{f}
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v", f, err)
		}
	}
}
