package compat

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var record = flag.Bool("record", false, "build the releases whose files in testdata are missing, and write those files")

// recordedFile returns the path of a file that describes a release. With -record, write creates it if it is missing.
func (b *build) recordedFile(t *testing.T, name string, write func(path string)) string {
	t.Helper()
	path := filepath.Join("testdata", b.name, name)
	if _, err := os.Stat(path); err != nil {
		if !*record {
			t.Fatalf("%v; for a new release, run the test with -record", err)
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		write(path)
	}
	return path
}

// recorded returns the lines that collect returned for a release, without building it.
func (b *build) recorded(t *testing.T, name string, collect func(*testing.T, *build) []string) []string {
	t.Helper()
	path := b.recordedFile(t, name, func(path string) {
		lines := slices.Compact(slices.Sorted(slices.Values(collect(t, b))))
		writeFile(t, path, strings.Join(lines, "\n")+"\n")
	})
	return strings.Split(strings.TrimSuffix(readFile(t, path), "\n"), "\n")
}

// requireRecordedKept checks that collect finds every name in the working tree that it found in the releases since first.
func requireRecordedKept(t *testing.T, first *build, name string, collect func(*testing.T, *build) []string, examples ...string) {
	t.Helper()
	names := collect(t, current)
	onReleases(t, since(first), func(t *testing.T, released *build) {
		requireKept(t, released.recorded(t, name, collect), names, examples...)
	})
}
