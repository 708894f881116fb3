// Package must unwraps the results of calls that a test expects to succeed.
package must

import "testing"

// Get returns a value, and panics if it came with an error.
func Get[V any](v V, err error) V {
	if err != nil {
		panic(err)
	}
	return v
}

// Succeed ends the test if there is an error.
func Succeed(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
