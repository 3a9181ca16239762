package migrate_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/migrate"
)

func TestFingerprintWithSmallGroupConcatLimit(t *testing.T) {
	onMySQL(t, func(t *testing.T, dsn string) {
		db := openMySQL(t, dsn)
		db.SetMaxOpenConns(1)
		if _, err := db.Exec("set session group_concat_max_len = 1024"); err != nil {
			t.Fatal(err)
		}
		mustUp(t, db, my)
		mustCheck(t, db, my)

		if _, err := db.Exec("update outbox_migrations set fingerprint = left(fingerprint, 1024)"); err != nil {
			t.Fatal(err)
		}
		if err := migrate.Check(t.Context(), db, my); err == nil || errors.Is(err, migrate.ErrDrift) || !strings.Contains(err.Error(), "cannot parse") {
			t.Errorf("truncated fingerprint: %v", err)
		}
	})
}
