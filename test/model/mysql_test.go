package model

import (
	"context"
	"database/sql"
	"errors"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/storetest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/store"
)

func TestMySQL(t *testing.T) {
	parallelIfLong(t)
	t.Run("MySQL", func(t *testing.T) { walk(t, testkit.Form("3", "12"), onMySQL(t, testdb.MySQL(t))) })
	t.Run("MariaDB", func(t *testing.T) {
		skipInShortForm(t, "TestMySQL/MySQL")
		walk(t, "12", onMySQL(t, testdb.MariaDB(t)))
	})
}

// onMySQL makes subjects on one database, emptied between runs. As on PostgreSQL what
// waits for some time is brought nearer.
func onMySQL(t *testing.T, dsn string) maker {
	t.Helper()
	db, err := mystore.OpenDB(dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	if _, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.MySQL}); err != nil {
		t.Fatal(err)
	}
	s, err := mystore.Open(t.Context(), mystore.Config{DSN: dsn})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	m := &mysqlDB{db, `select is_used_lock(concat('outrider.', relay)) from outbox_relays where name = ?`}
	return func(t testing.TB) *subject {
		for _, table := range []string{"outbox_events", "outbox_sources", "outbox_leases", "outbox_relays", "outbox_claims", "outbox_exceptions"} {
			m.exec(t, `truncate `+table) // what has no key goes by its id: that begins anew, too
		}
		sub := m.subject(s, m.advance)
		sub.onlyReads = true
		return sub
	}
}

type mysqlDB struct {
	*sql.DB
	lockQuery string // selects the connection that holds the lock of the relay with a given name
}

func (m *mysqlDB) subject(s store.Store, advance func(testing.TB, time.Duration)) *subject {
	var losing loser
	return &subject{Store: s, begin: m.begin, kill: m.kill, advance: advance, lazy: ttl/3 + time.Minute, loseAny: true,
		lose: func(s store.Session) { losing = s.(loser); losing.LoseAnswer(true) },
		calm: func() {
			if losing != nil {
				losing.LoseAnswer(false)
			}
		}}
}

func (m *mysqlDB) exec(t testing.TB, query string, args ...any) {
	t.Helper()
	if _, err := m.ExecContext(context.Background(), query, args...); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
}

// kill ends the connection that holds a session's lock.
func (m *mysqlDB) kill(t testing.TB, _ store.Session, name string) {
	t.Helper()
	id := m.lockHolder(t, name)
	if !id.Valid {
		return
	}
	m.exec(t, `kill ?`, id.Int64)
	// KILL only sets a flag. The connection's thread releases the lock later.
	testkit.Until(t, "the killed connection of "+name+" to release its lock", func() bool { return m.lockHolder(t, name) != id })
}

// lockHolder returns the ID of the connection that holds a session's lock, if any.
func (m *mysqlDB) lockHolder(t testing.TB, name string) (id sql.NullInt64) {
	t.Helper()
	err := m.QueryRowContext(context.Background(), m.lockQuery, name).Scan(&id)
	if err != nil && !errors.Is(err, sql.ErrNoRows) { // without a row it has been given up already
		t.Fatal(err)
	}
	return id
}

func (m *mysqlDB) advance(t testing.TB, d time.Duration) {
	t.Helper()
	for _, what := range []string{
		`outbox_events set available_at = available_at - ? where available_at is not null`,
		`outbox_exceptions set due_at = due_at - ? where due_at <> 0`,
		`outbox_relays set expires_at = expires_at - ?`,
		`outbox_relays set gone_at = greatest(1, gone_at - ?) where gone_at > 0`,
	} {
		m.exec(t, `update `+what, d.Microseconds())
	}
}

func (m *mysqlDB) begin(t testing.TB) storetest.Tx {
	t.Helper()
	tx, err := m.BeginTx(context.Background(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return sqlTx{tx, outrider.Config{Dialect: outrider.MySQL}}
}
