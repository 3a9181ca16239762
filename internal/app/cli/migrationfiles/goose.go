package migrationfiles

import (
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider/migrate"
)

// keepTables explains a down migration that does nothing. The tool can apply the up migration again,
// because a script changes nothing if it is already applied.
const keepTables = "-- Outrider's tables stay as they are, because they can contain events and tasks.\n" +
	"-- To return to an earlier release of Outrider, or to remove the tables, run outrider migrate down.\n"

// goose writes SQL migrations that run in a transaction, which gives MySQL's session variables one connection.
type goose struct{ versions *numbering }

func openGoose(t Target, dir directory) (goose, error) {
	versions, err := openNumbering(t, dir, 5)
	return goose{versions}, err
}

func (g goose) add(s migrate.Script) content {
	var b strings.Builder
	fmt.Fprintf(&b, "-- %s\n\n-- +goose Up\n", title(s))
	for _, statement := range s.Statements {
		fmt.Fprintf(&b, "-- +goose StatementBegin\n%s;\n-- +goose StatementEnd\n\n", statement)
	}
	b.WriteString("-- +goose Down\n" + keepTables)
	return content{g.versions.next() + "_" + stem(s) + ".sql", b.String()}
}

func (goose) index([]string) ([]content, error) { return nil, nil }
