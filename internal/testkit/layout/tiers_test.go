package layout

import (
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/doctest"
)

// go test passes if a pattern matches nothing, so a renamed test would silently leave make test.
func TestListedTestsExist(t *testing.T) {
	t.Parallel()
	code := map[string]string{}
	for name, text := range files(t, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		code[path.Dir(name)] += text
	}
	for _, list := range []string{"test/core.txt", "test/timed.txt", "test/extended.txt", "test/readers.txt"} {
		entry := regexp.MustCompile(`(?m)^([^#\s]+)(.*)`)
		if list == "test/readers.txt" {
			entry = regexp.MustCompile(` test (\./\S+)(.*)`)
		}
		for _, line := range entry.FindAllStringSubmatch(doctest.Read(t, list).Text, -1) {
			tests, found := code[path.Clean(line[1])]
			if !found {
				t.Errorf("%s names %s, which has no tests", list, line[1])
			}
			for _, name := range regexp.MustCompile(`Test\w+`).FindAllString(line[2], -1) {
				if !strings.Contains(tests, "\nfunc "+name+"(") {
					t.Errorf("%s names %s, which is not in %s", list, name, line[1])
				}
			}
		}
	}
}
