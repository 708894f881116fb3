package layers_test

import (
	"path/filepath"
	"regexp"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// TestBrokerFindsNoMethodByName: once a program can do that, the linker keeps every exported method, a seventh of the broker's size.
func TestBrokerFindsNoMethodByName(t *testing.T) {
	lookup := regexp.MustCompile(`"(text|html)/template"|\.Set(Usage|Help|Version)Template\(|\.MethodByName\(`)
	for _, f := range production(sources(t)) {
		if !f.within("broker") {
			continue
		}
		source := testfile.Read(t, filepath.Join(root, filepath.FromSlash(f.path)))
		if found := lookup.Find(source); found != nil {
			t.Errorf("%s has %s, which finds methods by their names", f.path, found)
		}
	}
}
