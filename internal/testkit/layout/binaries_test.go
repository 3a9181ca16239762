package layout

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/doctest"
)

// A platform that the guide does not exclude would add its binary to every application's jar.
func TestSpringGuideKeepsOneBinary(t *testing.T) {
	t.Parallel()
	platforms := regexp.MustCompile(`\$\{PLATFORMS:-([^}]+)\}`).FindStringSubmatch(doctest.Read(t, "scripts/binaries").Text)
	if platforms == nil {
		t.Fatal("scripts/binaries has no default for PLATFORMS")
	}
	want := slices.DeleteFunc(strings.Fields(platforms[1]), func(p string) bool { return p == "linux-amd64" })
	blocks := map[string]string{}
	for _, b := range doctest.Read(t, "docs/guides/spring.md").Blocks("kotlin", "xml") {
		blocks[b.ID] = b.Code
	}
	for id, exclusion := range map[string]string{
		"gradle-build": `exclude\("\*\*/outrider-binary-([\w-]+)-\*\.jar"\)`,
		"maven-build":  `<exclude><groupId>io\.github\.outrider-dev</groupId><artifactId>outrider-binary-([\w-]+)</artifactId></exclude>`,
	} {
		var got []string
		for _, m := range regexp.MustCompile(exclusion).FindAllStringSubmatch(blocks[id], -1) {
			got = append(got, m[1])
		}
		if !slices.Equal(got, want) {
			t.Errorf("the block %s of docs/guides/spring.md excludes %v, want %v", id, got, want)
		}
	}
}
