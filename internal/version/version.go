// Package version holds the build's version string.
//
// It is a leaf that every binary imports, so that a server, a benchmark report and a bug report name the same build.
package version

import (
	"regexp"
	"runtime/debug"
	"strings"
)

const unknown = "dev"

// Version is the tag of a release, or else names the commit. The Makefile sets it with a linker flag. Without one it comes from Go's build
// information, and is "dev" if that has no version either.
var Version = unknown

func init() {
	if info, ok := debug.ReadBuildInfo(); ok {
		Version = choose(Version, info.Main.Version)
	}
}

// pseudoVersion matches the version that Go gives to a commit without a tag.
var pseudoVersion = regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{8})[0-9a-f]{4}$`)

// choose returns the version of the flag if there is one, and else that of the module. It spells the latter as the Makefile does, because
// the plan of an upgrade compares the tool's version with those of the nodes.
func choose(flag, module string) string {
	if flag != "" && flag != unknown {
		return flag
	}
	if module == "" || module == "(devel)" {
		return unknown
	}
	name, dirty := strings.CutSuffix(module, "+dirty")
	if m := pseudoVersion.FindStringSubmatch(name); m != nil {
		name = m[1]
	}
	if dirty {
		name += "-dirty"
	}
	return name
}
