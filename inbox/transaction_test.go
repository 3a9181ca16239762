package inbox_test

import (
	"database/sql"
	"errors"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/inbox"
)

func TestOnceRefusesAPool(t *testing.T) {
	onAll(t, func(t *testing.T, db *sql.DB, in *inbox.Inbox) {
		calls := 0
		for _, pool := range []outrider.Execer{db, struct{ *sql.DB }{db}} {
			if _, err := in.Once(t.Context(), pool, "billing", "1", func() error { calls++; return nil }); !errors.Is(err, outrider.ErrNoTransaction) {
				t.Errorf("%T: %v", pool, err)
			}
		}
		var records int
		if err := db.QueryRowContext(t.Context(), "select count(*) from inbox_events").Scan(&records); err != nil || records != 0 || calls != 0 {
			t.Errorf("%d records and %d calls of the work, want none: %v", records, calls, err)
		}
	})
}
