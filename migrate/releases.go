package migrate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/buildinfo"
)

// RequiredRelease is the release whose newest tables this program needs. Its relays and workers can run
// beside this program's. Each later migration enables one feature, which this program can run without.
const RequiredRelease = "0.10.0"

// release has the first migration that a release has added to each set, by name.
type release struct {
	name string
	adds map[Set]string
}

// releases are in ascending order. After a release, add the next one, and raise RequiredRelease
// together with Spring's MigrationSet.
var releases = []release{
	{"0.9.0", nil},
	{"0.10.0", map[Set]string{Stream: "matches", Positions: "matches", Rows: "matches", Tasks: "outcomes"}},
	{buildinfo.Release, map[Set]string{Rows: "fingerprints", Tasks: "guard", Ops: "listeners"}},
}

// Releases returns the names that ReleaseVersion accepts, in ascending order. The last one is this program's.
func Releases() []string {
	names := make([]string, len(releases))
	for i, r := range releases {
		names[i] = r.name
	}
	return names
}

// ReleaseVersion returns the newest version of a set that a release knows, for Options.To.
// For an unknown release, the error wraps ErrNoVersion.
func ReleaseVersion(o Options, release string) (int, error) {
	m, err := newPrinter(o)
	if err != nil {
		return 0, err
	}
	if !slices.Contains(Releases(), release) {
		return 0, fmt.Errorf("%w: the release is %q; expected one of %s", ErrNoVersion, release, strings.Join(Releases(), ", "))
	}
	return m.versionOf(release), nil
}

// versionOf returns the version before the first migration of any later release.
func (m *migrator) versionOf(name string) int {
	for _, later := range releases[slices.Index(Releases(), name)+1:] {
		if version := m.versionNamed(later.adds[m.Set]); version > 0 {
			return version - 1
		}
	}
	return len(m.files)
}

// versionNamed returns 0 if the set has no such migration in this dialect.
func (m *migrator) versionNamed(name string) int {
	return slices.IndexFunc(m.files, func(f file) bool { return f.name == name }) + 1
}

// required is the oldest version that this program runs on.
func (m *migrator) required() int { return m.versionOf(RequiredRelease) }

// tooOld returns ErrOlder for an existing set that this program does not run on. The command of its
// hint covers every set, and stops at RequiredRelease, whose relays may still be running.
func (m *migrator) tooOld(s *state) error {
	found := s.version()
	if found == 0 || found >= m.required() {
		return nil
	}
	return outrider.WithHint(fmt.Errorf("%w: the set %s is at version %d, but version %d is required", ErrOlder, m.Set, found, m.required()),
		"run: outrider migrate up --release "+RequiredRelease+" --db DSN"+m.schema().flag())
}
