package config

import (
	"slices"
	"testing"
)

func TestEMQXAddsItsPortBesideTheDefaultOne(t *testing.T) {
	for _, test := range []struct{ listeners, added []string }{
		{[]string{"mqtt://0.0.0.0:1883", "http://127.0.0.1:15672"}, []string{"http://127.0.0.1:18083"}},
		{[]string{"http://127.0.0.1:15672", "https://0.0.0.0:18083"}, nil},
		{[]string{"http://127.0.0.1:8080"}, nil},
	} {
		c := Config{Dialect: DialectEMQX, Listeners: test.listeners}
		if got := c.WithDialect().WithDialect().Listeners; !slices.Equal(got, slices.Concat(test.listeners, test.added)) {
			t.Errorf("%q became %q", test.listeners, got)
		}
	}
}
