package rowstore_test

import (
	"testing"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// In a table without delivery state, rows that precede the destination are
// excluded, and the statement from Status has only those sent.
func TestRowsBeforeStartAreExcluded(t *testing.T) {
	for name, c := range map[string]struct {
		db func(testing.TB) *database
		id string
	}{
		"Postgres": {onPostgres, `bigserial primary key`},
		"MySQL":    {onMySQL, `bigint auto_increment primary key`},
		"SQLite":   {onSQLite, `integer primary key autoincrement`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := c.db(t)
			db.exec(t, `create table log (id `+c.id+`, payload varchar(20))`)
			db.exec(t, `insert into log (payload) values ('old')`)
			s, sk := db.open(t, rowstore.Table{Name: "log", Payload: "payload"}), memsink.New(memsink.Config{})
			fromNow := func(c *relay.Config) { c.Destinations[0].FromNow = true }
			want := func(old store.State, excluded int64) store.DestinationStatus {
				t.Helper()
				db.until(t, "both rows are recorded", `select count(*) = 2 from outbox_row_done`)
				page, err := s.(store.Inspector).List(t.Context(), store.ListParams{})
				if err != nil || len(page.Entries) != 2 || page.Entries[0].State != old || page.Entries[1].State != store.Published {
					t.Fatalf("want %s and PUBLISHED, got %+v, %v", old, page, err)
				}
				status, err := s.(store.Inspector).Status(t.Context())
				if err != nil || status.Destinations[0].Excluded.N != excluded {
					t.Fatalf("want %d excluded, got %+v, %v", excluded, status, err)
				}
				return status.Destinations[0]
			}
			stop := relays(t, s, sk, fromNow)
			db.until(t, "the destination has started", `select count(*) = 1 from outbox_row_done`)
			db.exec(t, `insert into log (payload) values ('new')`)
			d := want(store.Excluded, 1)
			stop()

			db.exec(t, d.IncludeSQL)
			relays(t, s, sk, fromNow)
			want(store.Published, 0)
			if got := sk.Messages(); len(got) != 2 || string(got[1].Payload) != "old" {
				t.Errorf("sent: %+v", got)
			}
		})
	}
}
