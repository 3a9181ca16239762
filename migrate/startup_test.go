package migrate_test

import (
	"crypto/rand"
	"database/sql"
	"errors"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

// startupDB is an empty database with the options of its set Tasks.
type startupDB struct {
	*testing.T
	db    *sql.DB
	dsn   string
	tasks migrate.Options
	// steering is the version of Tasks that adds groups. The next two are required too.
	steering int
}

func onStartupDBs(t *testing.T, names string, test func(s startupDB)) {
	t.Helper()
	t.Parallel()
	for name := range strings.FieldsSeq(names) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startupDB{T: t, tasks: migrate.Options{Dialect: outrider.MySQL, Set: migrate.Tasks}, steering: 3}
			switch name {
			case "postgres":
				s.dsn, s.tasks.Dialect, s.steering = testdb.Postgres(t), outrider.Postgres, 2
			case "sqlite":
				s.dsn, s.tasks.Dialect, s.steering = filepath.Join(t.TempDir(), "outbox.db"), outrider.SQLite, 2
			case "mysql":
				s.dsn = testdb.MySQL(t)
			case "mariadb":
				s.dsn = testdb.MariaDB(t)
			}
			s.db = s.open(s.dsn)
			test(s)
		})
	}
}

func (s startupDB) open(dsn string) *sql.DB {
	switch s.tasks.Dialect {
	case outrider.Postgres:
		return openPostgres(s.T, dsn, pgx.QueryExecModeCacheStatement)
	case outrider.MySQL:
		return openMySQL(s.T, dsn)
	default:
		return openSQLite(s.T, dsn)
	}
}

func (s startupDB) upTo(o migrate.Options, version int) {
	s.Helper()
	o.To = version
	mustUp(s.T, s.db, o)
}

// start requires a start through db to succeed, and to leave usable tables at a version.
func (s startupDB) start(db *sql.DB, o migrate.Options, version int) {
	s.Helper()
	if _, err := migrate.UpAtStartup(s.Context(), db, o); err != nil {
		s.Fatal(err)
	}
	mustCheck(s.T, s.db, o)
	s.wantVersion(o, version)
}

func (s startupDB) wantVersion(o migrate.Options, version int) {
	s.Helper()
	if state, err := migrate.Versions(s.Context(), s.db, o); err != nil || state.Version != version {
		s.Errorf("the set %s is at version %d, want %d: %v", o.Set, state.Version, version, err)
	}
}

// wantRefusal requires a start to leave the set Tasks at a version, and to name the operator's command.
func (s startupDB) wantRefusal(db *sql.DB, version int, reason string) {
	s.Helper()
	const command = "run: outrider migrate up --release 0.10.0"
	_, err := migrate.UpAtStartup(s.Context(), db, s.tasks)
	if !errors.Is(err, migrate.ErrOlder) || !strings.Contains(err.Error(), reason) || !strings.Contains(outrider.Hint(err), command) {
		s.Errorf("want %q and %q, got %v with the hint %q", reason, command, err, outrider.Hint(err))
	}
	s.wantVersion(s.tasks, version)
}

// login connects as a new user with some privileges on all existing tables.
func (s startupDB) login(privileges string) *sql.DB {
	s.Helper()
	user := "startup_" + strings.ToLower(rand.Text()[:12])
	drop := "drop user " + user
	if s.tasks.Dialect == outrider.Postgres {
		mustExec(s.T, s.db, "create user "+user+" password 'test'; grant "+privileges+" on all tables in schema public to "+user)
		drop = "drop owned by " + user + "; " + drop
	} else {
		mustExec(s.T, s.db, "create user "+user+" identified by 'test'")
		mustExec(s.T, s.db, "grant "+privileges+" on "+testdb.DatabaseName(s, s.dsn)+".* to "+user)
	}
	s.Cleanup(func() {
		if _, err := s.db.Exec(drop); err != nil {
			s.Error(err)
		}
	})
	dsn, err := url.Parse(s.dsn)
	if err != nil {
		s.Fatal(err)
	}
	dsn.User = url.UserPassword(user, "test")
	return s.open(dsn.String())
}

func TestStartupStopsAtThePreviousRelease(t *testing.T) {
	onStartupDBs(t, "postgres mysql mariadb sqlite", func(s startupDB) {
		stream := map[outrider.Dialect]int{outrider.Postgres: 5, outrider.MySQL: 4, outrider.SQLite: 4}[s.tasks.Dialect]
		for set, previous := range map[migrate.Set]int{migrate.Stream: stream, migrate.Rows: 3, migrate.Tasks: s.steering + 2, migrate.Ops: 7} {
			o := migrate.Options{Dialect: s.tasks.Dialect, Set: set}
			s.upTo(o, 1)
			s.start(s.db, o, previous)
			s.start(s.db, o, previous)
			mustUp(s.T, s.db, o)
			versions, err := migrate.Versions(s.Context(), s.db, o)
			if err != nil {
				s.Fatal(err)
			}
			s.start(s.db, o, versions.Newest)
		}
	})
}

func TestStartupLeavesALargeTable(t *testing.T) {
	onStartupDBs(t, "postgres mysql mariadb sqlite", func(s startupDB) {
		s.upTo(s.tasks, 1)
		mustExec(s.T, s.db, "insert into outbox_tasks (task_type) values ('T')")
		for range 16 {
			mustExec(s.T, s.db, "insert into outbox_tasks (task_type) select task_type from outbox_tasks")
		}
		for version := 1; version < s.steering+2; version++ {
			s.upTo(s.tasks, version)
			s.wantRefusal(s.db, version, "outbox_tasks is large")
		}
		s.upTo(s.tasks, s.steering+2)
		s.start(s.db, s.tasks, s.steering+2)
	})
}

func TestStartupAddsMatchesToALargePublishedOutbox(t *testing.T) {
	onStartupDBs(t, "postgres", func(s startupDB) {
		s.upTo(pg, 4)
		mustExec(s.T, s.db, `insert into outbox_events (aggregate_type, aggregate_id, event_type) select 'a', n, 'T' from generate_series(0, 50000) n;
			create publication copy for table outbox_events`)
		s.start(s.db, pg, 5)
	})
}

func TestStartupLeavesFewLargeTasks(t *testing.T) {
	onStartupDBs(t, "mariadb sqlite", func(s startupDB) {
		s.upTo(s.tasks, s.steering-1)
		for range 65 {
			mustExec(s.T, s.db, "insert into outbox_tasks (task_type, payload) values ('T', ?)", make([]byte, 1<<20))
		}
		if s.tasks.Dialect == outrider.MySQL {
			mustExec(s.T, s.db, "analyze table outbox_tasks")
		}
		s.wantRefusal(s.db, s.steering-1, "outbox_tasks is large")
	})
}

func TestStartupLeavesAPublishedTable(t *testing.T) {
	onStartupDBs(t, "postgres", func(s startupDB) {
		s.tasks.Schema = "Own"
		s.upTo(s.tasks, 1)
		mustExec(s.T, s.db, `create publication copy for table "Own".outbox_tasks`)
		s.wantRefusal(s.db, 1, "a publication includes")
		mustExec(s.T, s.db, `drop publication copy`)
		s.start(s.db, s.tasks, 4)
	})
}

func TestStartupGivesUpBesideALongTransaction(t *testing.T) {
	onStartupDBs(t, "postgres mysql", func(s startupDB) {
		s.upTo(s.tasks, s.steering-1)
		tx, err := s.db.BeginTx(s.Context(), nil)
		if err != nil {
			s.Fatal(err)
		}
		defer tx.Rollback()
		if _, err := tx.ExecContext(s.Context(), "insert into outbox_tasks (task_type) values ('T')"); err != nil {
			s.Fatal(err)
		}
		s.wantRefusal(s.db, s.steering-1, "timeout")
	})
}

func TestStartupWithoutTheOwnersPrivileges(t *testing.T) {
	onStartupDBs(t, "postgres mysql mariadb", func(s startupDB) {
		rows := migrate.Options{Dialect: s.tasks.Dialect, Set: migrate.Rows}
		s.upTo(s.tasks, 1)
		s.upTo(rows, 1)
		db := s.login("select, insert, update, delete")
		s.wantRefusal(db, 1, "is required")
		if s.tasks.Dialect == outrider.MySQL {
			s.wantRefusal(s.login("select, alter, create"), 1, "outbox_migrations")
		}

		_, err := migrate.UpAtStartup(s.Context(), db, rows)
		if !errors.Is(err, migrate.ErrOlder) || !strings.HasSuffix(outrider.Hint(err), "run: outrider migrate up --release 0.10.0 --db DSN") {
			s.Errorf("with a required migration: %v, hint %q", err, outrider.Hint(err))
		}
		s.upTo(rows, 3)
		s.start(db, rows, 3)
	})
}

// MySQL commits each statement of a migration, so a failed one can be partly applied.
func TestStartupContinuesAfterAPartOfAMigration(t *testing.T) {
	onStartupDBs(t, "mysql mariadb", func(s startupDB) {
		s.upTo(s.tasks, s.steering)
		mustExec(s.T, s.db, "delete from outbox_migrations where version = 3")
		mustExec(s.T, s.db, "drop index outbox_tasks_ready_idx on outbox_tasks")
		s.wantRefusal(s.login("select, insert"), 2, "denied")
		s.start(s.db, s.tasks, s.steering+2)
	})
}
