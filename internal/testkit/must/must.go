// Package must unwraps the results of calls that a test expects to succeed.
package must

// Get returns a value, and panics if it came with an error.
func Get[V any](v V, err error) V {
	if err != nil {
		panic(err)
	}
	return v
}
