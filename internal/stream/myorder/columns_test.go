package myorder_test

import (
	"testing"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// withoutVariables skips the query of a variable that only MySQL has.
type withoutVariables struct{ sqldb.Querier }

func (withoutVariables) Row([]any, string, ...any) error { return nil }

// Like Percona Server, MariaDB appends a column to the process list.
func TestProcessListWithMoreColumns(t *testing.T) {
	t.Parallel()
	o := newOutbox(t, testdb.MariaDB(t))
	g := o.newGate()
	wait := o.background(o.session(), "do "+g.pass)
	o.untilState("User lock")
	if n, err := myorder.ShowRunning(withoutVariables{o.q}); n == 0 || err != nil {
		t.Errorf("%d running statements: %v", n, err)
	}
	g.open()
	wait()
}

func TestTableOptionsBeforeTheEngine(t *testing.T) {
	bothServers(t, func(t *testing.T, o *outbox) {
		o.exec("alter table outbox_events comment 'ENGINE=x AUTO_INCREMENT=1' /*!80000 , tablespace innodb_file_per_table */")
		o.wantNext(o.exec(insertOne))
		o.must(o.seq.Check(t.Context()))
	})
}
