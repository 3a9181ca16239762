package layout

import (
	"regexp"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/doctest"
)

var releaseHeading = regexp.MustCompile(`(?m)^## (\d+\.\d+\.\d+) \((?:unreleased|\d{4}-\d\d-\d\d, commit [0-9a-f]{7})\)$`)

// The clients' manifests, the chart, and the examples and pages that name a package, have the changelog's newest version.
// Between releases, that is the next one, so that a released version names only one program.
func TestClientVersionsAgreeWithChangelog(t *testing.T) {
	t.Parallel()
	newest := releaseHeading.FindStringSubmatch(doctest.Read(t, "CHANGELOG.md").Text)
	if newest == nil {
		t.Fatal("CHANGELOG.md has no release")
	}
	sources := files(t, regexp.MustCompile(`^(clients|deploy|docs|examples|test/examples|README).*\.(md|json|toml|xml|kts|yaml)$`).MatchString)
	const version = `(\d+\.\d+\.\d+)`
	for _, pattern := range []string{
		`"name": "@outrider-dev/client",\s+"version": "` + version,             // package.json and its lock file
		`outrider-dev-[\w-]+-` + version + `\.tgz`,                             // npm tarballs
		`name = "outrider[\w-]*"\nversion = "` + version,                       // pyproject.toml
		`<artifactId>outrider-spring[\w-]+</artifactId>\s+<version>` + version, // Maven
		`io\.github\.outrider-dev:[\w-]+:` + version,                           // Gradle
		`type: application\nversion: ` + version,                               // Helm
	} {
		reference, found := regexp.MustCompile(pattern), false
		for name, text := range sources {
			for _, m := range reference.FindAllStringSubmatch(text, -1) {
				found = true
				if m[1] != newest[1] {
					t.Errorf("%s has %q, but the newest version is %s", name, m[0], newest[1])
				}
			}
		}
		if !found {
			t.Errorf("no file matches %s", pattern)
		}
	}
}
