package cli

import (
	"database/sql"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// What adopt writes is a source that serves the table: a team's own publisher is
// replaced by these commands.
func TestAdopt(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "shop.db")
	db, err := sql.Open("sqlite", path+"?_pragma=busy_timeout(10000)")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	exec := func(query string, args ...any) {
		t.Helper()
		if _, err := db.Exec(query, args...); err != nil {
			t.Fatal(err)
		}
	}
	exec(`create table shop_events (
		id integer primary key autoincrement, aggregate_type text not null, aggregate_id text not null, event_type text not null,
		payload text not null, status text not null default 'PENDING' check (status in ('PENDING', 'PUBLISHED', 'FAILED')),
		retry_count integer not null default 0, created_at text not null default current_timestamp, published_at text, note text default 'ours')`)
	exec(`create index shop_events_pending on shop_events (status, id)`)
	const count = 20
	for i := range count {
		exec(`insert into shop_events (aggregate_type, aggregate_id, event_type, payload) values ('order', ?, 'OrderPlaced', ?)`,
			fmt.Sprint("o", i%3), fmt.Sprintf(`{"n": %d}`, i))
	}

	source := mustRun(t, "adopt", "--db", "sqlite:"+path, "--table", "shop_events")
	file := writeConfig(t, "listen: \"off\"\n"+answerLikely(strings.Replace(source, " where: ", " where: (none) ", 1))+"destinations: [{name: out, log: {}, from: earliest}]\n")
	mustRun(t, "config", "validate", "-c", file)
	mustRun(t, "migrate", "up", "-c", file)
	if got := mustRun(t, "migrate", "status", "-c", file); !strings.Contains(got, "(latest)") {
		t.Errorf("migrate status says %s", got)
	}
	lines, err := os.Create(filepath.Join(t.TempDir(), "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer lines.Close()
	p := startTo(t, lines, nil, "run", "-c", file)
	testkit.Until(t, "all are published", func() bool {
		var n int
		if err := db.QueryRow(`select count(*) from shop_events where status = 'PUBLISHED' and published_at is not null`).Scan(&n); err != nil {
			t.Fatal(err)
		}
		return n == count
	})
	if got := mustRun(t, "status", "-c", file); !strings.Contains(got, "out") {
		t.Errorf("status says %s", got)
	}
	p.signal(t, syscall.SIGTERM)
	if code := p.end(t); code != exitOK {
		t.Errorf("exit %d:\n%s", code, p.said())
	}
	out, err := os.ReadFile(lines.Name())
	if err != nil {
		t.Fatal(err)
	}
	next := [3]int{0, 1, 2}
	for line := range strings.Lines(string(out)) {
		var i int
		if _, err := fmt.Sscanf(line[strings.Index(line, `{"n":`):], `{"n":%d}`, &i); err != nil || next[i%3] != i {
			t.Fatalf("event %d of %v came: %s %v", i, next, line, err)
		}
		next[i%3] += 3
	}
	if next != [3]int{21, 22, 20} {
		t.Errorf("the next ones would be %v", next)
	}
	var ours int
	if err := db.QueryRow(`select count(*) from shop_events where note = 'ours' and retry_count = 0`).Scan(&ours); err != nil || ours != count {
		t.Errorf("%d of %d rows have the application's own column as it was, %v", ours, count, err)
	}
}

// With a configuration that has the table, --check is of the mapping that is there.
func TestAdoptCheckOfFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "shop.db")
	db, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.Exec(`create table "Order" (nr integer primary key, what text, state text, "by" text, tries integer); create index waiting on "Order" (state, nr);
		insert into "Order" values (1, '{}', 'SENT', '', 0), (2, '{}', 'OPEN', '', 0), (3, '{}', 'ODD', '', 0)`); err != nil {
		t.Fatal(err)
	}
	file := writeConfig(t, "sources:\n  - name: shop\n    sqlite: {path: "+path+"}\n    table: {name: Order, id: nr, payload: what, attempts: tries, status: {column: state, pending: OPEN, published: SENT}}\ndestinations: [{name: out, log: {}}]\n")
	for _, want := range []struct {
		code int
		says string
	}{{exitFailed, "1 ODD"}, {exitOK, "No findings"}} {
		var out strings.Builder
		code := Run(t.Context(), []string{"adopt", "-c", file, "--table", "Order", "--check"}, strings.NewReader(""), &out, io.Discard)
		if code != want.code || !strings.Contains(out.String(), want.says) {
			t.Errorf("exit %d: %s; want %d: %s", code, out.String(), want.code, want.says)
		}
		if _, err := db.Exec(`update "Order" set state = 'SENT' where state = 'ODD'`); err != nil {
			t.Fatal(err)
		}
	}
}
