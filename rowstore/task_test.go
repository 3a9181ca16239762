package rowstore_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/go-sql-driver/mysql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// websites is a queue of tasks as a team has built it: one for each new website, which a
// slow API puts into a category.
var websites = rowstore.Table{
	Name: "website_category_classification_outbox", Order: []string{"created_at"}, AggregateType: "=website", AggregateID: "website_id", Type: "=Classify",
	CreatedAt: "created_at", Status: &rowstore.Status{Publishing: "PROCESSING", Published: "COMPLETED", Failed: "FAILED"},
	Attempts: "attempt_count", AttemptsCount: "claims", Error: "last_error_message", ClaimedAt: "attempted_at", StuckAfter: 5 * time.Minute, Version: "version",
}

var websitesDDL = map[outrider.Dialect]string{
	outrider.MySQL: `create table website_category_classification_outbox (id binary(16) primary key, website_id binary(16) not null unique,
		status enum('PENDING','PROCESSING','COMPLETED','FAILED') not null, attempt_count int not null, attempted_at timestamp(6) null, last_error_message varchar(1000) null,
		created_at timestamp(6) not null, version bigint not null, key (status, attempted_at, created_at))`,
	outrider.Postgres: `create table website_category_classification_outbox (id uuid primary key, website_id uuid not null unique, status varchar(20) not null, attempt_count int not null,
		attempted_at timestamptz, last_error_message varchar(1000), created_at timestamptz not null, version bigint not null);
		create index on website_category_classification_outbox (status, attempted_at, created_at)`,
	outrider.SQLite: `create table website_category_classification_outbox (id text primary key, website_id text not null unique, status text not null, attempt_count integer not null,
		attempted_at text, last_error_message varchar(1000), created_at text not null, version integer not null);
		create index websites on website_category_classification_outbox (status, attempted_at, created_at)`,
}

// onWebsites runs a test on the table in each database.
func onWebsites(t *testing.T, f func(t *testing.T, db *database), required ...string) {
	t.Helper()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		db.exec(t, websitesDDL[db.dialect])
		f(t, db)
	}, required...)
}

// ago is a moment so many seconds before now, as the table has it.
func (db *database) ago(seconds int) string {
	switch db.dialect {
	case outrider.MySQL:
		return fmt.Sprintf(`now(6) - interval %d second`, seconds)
	case outrider.Postgres:
		return fmt.Sprintf(`now() - %d * interval '1 second'`, seconds)
	}
	return fmt.Sprintf(`strftime('%%Y-%%m-%%d %%H:%%M:%%f', 'now', '-%d seconds')`, seconds)
}

// website adds a task as the application does: it writes every column. attempted 0: never.
func (db *database) website(t testing.TB, status string, attempts, attempted, created int) (id string) {
	t.Helper()
	id = outrider.NewID()
	at, key := `null`, `'`+id+`'`
	if attempted != 0 {
		at = db.ago(attempted)
	}
	if db.dialect == outrider.MySQL {
		key = `unhex('` + strings.ReplaceAll(id, "-", "") + `')`
	}
	db.exec(t, fmt.Sprintf(`insert into website_category_classification_outbox (id, website_id, status, attempt_count, attempted_at, created_at, version)
		values (%s, %[1]s, '%s', %d, %s, %s, 7)`, key, status, attempts, at, db.ago(created)))
	return id
}

func (db *database) tasks(t testing.TB, table rowstore.Table, rest time.Duration) *rowstore.Tasks {
	t.Helper()
	s, ok := db.open(t, table).(interface {
		Tasks(context.Context, string, time.Duration) (*rowstore.Tasks, error)
	})
	if !ok {
		t.Fatal("the store has no tasks")
	}
	q, err := s.Tasks(t.Context(), "classifier", rest)
	if err != nil {
		t.Fatal(err)
	}
	return q
}

func take(t testing.TB, q store.Tasks, of ...string) *store.Task {
	t.Helper()
	x, _, err := takeOne(context.Background(), q, onetype.Params{Type: strings.Join(of, "")})
	if err != nil {
		t.Fatal(err)
	}
	return x
}

// An expired claim is first. Tasks that were never tried follow, and then those whose last try is oldest.
func TestTasksComeInOrder(t *testing.T) {
	onWebsites(t, func(t *testing.T, db *database) {
		want := []string{4: ""}
		want[3] = db.website(t, "PENDING", 2, 900, 5000)
		want[2] = db.website(t, "PENDING", 0, 0, 10)
		want[4] = db.website(t, "PENDING", 1, 700, 9000)
		want[1] = db.website(t, "PENDING", 0, 0, 20)
		want[0] = db.website(t, "PROCESSING", 1, 800, 100)
		for _, other := range []struct {
			status    string
			attempted int
		}{{"PENDING", 500}, {"PROCESSING", 200}, {"COMPLETED", 3000}, {"FAILED", 3000}, {"COMPLETED", 0}} {
			db.website(t, other.status, 1, other.attempted, 4000)
		}
		q := db.tasks(t, websites, 10*time.Minute)
		for i, id := range want {
			x := take(t, q)
			if x == nil || x.ID != id {
				t.Fatalf("%d: took %+v, want %s", i, x, id)
			}
			if x.AggregateID == "" || x.AggregateType != "website" || x.Again != (i == 0) || x.Attempts != []int{2, 1, 1, 3, 2}[i] {
				t.Errorf("%d: %+v, again %v", i, x.Record, x.Again)
			}
		}
		if x := take(t, q); x != nil {
			t.Errorf("took %+v, and nothing is due", x.Record)
		}
		db.until(t, "each is marked", `select count(*) = 5 from website_category_classification_outbox where status = 'PROCESSING' and version = 8 and attempt_count > 0 and attempted_at > `+db.ago(100))
	})
}

func TestTaskWaitsForAvailableAt(t *testing.T) {
	onWebsites(t, func(t *testing.T, db *database) {
		column := map[outrider.Dialect]string{outrider.MySQL: "timestamp(6) null", outrider.Postgres: "timestamptz", outrider.SQLite: "text"}
		db.exec(t, `alter table website_category_classification_outbox add column run_at `+column[db.dialect])
		later := db.website(t, "PENDING", 0, 0, 20)
		db.exec(t, `update website_category_classification_outbox set run_at = '2037-01-01 00:00:00'`)
		due := db.website(t, "PENDING", 0, 0, 10)
		table := websites
		table.AvailableAt, table.Workers = "run_at", true
		q := db.tasks(t, table, time.Minute)
		if first, second := take(t, q), take(t, q); first == nil || first.ID != due || second != nil {
			t.Fatalf("claimed %+v and %+v, want only %s", first, second, due)
		}
		if n, err := db.open(t, table).(store.Operator).Retry(t.Context(), store.Target{ID: later}); n != 1 || err != nil {
			t.Fatalf("retry: %d, %v", n, err)
		}
		if x := take(t, q); x == nil || x.ID != later {
			t.Errorf("claimed %+v after a retry, want %s", x, later)
		}
	})
}

// What becomes of a task is written as the application would, and not over what it has
// written itself meanwhile.
func TestTasksEnd(t *testing.T) {
	onWebsites(t, func(t *testing.T, db *database) {
		for i := range 4 {
			db.website(t, "PENDING", 0, 0, 1000-200*i)
		}
		q := db.tasks(t, websites, time.Hour)
		done, fails, dead, changed := take(t, q), take(t, q), take(t, q), take(t, q)
		db.exec(t, `update website_category_classification_outbox set attempted_at = `+db.ago(200))
		db.exec(t, `update website_category_classification_outbox set version = version + 1, last_error_message = 'mine' where created_at > `+db.ago(500))
		long := strings.Repeat("망", 1200) + "\x00"
		end := func(x *store.Task, o store.Outcome) error { return q.End(context.Background(), x, o) }
		if err := errors.Join(
			end(done, store.Outcome{State: store.Published, Attempts: 1}),
			end(fails, store.Outcome{State: store.Waiting, Attempts: 1, Class: "other", Message: long}),
			end(dead, store.Outcome{State: store.Failed, Attempts: 1, Class: "refused", Message: "no such site"}),
		); err != nil {
			t.Fatal(err)
		}
		if err := end(changed, store.Outcome{State: store.Published}); !errors.Is(err, store.ErrFenced) {
			t.Errorf("a task that was changed ends with %v", err)
		}
		if err := end(done, store.Outcome{State: store.Failed}); !errors.Is(err, store.ErrFenced) {
			t.Errorf("a task that has ended ends again with %v", err)
		}
		for _, is := range []string{
			`status = 'COMPLETED' and version = 9 and attempt_count = 1 and last_error_message is null`,
			`status = 'PENDING' and version = 9 and attempt_count = 1 and attempted_at > ` + db.ago(100),
			`status = 'FAILED' and version = 9 and attempt_count = 1 and last_error_message = 'refused: no such site'`,
			`status = 'PROCESSING' and version = 9 and last_error_message = 'mine'`,
		} {
			if n := db.text(t, `select count(*) from website_category_classification_outbox where `+is); n != "1" {
				t.Errorf("%s tasks are as one should be: %s", n, is)
			}
		}
		why := db.text(t, `select last_error_message from website_category_classification_outbox where status = 'PENDING'`)
		if utf8.RuneCountInString(why) != 1000 || !strings.HasPrefix(long, strings.TrimPrefix(why, "other: ")) {
			t.Errorf("%d characters are kept: %.30s", utf8.RuneCountInString(why), why)
		}
		if x := take(t, q); x != nil {
			t.Errorf("took %+v, which rests", x.Record)
		}
	})
}

// A table without a version tells by the time of the claim whose a task is, and one that has
// a column for the next try tells by that when it is.
func TestTasksWithoutAVersion(t *testing.T) {
	db := onPostgres(t)
	db.exec(t, `create table jobs (id bigint generated always as identity primary key, status text not null default 'PENDING', tries int, why text, next timestamptz, since timestamp, by text)`)
	db.exec(t, `insert into jobs (next) values (null), (now() + interval '1 hour'), (now() - interval '1 hour')`)
	q := db.tasks(t, rowstore.Table{Name: "jobs", Status: &rowstore.Status{Publishing: "OUT", Failed: "DEAD"}, Attempts: "tries", Error: "why", NextAttempt: "next", ClaimedAt: "since", ClaimedBy: "by"}, time.Minute)
	first, second := take(t, q), take(t, q)
	if first == nil || first.Row != "1" || second == nil || second.Row != "3" || take(t, q) != nil {
		t.Fatalf("took %+v and %+v", first, second)
	}
	db.exec(t, `update jobs set by = 'another' where id = 3`)
	if err := q.End(t.Context(), second, store.Outcome{State: store.Published}); !errors.Is(err, store.ErrFenced) {
		t.Errorf("the end of another's is %v", err)
	}
	if err := q.End(t.Context(), first, store.Outcome{State: store.Waiting, Attempts: 1, Due: 10 * time.Minute, Class: "other"}); err != nil {
		t.Fatal(err)
	}
	db.exec(t, `update jobs set since = since - interval '1 hour' where id = 3`) // and has died with it
	if x := take(t, q); x == nil || x.Row != "3" || !x.Again || x.Attempts != 2 {
		t.Errorf("after a death it is %+v", x)
	}
	db.until(t, "the death counts as a failure", `select tries = 1 from jobs where id = 3`)
	db.until(t, "it is due as was said", `select tries = 1 and status = 'PENDING' and next between now() + interval '8 minutes' and now() + interval '11 minutes' from jobs where id = 1`)
}

func TestTasksNeedColumns(t *testing.T) {
	db := onSQLite(t)
	db.exec(t, `create table jobs (id integer primary key, status text)`)
	s, err := db.openTable(rowstore.Table{Name: "jobs", Status: &rowstore.Status{}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	_, err = s.(*rowstore.Store).Tasks(t.Context(), "main", time.Minute)
	if err == nil || !strings.Contains(err.Error(), "tasks need status.publishing, status.failed, claimed_at, attempts") {
		t.Errorf("without columns for them tasks open with %v", err)
	}
}

// The whole: three workers, a destination that refuses some and is away for a while, and an
// application in three time zones that writes tasks and changes rows by their version.
func TestWebsites(t *testing.T) {
	db := onMySQL(t)
	db.exec(t, websitesDDL[db.dialect])
	const n = 60
	var mu sync.Mutex
	busy, most, calls := 0, 0, map[string]int{}
	sk := memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
		mu.Lock()
		busy++
		most = max(most, busy)
		calls[m.AggregateID]++
		tries := calls[m.AggregateID]
		mu.Unlock()
		time.Sleep(time.Millisecond)
		mu.Lock()
		busy--
		mu.Unlock()
		switch m.AggregateID[len(m.AggregateID)-1] {
		case '0', '1': // the API never answers these
			return sink.Result{Status: sink.Unknown, Class: sink.ClassTimeout, Err: errors.New("시간 초과")}
		case '2', '3', '4': // away at the first call
			if tries == 1 {
				return sink.Result{Status: sink.NotSent, Class: sink.ClassUnreachable}
			}
		}
		return memsink.Deliver
	}})
	ctx, cancel := context.WithCancel(t.Context())
	var workers sync.WaitGroup
	for range 3 {
		w, err := task.New(task.Config{Tasks: db.tasks(t, websites, 50*time.Millisecond), Do: task.Send(sk, "classifier"), Every: time.Millisecond, MaxAttempts: 3})
		if err != nil {
			t.Fatal(err)
		}
		workers.Go(func() { w.Run(ctx) })
	}
	bad := 0
	for i := range n {
		zone := []string{"Asia/Seoul", "UTC", "America/New_York"}[i%3]
		offset := map[string]string{"Asia/Seoul": "+09:00", "UTC": "+00:00", "America/New_York": "-05:00"}[zone]
		id := outrider.NewID()
		id = id[:35] + string("0123456789abcdef"[i%16])
		if i%16 < 2 {
			bad++
		}
		c, err := db.Conn(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, q := range []string{`set time_zone = '` + offset + `'`,
			`insert into website_category_classification_outbox (id, website_id, status, attempt_count, created_at, version)
				values (unhex(replace('` + outrider.NewID() + `', '-', '')), unhex(replace('` + id + `', '-', '')), 'PENDING', 0, now(6), 0)`,
			`set time_zone = '+00:00'`} {
			if _, err := c.ExecContext(t.Context(), q); err != nil {
				t.Fatalf("%s: %v", q, err)
			}
		}
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
	}
	db.until(t, "all have ended", fmt.Sprintf(`select count(*) = %d from website_category_classification_outbox where status in ('COMPLETED', 'FAILED')`, n))
	cancel()
	workers.Wait()
	db.until(t, "those without an answer have failed", fmt.Sprintf(`select count(*) = %d from website_category_classification_outbox
		where status = 'FAILED' and attempt_count = 3 and last_error_message = 'timeout: 시간 초과' and version = 6`, bad))
	db.until(t, "an outage has cost none an attempt", fmt.Sprintf(`select count(*) = %d from website_category_classification_outbox where status = 'COMPLETED' and attempt_count = 1`, n-bad))
	if most > 3 {
		t.Errorf("%d calls at once, by three workers", most)
	}
}

// The team's own workers go on beside ours: each task is done once, whoever does it.
func TestTasksBesideTheirOldWorkers(t *testing.T) {
	db := onMySQL(t)
	db.exec(t, websitesDDL[db.dialect])
	var mu sync.Mutex
	done, ours, theirs := map[string]int{}, 0, 0
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var workers sync.WaitGroup
	for range 2 {
		workers.Go(func() {
			for ctx.Err() == nil {
				id, err := workOld(db.DB)
				if err != nil {
					t.Error(err)
					return
				}
				if id == "" {
					time.Sleep(time.Millisecond)
					continue
				}
				mu.Lock()
				done[id]++
				theirs++
				mu.Unlock()
			}
		})
		do := func(_ context.Context, x *store.Task) error {
			mu.Lock()
			defer mu.Unlock()
			done[strings.ToUpper(strings.ReplaceAll(x.ID, "-", ""))]++
			ours++
			return nil
		}
		w, err := task.New(task.Config{Tasks: db.tasks(t, websites, time.Minute), Do: do, Every: time.Millisecond})
		if err != nil {
			t.Fatal(err)
		}
		workers.Go(func() { w.Run(ctx) })
	}
	n := 0
	for end := time.Now().Add(2 * time.Minute); ; {
		for range 10 {
			db.website(t, "PENDING", 0, 0, 10)
			n++
		}
		mu.Lock()
		all := len(done) >= 100 && ours >= 20 && theirs >= 20
		mu.Unlock()
		if all {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("of %d tasks ours did %d and the old workers %d: the test shows nothing", n, ours, theirs)
		}
		db.until(t, "few wait", `select count(*) < 20 from website_category_classification_outbox where status <> 'COMPLETED'`)
	}
	db.until(t, "all are done", `select count(*) = 0 from website_category_classification_outbox where status <> 'COMPLETED' or attempt_count <> 1 or version <> 9`)
	stop()
	workers.Wait()
	for id, times := range done {
		if times != 1 {
			t.Errorf("%s was done %d times", id, times)
		}
	}
	if len(done) != n {
		t.Errorf("%d of %d were done", len(done), n)
	}
}

// workOld is one tick of a worker as the team has written it, at its database's own level of
// isolation. It gives the id of the task that it has done; "": none.
func workOld(db *sql.DB) (string, error) {
	ctx := context.Background()
	tx, err := db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
	if err != nil {
		return "", err
	}
	defer tx.Rollback()
	var id string
	var version int
	err = tx.QueryRowContext(ctx, `select hex(id), version from website_category_classification_outbox
		where status = 'PENDING' and (attempted_at is null or attempted_at < now(6) - interval 1 minute)
			or status = 'PROCESSING' and attempted_at < now(6) - interval 5 minute
		order by attempted_at, created_at limit 1 for update skip locked`).Scan(&id, &version)
	if err == nil {
		_, err = tx.ExecContext(ctx, `update website_category_classification_outbox set status = 'PROCESSING', attempt_count = attempt_count + 1,
			attempted_at = now(6), version = version + 1 where id = unhex(?) and version = ?`, id, version)
	}
	if err == nil {
		err = tx.Commit()
	}
	if errors.Is(err, sql.ErrNoRows) || mysqlDeadlock(err) { // the next tick comes
		return "", nil
	}
	if err != nil {
		return "", err
	}
	r, err := db.ExecContext(ctx, `update website_category_classification_outbox set status = 'COMPLETED', version = version + 1 where id = unhex(?) and version = ?`, id, version+1)
	if err != nil {
		return "", err
	}
	if n, err := r.RowsAffected(); n != 1 || err != nil {
		return "", fmt.Errorf("the old worker's task %s was changed by somebody else: %w", id, err)
	}
	return id, nil
}

func mysqlDeadlock(err error) bool {
	var e *mysql.MySQLError
	return errors.As(err, &e) && e.Number == 1213
}

// The next task is found without a look at the others, however many there are.
func TestPlansOfTasks(t *testing.T) {
	db := onNewPostgres(t)
	db.SetMaxOpenConns(1) // the only one that is left when the store is closed
	db.exec(t, websitesDDL[db.dialect])
	for _, test := range []struct {
		done, waiting, tried int
		order                []string
	}{{30_000, 20, 20, nil}, {0, 30_000, 20, nil}, {20, 20, 30_000, nil}, {30_000, 20, 20, []string{"attempted_at"}}, {20, 20, 30_000, []string{"attempted_at"}}} {
		db.exec(t, `truncate website_category_classification_outbox`)
		fill := func(status, attempted string, n int) {
			db.exec(t, `insert into website_category_classification_outbox select gen_random_uuid(), gen_random_uuid(), '`+status+`', 1, `+attempted+`, null, now() - i * interval '1 second', 0
				from generate_series(1, `+fmt.Sprint(n)+`) i`)
		}
		fill("COMPLETED", `now()`, test.done)
		fill("PENDING", `null`, test.waiting)
		fill("PENDING", `now() - i * interval '1 second'`, test.tried)
		db.exec(t, `vacuum analyze website_category_classification_outbox`)
		read := `select coalesce(seq_tup_read + idx_tup_fetch, 0) from pg_stat_user_tables where relname = 'website_category_classification_outbox'`
		db.exec(t, `select pg_stat_reset_single_table_counters('website_category_classification_outbox'::regclass)`)
		table := websites
		table.ClaimOrder = test.order
		s, err := db.openTable(table)
		if err != nil {
			t.Fatal(err)
		}
		q, err := s.(*rowstore.Store).Tasks(t.Context(), "main", time.Second)
		if err != nil {
			t.Fatal(err)
		}
		for range 10 {
			if x := take(t, q); x == nil {
				t.Fatal("nothing is due")
			}
		}
		if err := s.Close(); err != nil { // sessions tell what they read when they end
			t.Fatal(err)
		}
		db.until(t, "they have ended", `select count(*) = 1 from pg_stat_activity where datname = current_database()`)
		if n, err := strconv.Atoi(db.text(t, read)); err != nil || n > 2000 {
			t.Errorf("%+v: %d rows are read for 10 tasks, %v", test, n, err)
		}
	}
}

// Whatever a destination answers, a column of another character set or of few bytes takes what
// it can of it.
func TestErrorsThatAColumnCannotHold(t *testing.T) {
	db := onMySQL(t)
	db.exec(t, `create table jobs (id int auto_increment primary key, status varchar(9) not null default 'PENDING', tries int not null default 0, since timestamp(6) null,
		latin varchar(40) character set latin1, old varchar(40) character set utf8mb3, tiny tinytext)`)
	for _, test := range []struct{ column, want string }{{"latin", "other: é ???"}, {"old", "other: é ?망각"}, {"tiny", "other: é 🐢망각" + strings.Repeat("각", 51)}} {
		db.exec(t, `insert into jobs () values ()`)
		q := db.tasks(t, rowstore.Table{Name: "jobs", Status: &rowstore.Status{Publishing: "OUT", Failed: "DEAD"}, Attempts: "tries", ClaimedAt: "since", Error: test.column}, time.Hour)
		x := take(t, q)
		message := "é 🐢망각"
		if test.column == "tiny" {
			message += strings.Repeat("각", 300)
		}
		if err := q.End(t.Context(), x, store.Outcome{State: store.Failed, Class: "other", Message: message}); err != nil {
			t.Errorf("%s: %v", test.column, err)
			continue
		}
		if got := db.text(t, `select `+test.column+` from jobs where id = `+x.Row); got != test.want {
			t.Errorf("%s has %q, want %q", test.column, got, test.want)
		}
	}
}

// Workers die with tasks in hand, and come back: each task is done, by one at a time, and what
// a dead one still had to say changes nothing.
func TestWorkersDie(t *testing.T) {
	testkit.Timed(t, "claims that expire on the real clock")
	onWebsites(t, func(t *testing.T, db *database) {
		const n = 100
		for range n {
			db.website(t, "PENDING", 0, 0, 10)
		}
		table := websites
		table.StuckAfter = time.Second
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		var mu sync.Mutex
		done, dead := map[string]int{}, []*store.Task(nil)
		var workers sync.WaitGroup
		for range 4 {
			q := db.tasks(t, table, time.Millisecond)
			workers.Go(func() {
				for {
					x, _, err := takeOne(ctx, q, onetype.Params{})
					if err != nil {
						t.Error(err)
						return
					}
					mu.Lock()
					switch all := len(done) == n; {
					case all:
						mu.Unlock()
						return
					case x != nil && len(dead) < 20:
						dead = append(dead, x)
						x = nil
					}
					mu.Unlock()
					if x == nil {
						time.Sleep(10 * time.Millisecond)
						continue
					}
					err = q.End(ctx, x, store.Outcome{State: store.Published, Attempts: x.Attempts})
					if errors.Is(err, store.ErrFenced) {
						continue // it took so long that others took it for dead
					}
					if err != nil {
						t.Error(err)
					}
					mu.Lock()
					done[x.ID]++
					mu.Unlock()
				}
			})
		}
		workers.Wait()
		q := db.tasks(t, table, time.Millisecond)
		for _, x := range dead {
			if err := q.End(context.Background(), x, store.Outcome{State: store.Failed}); !errors.Is(err, store.ErrFenced) {
				t.Errorf("the end of a task that its worker had left is %v", err)
			}
		}
		for id, times := range done {
			if times != 1 {
				t.Errorf("%s was done %d times", id, times)
			}
		}
		if len(dead) != 20 {
			t.Errorf("%d died", len(dead))
		}
		db.until(t, "all are completed", `select count(*) = 100 and sum(attempt_count) >= 120 from website_category_classification_outbox where status = 'COMPLETED'`)
	})
}
