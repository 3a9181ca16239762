package worker_test

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/sqlitestore"
)

func TestJobTableFromConfiguration(t *testing.T) {
	t.Parallel()
	file, err := config.Parse("f", []byte(`
sources:
- name: s
  sqlite: {path: x}
  table: {name: jobs, order: [created_at], claim_order: [priority desc], max_retries: retries, attempts: attempts, claimed_at: locked_at, unit: ms, result: result,
    status: {publishing: RUNNING, published: DONE, failed: FAILED}}
workers: [{name: w, url: "http://127.0.0.1/", http: {allow: [127.0.0.1/32]}}]`), os.LookupEnv)
	q := newQueue(t)
	q.must(err)
	_, err = migrate.Up(t.Context(), q.db, migrate.Options{Dialect: outrider.SQLite, Set: migrate.Rows})
	q.must(err)
	_, err = q.db.Exec(`create table jobs (id text primary key, priority int, retries int, created_at int, status text default 'PENDING', attempts int, locked_at int, result json);
		insert into jobs (id, priority, retries, created_at) values ('a', 1, null, 1), ('b', 2, 8, 3), ('c', 2, 0, 2)`)
	q.must(err)
	var path string
	q.must(q.db.QueryRow(`select file from pragma_database_list`).Scan(&path))
	jobs, err := sqlitestore.OpenTable(t.Context(), sqlitestore.Config{Path: path}, *file.Sources[0].Table)
	q.must(err)
	t.Cleanup(func() { jobs.Close() })

	requests, result := make(chan string, 10), `{"text":"`+strings.Repeat("x", 1500)+`"}`
	q.table = jobs
	q.start(q.serve(func(w http.ResponseWriter, r *http.Request) {
		requests <- r.Header.Get("Outrider-Row") + "/" + r.Header.Get("Outrider-Max-Attempts")
		if w.Header().Set("Outrider-Result-In", "body"); r.Header.Get("Outrider-Row") == "c" {
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(w, result)
	}), "concurrency: 1, max_attempts: 3")
	testkit.Until(t, "two jobs have their results, and one has failed", func() (done bool) {
		q.must(q.db.QueryRow(`select count(*) = 3 from jobs where status = 'DONE' and result = ? or status = 'FAILED' and id = 'c'`, result).Scan(&done))
		return done
	})
	if got := <-requests + " " + <-requests + " " + <-requests; got != "c/1 b/9 a/3" {
		t.Errorf("the requests have the rows and limits %s", got)
	}
}
