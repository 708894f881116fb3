package main

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
)

// otherLimits are the keys outside of the section limits that bound what clients can do.
var otherLimits = []string{"amqp.frameMaxBytes", "amqp.channelMax", "mqtt.maxKeepAliveSeconds", "mqtt.maxSessionExpirySeconds"}

// limitsPage lists the configurable limits by subject.
func limitsPage(keys []key) (string, error) {
	var rows []entry
	for _, k := range keys {
		if strings.HasPrefix(k.name, "limits.") || slices.Contains(otherLimits, k.name) {
			rows = append(rows, entry{k.name, fmt.Sprintf("| `%s` | %s | %s |", k.name, withUnit(k), cell(k.text))})
		}
	}
	return arrange("limits.md", rows)
}

// withUnit returns the default of a limit for people.
func withUnit(k key) string {
	switch {
	case k.standard.Kind() == reflect.String:
		return value(k.standard)
	case k.standard.IsZero() && strings.Contains(k.text, "The default is"):
		return "see the meaning"
	case k.standard.IsZero():
		return "none"
	}
	n := k.standard.Convert(reflect.TypeFor[int64]()).Int()
	switch {
	case strings.HasSuffix(k.name, "Millis"):
		return (time.Duration(n) * time.Millisecond).String()
	case strings.HasSuffix(k.name, "Bytes") && n%(1<<20) == 0:
		return fmt.Sprintf("%d MiB", n>>20)
	case strings.HasSuffix(k.name, "Bytes") && n%(1<<10) == 0:
		return fmt.Sprintf("%d KiB", n>>10)
	}
	return fmt.Sprint(n)
}
