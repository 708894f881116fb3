package activemq

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPropertiesAreRefusedWithoutTheirValues(t *testing.T) {
	for text, want := range map[string]string{
		"admin\n=s3cret\n":           "a line has no key",
		"admin \\\r\n  = s3cret\r\n": "on one line",
		"ad\\\nmin=s3cret\n":         "on one line",
	} {
		path := filepath.Join(t.TempDir(), "users.properties")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if all, err := readProperties(path); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q gives %v, %v; want an error with %q", text, all, err, want)
		}
	}
}
