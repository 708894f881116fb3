package main

import (
	"math"
	"strings"
)

const (
	// quantityStart begins the pattern that controller-gen writes for a resource.Quantity.
	quantityStart = `^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|`
	// quantityPattern has a short whole exponent. Go refuses a fraction there, and needs minutes for a long one.
	quantityPattern = `^[+-]?(\d{1,30}(\.\d{0,30})?|\.\d{1,30})([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d{1,2})?$`
	// timePattern is what metav1.Time reads. The format date-time also admits lower case and any zone.
	timePattern = `^[\d-]+T[\d:]+(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$`
)

// bound narrows every field of a schema to the values that its Go type decodes. The API server does not enforce the format int32.
func bound(schema any) {
	field, ok := schema.(map[string]any)
	if !ok {
		return
	}
	pattern, _ := field["pattern"].(string)
	switch {
	case strings.HasPrefix(pattern, quantityStart):
		field["pattern"] = quantityPattern
	case field["format"] == "date-time":
		field["pattern"] = timePattern
	case field["format"] == "int32":
		setDefault(field, "minimum", math.MinInt32)
		setDefault(field, "maximum", math.MaxInt32)
	}
	properties, _ := field["properties"].(map[string]any)
	for _, inner := range properties {
		bound(inner)
	}
	bound(field["items"])
	bound(field["additionalProperties"])
}

func setDefault(field map[string]any, key string, value int) {
	if field[key] == nil {
		field[key] = value
	}
}
