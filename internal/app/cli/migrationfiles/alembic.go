package migrationfiles

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/text/shell"
	"github.com/outrider-dev/outrider/migrate"
)

// alembic appends revisions to the application's head, so that there is still one head.
type alembic struct{ head string }

var (
	alembicRevision = regexp.MustCompile(`(?m)^revision\b[^=\n]*=\s*['"]([^'"]+)`)
	alembicParents  = regexp.MustCompile(`(?m)^down_revision\b[^=\n]*=\s*([(\[][^)\]]*|[^#\n]*)`)
	pythonString    = regexp.MustCompile(`['"]([^'"]+)['"]`)
)

func openAlembic(t Target, dir directory) (*alembic, error) {
	if t.After != "" {
		return &alembic{t.After}, nil
	}
	if slices.Contains(dir.names, "env.py") {
		return nil, outrider.WithHint(fmt.Errorf("%s contains env.py, so it is not the directory of the revisions", dir.path), "use --out "+shell.Quote(dir.join("versions")))
	}
	var revisions []string
	isParent := map[string]bool{}
	for _, name := range dir.names {
		if !strings.HasSuffix(name, ".py") {
			continue
		}
		text, err := dir.read(name)
		if err != nil {
			return nil, err
		}
		if match := alembicRevision.FindStringSubmatch(text); match != nil {
			revisions = append(revisions, match[1])
		}
		for _, parent := range pythonString.FindAllStringSubmatch(alembicParents.FindString(text), -1) {
			isParent[parent[1]] = true
		}
	}
	head, err := onlyHead(dir, slices.DeleteFunc(revisions, func(r string) bool { return isParent[r] }))
	return &alembic{head}, err
}

// onlyHead returns the migration that no other follows, or "" if there are no migrations.
func onlyHead(dir directory, heads []string) (string, error) {
	if len(heads) > 1 {
		return "", outrider.WithHint(fmt.Errorf("%s has several latest migrations: %s", dir.path, strings.Join(heads, ", ")),
			"merge them, or choose one with --after")
	}
	return strings.Join(heads, ""), nil
}

// DDL, unlike a plain string, does not treat :name as a parameter. It does expand %.
const alembicFile = `"""%s"""

import sqlalchemy as sa
from alembic import op

revision = %q
down_revision = %s
branch_labels = None
depends_on = None

%s

def upgrade() -> None:
    for statement in STATEMENTS:
        op.execute(sa.DDL(statement.replace("%%", "%%%%")))


def downgrade() -> None:
    """Keep the tables, which can contain events. outrider migrate down removes them."""
`

func (a *alembic) add(s migrate.Script) content {
	parent := "None"
	if a.head != "" {
		parent = strconv.Quote(a.head)
	}
	a.head = revision(s)
	return content{stem(s) + ".py", fmt.Sprintf(alembicFile, title(s), a.head, parent, pythonStatements(s))}
}

func (*alembic) index([]string) ([]content, error) { return nil, nil }

func pythonStatements(s migrate.Script) string {
	return "STATEMENTS = [\n    r\"\"\"" + strings.Join(s.Statements, "\"\"\",\n    r\"\"\"") + "\"\"\",\n]\n"
}
