package compat

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/rowstore"
)

// upgradeSteps are the exceptions to the first promise: the edits that the previous release's examples
// and manual need. Each is a step in the newest entry of the changelog, which contains its name.
var upgradeSteps = []struct{ name, pattern, replacement string }{}

// The examples of the previous release, and the programs and configurations of its manual, compile and load with this tree.
func TestPreviousManual(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles programs")
	}
	t.Parallel()
	dir := extract(t, "manual")
	applyUpgradeSteps(t, dir)
	pages := doctest.Glob(t, dir, "README.md", "docs/*.md", "docs/*/*.md", "examples/*/*.md")

	t.Run("Go", func(t *testing.T) {
		t.Parallel()
		doctest.CompileGo(t, pages)
		compileGoExamples(t, filepath.Join(dir, "examples"))
	})
	t.Run("Configurations", func(t *testing.T) {
		t.Parallel()
		for _, page := range pages {
			for _, file := range page.Configurations() {
				requireLoads(t, page.Path, file)
			}
		}
		for _, file := range doctest.Glob(t, dir, "*/*/outrider.yaml", "examples/*/*/outrider.yaml") {
			requireLoads(t, file.Path, withMySQLVariable(file.Text))
		}
	})
	t.Run("Mappings", func(t *testing.T) {
		t.Parallel()
		for _, table := range doctest.Glob(t, dir, "examples/adopted/*/*.sql") {
			requireAccepted(t, table, readFile(t, filepath.Join(dir, filepath.Dir(table.Path), "outrider.yaml")))
		}
	})
	for _, client := range []string{"spring", "node", "python"} {
		t.Run(client, func(t *testing.T) {
			t.Parallel()
			mustExecute(t, ".", "../../clients/"+client+"/run", "check", dir)
		})
	}
}

// applyUpgradeSteps edits the files in dir. A step that is not needed, or not in the changelog, is an error.
func applyUpgradeSteps(t *testing.T, dir string) {
	t.Helper()
	newest := strings.Split(doctest.Read(t, "CHANGELOG.md").Text, "\n## ")[1]
	for _, step := range upgradeSteps {
		if !strings.Contains(newest, step.name) {
			t.Errorf("the newest entry of the changelog has no step for %s", step.name)
		}
		pattern, needed := regexp.MustCompile(step.pattern), false
		err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			if text := readFile(t, path); pattern.MatchString(text) {
				needed = true
				writeFile(t, path, pattern.ReplaceAllString(text, step.replacement))
			}
			return nil
		})
		if err != nil || !needed {
			t.Errorf("the step for %s changes nothing: %v", step.name, err)
		}
	}
}

// compileGoExamples builds the examples as an application that has upgraded to the working tree.
func compileGoExamples(t *testing.T, dir string) {
	t.Helper()
	const module = "github.com/outrider-dev/outrider"
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"go.mod", "go.sum"} {
		writeFile(t, filepath.Join(dir, name), readFile(t, filepath.Join(root, name)))
	}
	mustExecute(t, dir, "go", "mod", "edit", "-module=example.com/examples", "-require="+module+"@v0.0.0")
	for _, dir := range []string{dir, filepath.Join(dir, "gorm-sqlc")} {
		mustExecute(t, dir, "go", "mod", "edit", "-replace="+module+"="+root)
		mustExecute(t, dir, "go", "build", "-mod=mod", "./...")
	}
}

// requireLoads applies the checks of a relay's start that need no server and no further file.
func requireLoads(t *testing.T, origin, file string) {
	t.Helper()
	c, err := config.Parse("outrider.yaml", []byte(file), doctest.LookupEnv)
	if err == nil {
		accept := func(config.Source) error { return nil }
		c.SplitDestinations(func(config.Source) string { return "" })
		_, err = c.Check(config.Drivers{
			SQL: accept, DSN: accept, Archive: accept,
			Destination:     func(config.Destination) error { return nil },
			Worker:          func(config.Worker) error { return nil },
			HasStreamLayout: func(config.Source) bool { return true },
		}, config.ToMigrate)
	}
	if err != nil {
		t.Errorf("%s: %v\n%s", origin, err, file)
	}
}

// requireAccepted creates the table of an example, and applies the checks of a start that depend on its definition.
func requireAccepted(t *testing.T, table doctest.Page, file string) {
	t.Helper()
	database, dialect := "Postgres", outrider.Postgres
	if strings.HasSuffix(table.Path, "mysql.sql") {
		database, dialect = "MySQL", outrider.MySQL
	}
	d := newDeployment(t, database)
	for _, statement := range doctest.Statements(table.Text) {
		d.exec(statement)
	}
	c, err := config.Parse("outrider.yaml", []byte(withMySQLVariable(file)), doctest.LookupEnv)
	d.check(err)
	use := rowstore.Use{Relay: len(c.Destinations) > 0, Workers: len(c.Workers) > 0, Retention: c.Sources[0].Retention != nil}
	if err := rowstore.CheckUse(t.Context(), d.db, dialect, *c.Sources[0].Table, use); err != nil {
		t.Errorf("%s: %v", table.Path, err)
	}
}

// withMySQLVariable gives a MySQL source the variable of doctest.LookupEnv that has such a URL.
func withMySQLVariable(file string) string {
	return strings.ReplaceAll(file, "mysql: {dsn: {env: OUTRIDER_DB}}", "mysql: {dsn: {env: MYSQL_DSN}}")
}
