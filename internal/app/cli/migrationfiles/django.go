package migrationfiles

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
)

// django appends migrations to those of one Django application.
type django struct {
	app       string
	head      string
	number    int
	atomic    string
	vendor    string // as Django names the dialect
	isPackage bool
}

var (
	djangoName  = regexp.MustCompile(`^(\d+)\w*\.py$`)
	djangoLabel = regexp.MustCompile(`^[\pL_][\pL\pN_]*$`)
)

func openDjango(t Target, dir directory) (*django, error) {
	d := &django{app: t.App, head: t.After, atomic: "True", vendor: "postgresql", isPackage: slices.Contains(dir.names, "__init__.py")}
	if t.Dialect == outrider.MySQL {
		d.vendor, d.atomic = "mysql", "False" // MySQL cannot roll back DDL
	}
	path, err := filepath.Abs(dir.path)
	if err != nil {
		return nil, err
	}
	if d.app == "" && filepath.Base(path) == "migrations" {
		d.app = filepath.Base(filepath.Dir(path))
	}
	if !djangoLabel.MatchString(d.app) {
		return nil, outrider.WithHint(fmt.Errorf("no valid Django application label for %s", dir.path), "use --out APP/migrations, or --app LABEL")
	}
	byNumber := map[int][]string{}
	for _, name := range dir.names {
		if match := djangoName.FindStringSubmatch(name); match != nil {
			number, _ := strconv.Atoi(match[1])
			d.number = max(d.number, number)
			byNumber[number] = append(byNumber[number], strings.TrimSuffix(name, ".py"))
		}
	}
	if d.head == "" {
		d.head, err = onlyHead(dir, byNumber[d.number])
	}
	return d, err
}

// RunSQL neither splits nor interpolates the strings of a list.
const djangoFile = `"""%s"""

from django.db import migrations

%s

class Migration(migrations.Migration):
    atomic = %s
    dependencies = [%s]
    # Reversing keeps the tables, which can contain events. outrider migrate down removes them.
    operations = [migrations.RunSQL(STATEMENTS, reverse_sql=migrations.RunSQL.noop)]

    def apply(self, project_state, schema_editor, collect_sql=False):
        if schema_editor.connection.vendor != %q:
            return project_state  # The SQL is for another kind of database.
        return super().apply(project_state, schema_editor, collect_sql)
`

func (d *django) add(s migrate.Script) content {
	dependency := ""
	if d.head != "" {
		dependency = fmt.Sprintf("(%q, %q)", d.app, d.head)
	}
	d.number++
	d.head = fmt.Sprintf("%04d_%s", d.number, stem(s))
	return content{d.head + ".py", fmt.Sprintf(djangoFile, title(s), pythonStatements(s), d.atomic, dependency, d.vendor)}
}

// index adds __init__.py, without which Django ignores the directory.
func (d *django) index([]string) ([]content, error) {
	if d.isPackage {
		return nil, nil
	}
	return []content{{name: "__init__.py"}}, nil
}
