package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestStatusHintNamesTheSourceOfItsError(t *testing.T) {
	t.Parallel()
	file := writeConfig(t, fmt.Sprintf(`
sources:
  - {name: first, postgres: {dsn: %q}}
  - {name: second, postgres: {dsn: %q}}
destinations:
  - {name: one, source: first, log: {}, from: earliest}
  - {name: two, source: second, log: {}, from: earliest}
`, testdb.Postgres(t), testdb.Postgres(t)))
	code, output := tell(t, "status", "-c", file)
	if code != exitFailed || !strings.Contains(output, "--source first") || strings.Contains(output, "--source second") {
		t.Errorf("want a hint for the first source, got exit %d:\n%s", code, output)
	}
}
