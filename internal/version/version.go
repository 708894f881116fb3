// Package version has the number of the release, and tells which build of it a program is. The broker, the operator and the kubectl
// plugin call it.
package version

import (
	"cmp"
	"regexp"
	"runtime/debug"
	"strings"
)

// Number is the release that this source is, or will become. Scripts read this line with hack/version, and "make manifests" copies the
// number into the chart, config/ and the bundle.
const Number = "0.4.0"

// The linker sets these in the builds of hack/build and hack/release; see hack/version.
var (
	commit string // ends in dirtySuffix if the checkout has changes
	tag    string // empty unless the commit has the tag of the release
)

const (
	dirtySuffix = "-dirty"
	shortCommit = 8 // hexadecimal digits of a commit in a version
)

// pseudoVersion matches the version that the go command gives to a commit without a tag, and captures the commit.
var pseudoVersion = regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{12})$`)

// A Build identifies a program.
type Build struct {
	// Version is Number for a release and for an unknown commit. Other builds append their commit, as in 1.2.3+0a1b2c3d or
	// 1.2.3+0a1b2c3d.dirty, because lists of members and the status of a MessageBroker show the version alone.
	Version string
	Commit  string // "unknown" if neither the linker nor the go command has recorded it
}

// Current returns the build of the running program.
func Current() Build {
	if info, ok := debug.ReadBuildInfo(); ok && commit == "" {
		return identify(recorded(info))
	}
	return identify(commit, tag)
}

// recorded returns the commit and the module's version as the go command has recorded them: from git in a checkout, and from the
// version alone after "go install PACKAGE@VERSION".
func recorded(info *debug.BuildInfo) (commit, tag string) {
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	commit = settings["vcs.revision"]
	if settings["vcs.modified"] == "true" {
		commit += dirtySuffix
	}
	if m := pseudoVersion.FindStringSubmatch(info.Main.Version); m != nil {
		commit = cmp.Or(commit, m[1])
	}
	return commit, info.Main.Version
}

func identify(commit, tag string) Build {
	commit, dirty := strings.CutSuffix(commit, dirtySuffix)
	if commit == "" {
		return Build{Version: Number, Commit: "unknown"}
	}
	b := Build{Version: Number, Commit: commit}
	if dirty || tag != "v"+Number {
		b.Version += "+" + commit[:min(len(commit), shortCommit)]
	}
	if dirty {
		b.Version += ".dirty"
	}
	return b
}
