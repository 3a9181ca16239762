package rowstore_test

import (
	"crypto/rand"
	"net/url"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// asRelay returns the database as a new role with the documented privileges of a relay.
func (db *database) asRelay(t *testing.T) (limited *database, role string) {
	t.Helper()
	role = "u" + strings.ToLower(rand.Text())
	db.exec(t, `create user `+role+db.byDialect(` password`, ` identified by`, ``)+` 'secret'`)
	t.Cleanup(func() { db.exec(t, db.byDialect(`drop owned by `+role+`; `, ``, ``)+`drop user `+role) })
	if db.dialect == outrider.MySQL {
		db.exec(t, `grant lock tables on * to `+role)
	}
	for _, table := range []string{"kept", "outbox_migrations", "outbox_row_sources", "outbox_row_exceptions",
		"outbox_row_leases", "outbox_row_relays", "outbox_row_claims", "outbox_row_done", "outbox_row_rates"} {
		db.exec(t, `grant select, insert, update, delete on `+table+` to `+role)
	}
	u, err := url.Parse(db.dsn)
	noError(t, err)
	u.User = url.UserPassword(role, "secret")
	return &database{db.DB, db.dialect, u.String()}, role
}

func TestUnreadableOverrideHoldsOnlyItsEvent(t *testing.T) {
	for name, open := range map[string]func(testing.TB) *database{"Postgres": onPostgres, "MySQL": onMySQL, "MariaDB": onMariaDB} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := open(t)
			db.exec(t, keptDDL)
			db.exec(t, `insert into kept (id, status, payload) values (1, 'PENDING', '1'), (2, 'PENDING', '2')`)
			limited, role := db.asRelay(t)
			r, owner := newManualRelay(t, limited.open(t, keptTable())), rowOperator{db.open(t, keptTable()), t, "main"}
			r.deliver(store.Failed, "1", "2")
			db.migrateOps(t)
			owner.apply(store.Redrive, "1")
			owner.apply(store.Redrive, "2", "edited")
			r.deliver(store.Published, "1")
			if held := r.only(store.Failed); !strings.Contains(held.Message, "outbox_overrides") {
				t.Errorf("the error does not name the table: %s", held.Message)
			}
			db.exec(t, `grant select on outbox_overrides to `+role)
			r.only(store.Pending)
			r.deliver(store.Published, "edited")
		})
	}
}
