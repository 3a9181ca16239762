package goguide

import (
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/test/slowapi"
)

func TestSlowAPI(t *testing.T) {
	testkit.Timed(t, "holds, with the shipped time limits")
	if !strings.Contains(doctest.Read(t, "examples/adopted/websites/api.go").Text, block(t, "ask")) {
		t.Error("the websites example lacks the guide's function ask")
	}
	built := program{T: t, dir: t.TempDir()}
	guide := block(t, "slow-api") + block(t, "ask") + block(t, "own-table")
	built.check(built.build(withImports(guide + doctest.Read(t, "test/goguide/testdata/slow_api.txt").Text)))
	t.Run("own table", func(t *testing.T) {
		t.Parallel()
		slowAPIOnOwnTable(program{t, built.dir, testdb.MySQL(t)})
	})
	t.Run("outbox_tasks", func(t *testing.T) {
		t.Parallel()
		slowAPIOnOutboxTasks(program{t, built.dir, testdb.Postgres(t)})
	})
}

func slowAPIOnOwnTable(p program) {
	db, err := mystore.OpenDB(p.dsn)
	p.check(err)
	defer db.Close()
	testdb.Script(p.T, db, "../../examples/adopted/websites/mysql.sql")
	mapping := doctest.Read(p.T, "docs/guides/task-queue.md").Blocks("yaml")[0].Code + "      type: =Classify\nworkers: [{name: tasks, retry_delay: 10m}]\nrelay: {soft_timeout: 5m}\n"
	p.check(os.WriteFile(filepath.Join(p.dir, "outrider.yaml"), []byte(mapping), 0o600))
	p.runScenario("own", slowapi.Application{DB: db, Completed: slowapi.InOwnTable, Add: func(site, _ string) {
		_, err := db.Exec("insert into websites (id, url) values (uuid_to_bin(uuid()), ?)", site)
		p.check(err)
		_, err = db.Exec(`insert into website_category_classification_outbox (id, website_id, status, attempt_count, created_at, version)
			select uuid_to_bin(uuid()), id, 'PENDING', 0, now(6), 0 from websites where url = ?`, site)
		p.check(err)
	}})
}

func slowAPIOnOutboxTasks(p program) {
	db, err := sql.Open("pgx", p.dsn)
	p.check(err)
	defer db.Close()
	_, err = db.Exec("create table websites (url text primary key, category text)")
	p.check(err)
	p.runScenario("outbox", slowapi.Application{DB: db, Completed: slowapi.InOutboxTasks, Add: func(site, customer string) {
		_, err := db.Exec(`with website as (insert into websites (url) values ($1))
			insert into outbox_tasks (task_type, group_key, payload) values ('Classify', $2, $3)`, site, customer, fmt.Appendf(nil, "%q", site))
		p.check(err)
	}})
}

// runScenario starts two instances, and reads the status from the second.
func (p program) runScenario(table string, app slowapi.Application) {
	const token, concurrency = "OUTRIDER_TOKEN=the-token-of-this-test", 4
	command, api := testkit.Program(p.T), slowapi.NewProvider(p.T)
	var address string
	for _, log := range []string{table + "-1", table + "-2"} {
		address = fmt.Sprint("127.0.0.1:", testdb.AssignedPort(p.T))
		p.start(log, token, "TABLE="+table, "LISTEN="+address, "API_URL="+api.URL(), "RETRY_DELAY="+slowapi.RetryDelay.String())
		p.awaitLog(log, fmt.Sprintln("slots:", concurrency))
		app.Slots += concurrency
	}
	app.Status = func() string {
		status := exec.CommandContext(p.Context(), command, "status", "--server", "http://"+address)
		status.Env = []string{token}
		out, err := status.CombinedOutput()
		if err != nil {
			p.Fatalf("status: %v\n%s", err, out)
		}
		return string(out)
	}
	slowapi.Run(p.T, api, app)
}
