package migrationtools

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// enqueueTask creates the tables of an application that has only tasks, and one pending task.
func (p *project) enqueueTask() {
	p.Helper()
	p.run(os.Getenv("OUTRIDER_BIN"), "migrate", "up", "--set", "tasks,ops", "--db", p.url.String())
	_, err := p.db.ExecContext(p.Context(), "insert into outbox_tasks (task_type, payload) values ('Mail', '{}')")
	p.must(err)
}

func (p *project) count(rows string) (n int) {
	p.Helper()
	p.must(p.db.QueryRowContext(p.Context(), "select count(*) from "+rows).Scan(&n))
	return n
}

const outriderRelations = "pg_class where relname like 'outbox%' and relkind in ('r', 'v')"

func TestAlembicCannotDropPendingTasks(t *testing.T) {
	t.Parallel()
	inLayouts(t, func(p *project) {
		p.enqueueTask()
		before := p.count(outriderRelations)
		p.runPython("alembic", "init", "alembic")
		p.autogenerate("", "unprotected")
		upgrade := exec.CommandContext(p.Context(), filepath.Join(p.tools, "venv/bin/python"), "-m", "alembic", "upgrade", "head")
		upgrade.Dir = p.dir
		output, err := upgrade.CombinedOutput()
		if err == nil || !strings.Contains(string(output), "outbox_guard_do_not_drop_outrider_tables") {
			p.Errorf("the generated revision ended with %v:\n%s", err, output)
		}
		if relations, tasks := p.count(outriderRelations), p.count("outbox_tasks"); relations != before || tasks != 1 {
			p.Errorf("%d of %d tables and views remain, with %d tasks", relations, before, tasks)
		}
	}, postgresShared)
}

func TestFlywayCleansTheGuardedTables(t *testing.T) {
	t.Parallel()
	inLayouts(t, func(p *project) {
		p.enqueueTask()
		p.runJava("flyway-clean")
		if n := p.count(outriderRelations); n != 0 {
			p.Errorf("%d tables and views remain", n)
		}
	}, postgresShared)
}

func TestRestoreReplacesTheGuardedTables(t *testing.T) {
	t.Parallel()
	inLayouts(t, func(p *project) {
		p.enqueueTask()
		p.run("pg_dump", "--format=custom", "--file=dump", p.url.String())
		_, err := p.db.ExecContext(p.Context(), "delete from outbox_tasks")
		p.must(err)
		p.run("pg_restore", "--clean", "--exit-on-error", "--dbname", p.url.String(), "dump")
		if n := p.count("outbox_tasks"); n != 1 {
			p.Errorf("the restored table has %d tasks", n)
		}
	}, postgresShared)
}
