package inbox_test

import (
	"database/sql"
	"errors"
	"log"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/inbox"
)

func TestOnceWarnsOnceOfAPool(t *testing.T) {
	defer log.SetOutput(log.Writer())
	onAll(t, func(t *testing.T, db *sql.DB, in *inbox.Inbox) {
		var logged strings.Builder
		log.SetOutput(&logged) // of slog's default logger too
		for _, id := range []string{"1", "2"} {
			if repeated, err := in.Once(t.Context(), db, "billing", id, func() error { return nil }); repeated || err != nil {
				t.Fatal(repeated, err)
			}
		}
		if strings.Count(logged.String(), "tx.Statement.ConnPool") != 1 {
			t.Errorf("want one warning:\n%s", &logged)
		}
	})
}

func TestRequireTransactionRefusesAPool(t *testing.T) {
	in, err := inbox.NewWithConfig(inbox.Config{Dialect: outrider.Postgres, RequireTransaction: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, pool := range []outrider.Execer{new(sql.DB), struct{ *sql.DB }{}} { // a statement would panic
		if _, err := in.Once(t.Context(), pool, "billing", "1", nil); !errors.Is(err, outrider.ErrNoTransaction) {
			t.Errorf("%T: %v", pool, err)
		}
	}
}
