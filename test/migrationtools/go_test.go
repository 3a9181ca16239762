package migrationtools

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// goTool is goose or golang-migrate.
type goTool struct {
	format string
	// create adds a migration with the tool's own command. It returns the file for the statement, and the text before it.
	create  func(p *project, name string, sequential bool) (file, header string)
	command func(p *project) []string
	downAll []string
}

var goose = goTool{
	format: "goose",
	create: func(p *project, name string, sequential bool) (file, header string) {
		args := []string{"-dir", "migrations", "create", name, "sql"}
		if sequential {
			args = append(args, "-s")
		}
		p.run(filepath.Join(p.tools, "go/goose"), args...)
		return p.find("migrations/*_" + name + ".sql"), "-- +goose Up\n"
	},
	command: func(p *project) []string {
		return []string{filepath.Join(p.tools, "go/goose"), "-dir", "migrations", p.dialect, p.driverDSN()}
	},
	downAll: []string{"reset"},
}

var golangMigrate = goTool{
	format: "golang-migrate",
	create: func(p *project, name string, sequential bool) (file, header string) {
		args := []string{"create", "-dir", "migrations", "-ext", "sql"}
		if sequential {
			args = append(args, "-seq")
		}
		p.run(filepath.Join(p.tools, "go/migrate"), append(args, name)...)
		p.write(p.find("migrations/*_"+name+".down.sql"), "select 1;")
		return p.find("migrations/*_" + name + ".up.sql"), ""
	},
	command: func(p *project) []string {
		address := p.driverDSN()
		if p.dialect == "mysql" {
			address = "mysql://" + address
		}
		return []string{filepath.Join(p.tools, "go/migrate"), "-path", "migrations", "-database", address}
	},
	downAll: []string{"down", "-all"},
}

func (p *project) driverDSN() string {
	if p.dialect == "mysql" {
		return testdb.MySQLDriverDSN(p, p.url.String())
	}
	return p.url.String()
}

func (g goTool) run(p *project, args ...string) {
	p.Helper()
	command := g.command(p)
	p.run(command[0], append(command[1:], args...)...)
}

// addTable adds a migration of the application.
func (g goTool) addTable(p *project, name string, sequential bool) {
	p.Helper()
	p.must(os.MkdirAll(filepath.Join(p.dir, "migrations"), 0o700))
	file, header := g.create(p, name, sequential)
	p.write(file, header+"create table if not exists "+name+" (id int);\n")
}

func (g goTool) addSets(p *project, args ...string) string {
	p.Helper()
	return p.migrateSQL(append([]string{"--format", g.format, "--out", "migrations"}, args...)...)
}

// testNewDatabase uses timestamp versions. Reverting all migrations must keep the event, and be reversible.
func (g goTool) testNewDatabase(p *project) {
	g.addTable(p, "orders", false)
	paths, err := filepath.Glob(filepath.Join(p.dir, "migrations/*"))
	p.must(err)
	for _, path := range paths { // the application's migration is from an earlier day
		_, name, _ := strings.Cut(filepath.Base(path), "_")
		p.must(os.Rename(path, filepath.Join(p.dir, "migrations", "20240101000059_"+name)))
	}
	g.addSets(p, "--set", "all")
	g.run(p, "up")
	g.addTable(p, "receipts", false)
	g.run(p, "up")
	p.enqueue()

	g.run(p, g.downAll...)
	g.run(p, "up")
	p.checkDelivery()
}

// testUpgrade uses sequential versions, and begins with the tables of 0.10.0.
func (g goTool) testUpgrade(p *project) {
	previous := map[string]string{"stream": "5", "tasks": "4", "inbox": "1", "ops": "7", "rows": "3"}
	if p.dialect == "mysql" {
		previous["stream"], previous["tasks"] = "4", "5"
	}
	g.addTable(p, "orders", true)
	for _, set := range []string{"stream", "tasks", "inbox", "ops", "rows"} {
		g.addSets(p, "--set", set, "--to", previous[set])
	}
	g.addTable(p, "receipts", true)
	g.run(p, "up")
	p.enqueue()

	added := g.addSets(p, "--set", "stream,tasks,inbox,ops,rows")
	if !strings.Contains(added, "outrider_ops_0008") || strings.Contains(added, "outrider_ops_0007") {
		p.Fatalf("the upgrade added:\n%s", added)
	}
	g.run(p, "up")
	p.checkDelivery()
	status := p.run(os.Getenv("OUTRIDER_BIN"), "migrate", "status", "--set", "rows", "-c", "outrider.yaml")
	if !strings.Contains(status, "(latest)") {
		p.Errorf("migrate status:\n%s", status)
	}
}

func TestGooseOnNewDatabase(t *testing.T) {
	t.Parallel()
	inLayouts(t, goose.testNewDatabase, postgresSchema, mysqlShared)
}

func TestGooseUpgrade(t *testing.T) {
	t.Parallel()
	inLayouts(t, goose.testUpgrade, postgresShared, mysqlSchema)
}

func TestGolangMigrateOnNewDatabase(t *testing.T) {
	t.Parallel()
	inLayouts(t, golangMigrate.testNewDatabase, postgresShared, mysqlSchema)
}

func TestGolangMigrateUpgrade(t *testing.T) {
	t.Parallel()
	inLayouts(t, golangMigrate.testUpgrade, postgresSchema, mysqlShared)
}

// The tool sends a file as one query, and must still report the failure of a later statement.
func TestGolangMigrateAfterAFailure(t *testing.T) {
	t.Parallel()
	inLayouts(t, func(p *project) {
		g := golangMigrate
		g.addTable(p, "outbox_events", true)
		g.addSets(p, "--set", "all")
		g.addTable(p, "orders", true)
		g.addTable(p, "receipts", true)
		command := g.command(p)
		up := exec.CommandContext(p.Context(), command[0], append(command[1:], "up")...)
		up.Dir = p.dir
		output, err := up.CombinedOutput()
		if err == nil || p.count("schema_migrations where version = 2 and dirty") != 1 {
			p.Fatalf("beside the application's outbox_events, up ended with %v:\n%s", err, output)
		}
		_, err = p.db.ExecContext(p.Context(), "drop table outbox_events")
		p.must(err)
		g.run(p, "force", "1")
		g.run(p, "up")
		p.enqueue()
		p.checkDelivery()
	}, postgresShared, mysqlShared)
}
