package myconvert_test

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
)

// outbox is a database with the row layout.
type outbox struct {
	*sql.DB
	t   *testing.T
	dsn string
}

func onEachServer(t *testing.T, test func(*testing.T, *outbox)) {
	t.Helper()
	t.Parallel()
	databases := map[string]func(testing.TB) string{"MySQL": testdb.MySQL, "MariaDB": testdb.MariaDB}
	for _, name := range testkit.Variants(t, "MySQL", "MariaDB") {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := &outbox{t: t, dsn: databases[name](t)}
			o.DB = must(mystore.OpenDB(o.dsn))
			t.Cleanup(func() { o.Close() })
			must(migrate.Up(t.Context(), o.DB, options(migrate.Stream)))
			test(t, o)
		})
	}
}

func options(set migrate.Set) migrate.Options {
	return migrate.Options{Dialect: outrider.MySQL, Set: set}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(fmt.Sprintf("%v; hint: %s", err, outrider.Hint(err)))
	}
	return value
}

func (o *outbox) exec(query string, args ...any) {
	o.t.Helper()
	if _, err := o.Exec(query, args...); err != nil {
		o.t.Fatalf("%s: %v", query, err)
	}
}

func (o *outbox) value(query string) (value string) {
	o.t.Helper()
	if err := o.QueryRow(query).Scan(&value); err != nil {
		o.t.Fatalf("%s: %v", query, err)
	}
	return value
}

// insertSQL adds an event without an ID. Its arguments are the key and the type.
const insertSQL = `insert into outbox_events (aggregate_type, aggregate_id, event_key, event_type, payload) values ('a', 'a', ?, ?, '{}')`

// add inserts events. Each name is the event's type, and its part before the dash is the key.
func (o *outbox) add(names ...string) {
	o.t.Helper()
	for _, name := range names {
		key, _, _ := strings.Cut(name, "-")
		o.exec(insertSQL, key, name)
	}
}

func (o *outbox) layout() migrate.Layout { return must(migrate.ReadLayout(o.t.Context(), o.DB)) }

func (o *outbox) convert(destinations ...string) (migrate.Conversion, error) {
	return migrate.Convert(o.t.Context(), o.DB, migrate.ConvertOptions{Destinations: destinations, SettleTimeout: time.Minute})
}
