// Package testfile reads and writes the files of tests. Its functions end the test if they fail.
package testfile

import (
	"os"
	"testing"
)

// Read returns the content of a file.
func Read(t testing.TB, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// Write replaces the content of a file, and returns its path. Only the owner can read a file that Write creates.
func Write[C string | []byte](t testing.TB, path string, content C) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
