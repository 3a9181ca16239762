package capture

import (
	"database/sql"
	"fmt"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestMariaDBTriggerCheckReadsOneDatabase(t *testing.T) {
	t.Parallel()
	const otherTriggers = 30
	pool, err := sql.Open("mysql", testdb.MySQLDriverDSN(t, testdb.MariaDB(t)))
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	pool.SetMaxOpenConns(1)
	statements := []string{"create table other (n int)"}
	for i := range otherTriggers {
		statements = append(statements, fmt.Sprintf("create trigger other%d before insert on other for each row set new.n = 1", i))
	}
	if err := execAll(t.Context(), pool, statements...); err != nil {
		t.Fatal(err)
	}

	s := &Status{State: State{Schema: testdb.DatabaseName(t, testdb.MariaDB(t)), Table: "orders", Object: "dropped"}}
	if err := (DB{DB: pool, Dialect: outrider.MySQL}).inspectMySQLTrigger(t.Context(), s); err != nil || s.Health != Lost {
		t.Fatalf("a missing trigger is %q (error %v)", s.Health, err)
	}
	var read int
	err = pool.QueryRowContext(t.Context(), "show session status like 'Handler_read_rnd_next'").Scan(new(string), &read)
	if err != nil || read >= otherTriggers {
		t.Errorf("the server has read %d rows (error %v); want fewer than another database has triggers", read, err)
	}
}
