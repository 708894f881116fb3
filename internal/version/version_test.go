package version

import (
	"runtime/debug"
	"testing"
)

const hash = "0a1b2c3d4e5f60718293a4b5c6d7e8f901234567"

func TestStampOfTheLinker(t *testing.T) {
	for _, c := range []struct {
		name, commit, tag string
		want              Build
	}{
		{"release", hash, "v" + Number, Build{Number, hash}},
		{"no tag", hash, "", Build{Number + "+0a1b2c3d", hash}},
		{"changes after the tag", hash + "-dirty", "v" + Number, Build{Number + "+0a1b2c3d.dirty", hash}},
		{"short commit", "0a1b", "", Build{Number + "+0a1b", "0a1b"}},
		{"no git", "", "", Build{Number, "unknown"}},
	} {
		if got := identify(c.commit, c.tag); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

func TestRecordOfTheGoCommand(t *testing.T) {
	checkout := func(modified string) []debug.BuildSetting {
		return []debug.BuildSetting{{Key: "vcs.revision", Value: hash}, {Key: "vcs.modified", Value: modified}}
	}
	for _, c := range []struct {
		name, module string
		settings     []debug.BuildSetting
		want         Build
	}{
		{"go run", "(devel)", nil, Build{Number, "unknown"}},
		{"go build", "v0.0.0-20270110085554-" + hash[:12], checkout("false"), Build{Number + "+0a1b2c3d", hash}},
		{"go build with changes", "v" + Number + "+dirty", checkout("true"), Build{Number + "+0a1b2c3d.dirty", hash}},
		{"go build at the tag", "v" + Number, checkout("false"), Build{Number, hash}},
		{"go install of a branch", "v0.0.0-20270110085554-" + hash[:12], nil, Build{Number + "+0a1b2c3d", hash[:12]}},
		{"go install of a branch after a tag", "v0.3.1-0.20270110085554-" + hash[:12], nil, Build{Number + "+0a1b2c3d", hash[:12]}},
		{"go install of the tag", "v" + Number, nil, Build{Number, "unknown"}},
	} {
		info := &debug.BuildInfo{Main: debug.Module{Version: c.module}, Settings: c.settings}
		if got := identify(recorded(info)); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
