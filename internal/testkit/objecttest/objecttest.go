// Package objecttest makes the broker's objects for tests.
package objecttest

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// New returns an object with a spec, and ends the test if the spec cannot be encoded.
func New(t testing.TB, kind object.Kind, vhost, name string, spec any) object.Object {
	t.Helper()
	o, err := object.New(kind, vhost, name, spec)
	if err != nil {
		t.Fatal(err)
	}
	return o
}
