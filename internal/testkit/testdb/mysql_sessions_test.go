package testdb

import (
	"fmt"
	"strings"
	"testing"
)

func TestCleanupSparesSessionsThatReadTheCatalog(t *testing.T) {
	t.Parallel()
	finished := DatabaseName(t, MariaDB(t))
	db, err := openMySQL(MariaDB(t))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	slowToParse := "0 in (1" + strings.Repeat(", 1", 5000) + ")"
	for _, statement := range []string{
		"create table %s.orders (n int)",
		"create trigger %[1]s.fill before insert on %[1]s.orders for each row set new.n = " + slowToParse,
		"create view %s.report as select " + slowToParse + " as n",
	} {
		if _, err := db.ExecContext(t.Context(), fmt.Sprintf(statement, finished)); err != nil {
			t.Fatal(err)
		}
	}

	read := make(chan error, 1)
	go func() {
		const catalog = `do (select count(*) from information_schema.triggers where event_object_schema = '%[1]s'),
			(select count(*) from information_schema.columns where table_schema = '%[1]s')`
		var err error
		for i := 0; i < 100 && err == nil; i++ {
			_, err = db.ExecContext(t.Context(), fmt.Sprintf(catalog, finished))
		}
		read <- err
	}()
	for len(read) == 0 {
		if err := endMySQLSessions(t.Context(), db, finished); err != nil {
			t.Fatal(err)
		}
	}
	if err := <-read; err != nil {
		t.Errorf("the session of another database: %v", err)
	}
}
