package myorder_test

import (
	"testing"

	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// On MySQL 9, information_schema.processlist fails while such a statement runs. The test is not
// parallel, because other tests read that table.
func TestStatementWithAFourByteCharacter(t *testing.T) {
	o := newOutbox(t, testdb.MySQL(t))
	g := o.newGate()
	wait := o.background(o.session(), insertInto+"values ('a', 'k', '\U0001F600'), ('a', 'k', "+g.pass+")")
	testkit.Until(o.t, "the statement waits", func() bool {
		return o.number(`select count(*) from performance_schema.threads where processlist_db = database() and processlist_state = 'User lock'`) > 0
	})
	o.must(myorder.CheckProcess(o.q))
	reserved := o.exec(insertOne) - 1
	o.wantOpen(reserved)
	g.open()
	wait()
	o.drain()
	o.wantComplete()
}
