package config

import (
	"strings"
	"testing"
	"time"
)

func TestHealthKeys(t *testing.T) {
	for text, want := range map[string][2]time.Duration{
		"":                             {15 * time.Second, time.Minute},
		"health: {stuckSeconds: 120}":  {2 * time.Minute, 8 * time.Minute},
		"health: {restartSeconds: 20}": {15 * time.Second, 20 * time.Second},
		"health: {restartSeconds: -1}": {15 * time.Second, 0},
	} {
		c, err := Parse([]byte(text))
		if got := [2]time.Duration{c.Health.StuckTimeout(), c.Health.RestartTimeout()}; err != nil || got != want {
			t.Errorf("%q: %v, %v, want %v", text, got, err, want)
		}
		if c.Hash() != DefaultHere().Hash() {
			t.Errorf("%q restarts pods", text)
		}
	}
	for _, text := range []string{"health: {restartSeconds: 15}", "health: {stuckSeconds: -1}", "health: {restartSeconds: -2}"} {
		if _, err := Parse([]byte(text)); err == nil {
			t.Errorf("%q is valid", text)
		}
	}
	if text, err := Default().Render(); err != nil || strings.Contains(string(text), "health") {
		t.Errorf("older brokers cannot read the defaults: %v\n%s", err, text)
	}
}
