// Package buildinfo reports the version of Outrider that is linked into the program.
package buildinfo

import (
	"cmp"
	_ "embed"
	"runtime/debug"
	"strconv"
	"strings"
	"time"
)

const module = "github.com/outrider-dev/outrider"

// Release is the release that this source is, or will become. Unlike Version, it does not depend on
// the build, so it shows which migrations a process knows.
const Release = "0.11.0"

// packaged is set by deploy/goreleaser.yaml and deploy/Dockerfile, with the linker's -X flag.
var packaged string

// git archive writes the commit's time, hash and tag into this file; see .gitattributes.
//
//go:embed archive.txt
var archive string

// Version returns the version of the package or module, or the revision of a development build.
func Version() string {
	if packaged != "" {
		return packaged
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	for _, dep := range info.Deps {
		if dep.Path == module {
			return dep.Version
		}
	}
	if v := info.Main.Version; v != "" && v != "(devel)" {
		return v
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			return "devel-" + s.Value[:min(12, len(s.Value))]
		}
	}
	return cmp.Or(archiveVersion(archive), "devel")
}

// archiveVersion returns the tag of a source archive, or else a pseudo-version in Go's format.
// It returns "" if Git has not expanded the placeholder.
func archiveVersion(text string) string {
	fields := strings.Fields(text)
	if len(fields) < 2 {
		return ""
	}
	seconds, err := strconv.ParseInt(fields[0], 10, 64)
	if err != nil {
		return ""
	}
	if len(fields) > 2 && strings.HasPrefix(fields[2], "v") {
		return fields[2]
	}
	return "v0.0.0-" + time.Unix(seconds, 0).UTC().Format("20060102150405") + "-" + fields[1][:min(12, len(fields[1]))]
}
