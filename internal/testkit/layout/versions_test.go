package layout

import (
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/doctest"
)

// go get raises an application to these versions, so the manual states each one and its reason.
func TestMinimumVersionsAreDocumented(t *testing.T) {
	t.Parallel()
	goMod := doctest.Read(t, "go.mod").Text
	for _, name := range []string{"go", "github.com/jackc/pgx/v5", "github.com/go-sql-driver/mysql", "modernc.org/sqlite"} {
		required := regexp.MustCompile(`(?m)^\s*` + regexp.QuoteMeta(name) + ` (\S+)`).FindStringSubmatch(goMod)
		if required == nil {
			t.Fatalf("go.mod does not require %s", name)
		}
		label := "`" + name + "`"
		if name == "go" {
			label = "Go"
		}
		for _, page := range []string{"docs/guides/go.md", "docs/internals/dependencies.md"} {
			if row := "| " + label + " | " + required[1] + " |"; !strings.Contains(doctest.Read(t, page).Text, row) {
				t.Errorf("%s lacks the row %s", page, row)
			}
		}
	}
}
