package combined

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
)

// TestMySQLStream runs the scenario on the stream layout, which migrate up selects because the
// configuration has two destinations. Most events commit late, so their positions differ from their row IDs.
func TestMySQLStream(t *testing.T) {
	t.Parallel()
	for name, v := range map[string]variant{
		"MySQL":   {Dialect: "mysql", Archive: "table"},
		"MariaDB": {Dialect: mariadb, Archive: "jsonl"},
	} {
		v.Kind, v.Copies = native, []string{"file"}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if v.Dialect == mariadb {
				testkit.FullOnly(t, "TestMySQLStream/MySQL")
			}
			s := &scenario{deployment: newDeployment(t, v), want: states{}, commitsLate: true}
			s.runSteps()
			if n := s.lateRows(); n != 0 {
				t.Errorf("cleanup left %d rows in outbox_stream_late", n)
			}
		})
	}
}

// isLate selects the events that commit late. The first event precedes the relay, and the events
// numbered 2 keep the order of their IDs.
func (s *scenario) isLate(e event) bool {
	return s.commitsLate && len(s.want) > 0 && strings.HasSuffix(e.ref, "-1")
}

// enqueueLate commits an event after the relay has delivered one with a higher ID. That one has
// the type of a heartbeat, which the scenario's accounts omit.
func (s *scenario) enqueueLate(e event) {
	s.t.Helper()
	tx, err := s.db.connect(grants.App).BeginTx(s.t.Context(), nil)
	check(s.t, err)
	defer tx.Rollback()
	_, err = tx.Exec(s.db.insertEvent(e))
	check(s.t, err)

	before := s.lateRows()
	overtaking := event{ref: fmt.Sprint("overtaking-", len(s.want)), eventType: heartbeat}
	s.db.enqueue(overtaking)
	testkit.Eventually(s.t, func() error {
		if s.ledgerOf("file").count(overtaking.ref, accepted) == 0 {
			return fmt.Errorf("the open transaction of %s delays a later event", e.ref)
		}
		return nil
	})
	check(s.t, tx.Commit())
	testkit.Eventually(s.t, func() error {
		if s.lateRows() == before {
			return fmt.Errorf("%s has no row in outbox_stream_late", e.ref)
		}
		return nil
	})
}

func (s *scenario) lateRows() (n int) {
	check(s.t, s.db.connect(superuser).QueryRow("select count(*) from outbox_stream_late").Scan(&n))
	return n
}
