package migrate_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

func TestMissingGrantIsNotDrift(t *testing.T) {
	onMySQL(t, func(t *testing.T, dsn string) {
		owner, rows := openMySQL(t, dsn), migrate.Options{Dialect: outrider.MySQL, Set: migrate.Rows}
		mustUp(t, owner, rows)
		run := func(statement string) {
			if _, err := owner.Exec(statement); err != nil {
				t.Fatalf("%s: %v", statement, err)
			}
		}
		name := testdb.DatabaseName(t, dsn)
		user := "hidden" + name[len(name)-12:]
		run("create user " + user + " identified by 'pw'")
		defer run("drop user " + user)
		for table := range strings.FieldsSeq("migrations row_sources row_leases row_relays row_claims row_exceptions row_done") {
			run("grant select on outbox_" + table + " to " + user)
		}
		relay := openMySQL(t, strings.Replace(dsn, "//root@", "//"+user+":pw@", 1))
		err := migrate.Check(t.Context(), relay, rows)
		if err == nil || errors.Is(err, migrate.ErrDrift) || !strings.HasSuffix(err.Error(), "SELECT on outbox_row_rates") {
			t.Fatalf("without the grant: %v", err)
		}
		grant, _, _ := strings.Cut(outrider.Hint(err), ";")
		run(grant)
		mustCheck(t, relay, rows)

		run("drop table outbox_row_rates")
		if err := migrate.Check(t.Context(), relay, rows); !errors.Is(err, migrate.ErrDrift) {
			t.Errorf("without the table: %v", err)
		}
	})
}
