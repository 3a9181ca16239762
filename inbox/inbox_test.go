package inbox_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/inbox"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/outriderpgx"
)

// onAll runs a test on each kind of database, with a table for what work writes.
func onAll(t *testing.T, test func(t *testing.T, db *sql.DB, in *inbox.Inbox)) {
	t.Helper()
	for name, open := range map[string]func(t *testing.T) (driver, dsn string, d outrider.Dialect){
		"postgres": func(t *testing.T) (string, string, outrider.Dialect) {
			return "pgx", testdb.Postgres(t), outrider.Postgres
		},
		"mysql": func(t *testing.T) (string, string, outrider.Dialect) {
			return "mysql", testdb.MySQLDriverDSN(t, testdb.MySQL(t)), outrider.MySQL
		},
		"mariadb": func(t *testing.T) (string, string, outrider.Dialect) {
			return "mysql", testdb.MySQLDriverDSN(t, testdb.MariaDB(t)), outrider.MySQL
		},
		"sqlite": func(t *testing.T) (string, string, outrider.Dialect) {
			return "sqlite", filepath.Join(t.TempDir(), "db") + "?_pragma=busy_timeout(60000)&_pragma=journal_mode(wal)&_txlock=immediate", outrider.SQLite
		},
	} {
		t.Run(name, func(t *testing.T) {
			driver, dsn, dialect := open(t)
			db, err := sql.Open(driver, dsn)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { db.Close() })
			if _, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: dialect, Set: migrate.Inbox}); err != nil {
				t.Fatal(err)
			}
			if _, err := db.Exec(`create table work (event varchar(600) not null)`); err != nil {
				t.Fatal(err)
			}
			in, err := inbox.NewWithConfig(inbox.Config{Dialect: dialect})
			if err != nil {
				t.Fatal(err)
			}
			test(t, db, in)
		})
	}
}

// handle is what a consumer does with a message: work writes a row.
func handle(ctx context.Context, db *sql.DB, in *inbox.Inbox, consumer, id string, work func(*sql.Tx) error) (repeated bool, err error) {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return false, err
	}
	defer tx.Rollback()
	repeated, err = in.Once(ctx, tx, consumer, id, func() error {
		if _, err := tx.ExecContext(ctx, fmt.Sprintf(`insert into work (event) values ('%s/%s')`, consumer, id)); err != nil {
			return err
		}
		return work(tx)
	})
	if err != nil {
		return false, err
	}
	return repeated, tx.Commit()
}

func nothing(*sql.Tx) error { return nil }

func done(t *testing.T, db *sql.DB) (n int) {
	t.Helper()
	if err := db.QueryRow(`select count(*) from work`).Scan(&n); err != nil {
		t.Fatal(err)
	}
	return n
}

func TestOnce(t *testing.T) {
	onAll(t, func(t *testing.T, db *sql.DB, in *inbox.Inbox) {
		ctx := t.Context()
		for i, test := range []struct {
			consumer, id string
			repeated     bool
		}{
			{"billing", "a", false}, {"billing", "a", true}, {"billing", "A", false}, {"mail", "a", false},
			{"billing", "ä", false}, {"billing", "a", true}, {"billing", strings.Repeat("é", 255), false}, {"billing", strings.Repeat("é", 255), true},
		} {
			if repeated, err := handle(ctx, db, in, test.consumer, test.id, nothing); err != nil || repeated != test.repeated {
				t.Errorf("%d: repeated %v, %v", i, repeated, err)
			}
		}
		if n := done(t, db); n != 5 || in.Dropped("billing") != 3 || in.Dropped("mail") != 0 {
			t.Errorf("%d were handled, %d dropped", n, in.Dropped("billing"))
		}
	})
}

// INB-01: twenty copies of each of some events come to four consumers at once, each of which
// handles it once, also where those that come first fail.
func TestINB01_CopiesAtOnce(t *testing.T) {
	const copies, consumers = 20, 4
	onAll(t, func(t *testing.T, db *sql.DB, in *inbox.Inbox) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()
		db.SetMaxOpenConns(copies * consumers)
		for _, fail := range []int64{0, 3} {
			id := fmt.Sprint("failed ", fail)
			before := done(t, db)
			var calls, again atomic.Int64
			var all sync.WaitGroup
			for c := range consumers {
				var failed atomic.Int64
				for range copies {
					all.Go(func() {
						for { // as a broker does with what is not acknowledged
							_, err := handle(ctx, db, in, fmt.Sprint("consumer", c), id, func(*sql.Tx) error {
								calls.Add(1)
								time.Sleep(20 * time.Millisecond)
								if failed.Add(1) <= fail {
									return errors.New("as planned")
								}
								return nil
							})
							switch {
							case err == nil:
								return
							case errors.Is(err, inbox.ErrRetry):
								again.Add(1)
							case err.Error() != "as planned":
								t.Error(err)
								return
							}
						}
					})
				}
			}
			all.Wait()
			t.Logf("%d calls, %d retries", calls.Load(), again.Load())
			if n := done(t, db) - before; n != consumers || calls.Load() != consumers*(1+fail) {
				t.Errorf("%d were handled in %d calls", n, calls.Load())
			}
		}
	})
}

// An event that could not be handled is not taken for one that was, even if the transaction is
// committed all the same.
func TestFailedWorkIsNotHandled(t *testing.T) {
	onAll(t, func(t *testing.T, db *sql.DB, in *inbox.Inbox) {
		ctx := t.Context()
		wrong := errors.New("no")
		tx, err := db.Begin()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := in.Once(ctx, tx, "billing", "a", func() error { return wrong }); !errors.Is(err, wrong) {
			t.Errorf("got %v", err)
		}
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		if repeated, err := handle(ctx, db, in, "billing", "a", nothing); err != nil || repeated {
			t.Errorf("repeated %v, %v", repeated, err)
		}
	})
}

func TestForgetAndClean(t *testing.T) {
	onAll(t, func(t *testing.T, db *sql.DB, in *inbox.Inbox) {
		ctx := t.Context()
		must := func(want bool, ids ...string) {
			t.Helper()
			for _, id := range ids {
				if repeated, err := handle(ctx, db, in, "billing", id, nothing); err != nil || repeated != want {
					t.Errorf("%s: repeated %v, %v", id, repeated, err)
				}
			}
		}
		must(false, "a", "b", "c")
		if err := in.Forget(ctx, db, "billing", "a", "b"); err != nil {
			t.Fatal(err)
		}
		must(false, "a", "b")
		must(true, "c")
		if n, err := in.Clean(ctx, db, time.Hour); n != 0 || err != nil {
			t.Errorf("%d deleted, %v", n, err)
		}
		// More than a lot are old.
		ids := make([]string, 6000)
		for i := range ids {
			ids[i] = fmt.Sprintf("('old', '%d')", i)
		}
		if _, err := db.Exec(`insert into inbox_events (consumer, event_id) values ` + strings.Join(ids, ",")); err != nil {
			t.Fatal(err)
		}
		older := `update inbox_events set handled_at = handled_at - interval '2' hour where consumer = 'old'`
		if strings.Contains(t.Name(), "sqlite") {
			older = `update inbox_events set handled_at = handled_at - 7200000000 where consumer = 'old'`
		}
		if _, err := db.Exec(older); err != nil {
			t.Fatal(err)
		}
		if n, err := in.Clean(ctx, db, time.Hour); n != len(ids) || err != nil {
			t.Errorf("%d deleted, %v", n, err)
		}
		must(true, "a", "b", "c")
	})
}

func TestWrongUse(t *testing.T) {
	onAll(t, func(t *testing.T, db *sql.DB, in *inbox.Inbox) {
		for _, bad := range [][2]string{{"", "a"}, {"a", ""}, {"a", "b "}, {"a", "b\x00"}, {"a", "\xff"}, {strings.Repeat("a", 256), "a"}, {"a", strings.Repeat("é", 256)}} {
			if _, err := in.Once(t.Context(), outrider.WithoutTransaction(db), bad[0], bad[1], func() error { t.Error("called"); return nil }); err == nil {
				t.Errorf("%.20q was taken", bad)
			}
		}
		if _, err := in.Once(t.Context(), (*sql.Tx)(nil), "a", "b", nil); err == nil {
			t.Error("nil was taken")
		}
		if _, err := in.Clean(t.Context(), db, 0); err == nil {
			t.Error("all is deleted")
		}
		if _, err := db.Exec(`drop table inbox_events`); err != nil {
			t.Fatal(err)
		}
		if _, err := in.Once(t.Context(), outrider.WithoutTransaction(db), "a", "b", nil); !strings.Contains(outrider.Hint(err), "outrider migrate up --set inbox") {
			t.Errorf("%v, hint %q", err, outrider.Hint(err))
		}
	})
	if _, err := inbox.NewWithConfig(inbox.Config{Dialect: 0}); err == nil {
		t.Error("no dialect was taken")
	}
}

// Where transactions see one snapshot, a copy that was committed meanwhile is told as a conflict.
func TestThroughPgxAndRepeatableRead(t *testing.T) {
	ctx := t.Context()
	dsn := testdb.Postgres(t)
	db, err := sql.Open("pgx", dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := migrate.Up(ctx, db, migrate.Options{Dialect: outrider.Postgres, Set: migrate.Inbox}); err != nil {
		t.Fatal(err)
	}
	in, err := inbox.NewWithConfig(inbox.Config{Dialect: outrider.Postgres})
	if err != nil {
		t.Fatal(err)
	}
	conn, err := pgx.Connect(ctx, dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(context.WithoutCancel(ctx))
	once := func(between func()) (repeated bool, err error) {
		err = pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{IsoLevel: pgx.RepeatableRead}, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, `select count(*) from inbox_events`); err != nil {
				return err
			}
			between()
			repeated, err = in.Once(ctx, outriderpgx.Tx(tx), "billing", "a", func() error { return nil })
			return err
		})
		return repeated, err
	}
	_, err = once(func() {
		if _, err := in.Once(ctx, outrider.WithoutTransaction(db), "billing", "a", func() error { return nil }); err != nil {
			t.Fatal(err)
		}
	})
	if !errors.Is(err, inbox.ErrRetry) {
		t.Errorf("got %v, want ErrRetry", err)
	}
	if repeated, err := once(func() {}); err != nil || !repeated {
		t.Errorf("repeated %v, %v", repeated, err)
	}
}
