package ledger_test

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// A writer numbers its events, and records which of them it has committed. It has keys of its own and
// runs one transaction at a time, so the events of a key must arrive in the order of their numbers.
type writer struct {
	number int
	random *rand.Rand
	goal   int // the number of events to commit

	committed []bool
}

const insertInto = `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) `

func (w *writer) write(ctx context.Context, db *sql.DB) error {
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	if w.number == 0 {
		if _, err := conn.ExecContext(ctx, `set auto_increment_increment = 3`); err != nil {
			return err
		}
	}
	// Large runs use large statements, or the inserts would take most of an hour.
	maxRows := min(max(w.goal/25, 1), 200)
	for left := w.goal; left > 0; {
		n, err := w.transact(ctx, conn, min(left, 1+w.random.IntN(1+w.random.IntN(maxRows))))
		if err != nil {
			return fmt.Errorf("writer %d: %w", w.number, err)
		}
		left -= n
	}
	return nil
}

// transact inserts events in one transaction, and returns the number that it has committed.
func (w *writer) transact(ctx context.Context, conn *sql.Conn, events int) (int, error) {
	commit := w.random.IntN(20) != 0
	statements := []string{`begin`, w.insert(events, commit)}
	if w.random.IntN(50) == 0 {
		statements = append(statements, `savepoint s`, w.insert(1, false), `rollback to s`)
	}
	for _, statement := range statements {
		if _, err := conn.ExecContext(ctx, statement); err != nil {
			return 0, err
		}
	}
	time.Sleep(w.delay())
	if !commit {
		_, err := conn.ExecContext(ctx, `rollback`)
		return 0, err
	}
	_, err := conn.ExecContext(ctx, `commit`)
	return events, err
}

// delay returns the time until the commit. The longest delays outlast several attempts to close gaps.
func (w *writer) delay() time.Duration {
	limit := 5 * time.Millisecond
	switch n := w.random.IntN(2000); {
	case n == 0:
		limit = 5 * time.Second
	case n < 60:
		limit = 300 * time.Millisecond
	}
	return time.Duration(w.random.Int64N(int64(limit)))
}

// insert returns a statement for the next events. INSERT ... SELECT reserves more IDs than it uses.
func (w *writer) insert(events int, committed bool) string {
	rows := make([]string, events)
	for i := range rows {
		serial := len(w.committed)
		rows[i] = fmt.Sprintf(`'ledger', '%d-%d', 'Entry', '%d %d'`, w.number, serial%keysPerWriter, w.number, serial)
		w.committed = append(w.committed, committed)
	}
	if w.random.IntN(20) == 0 {
		return insertInto + `select ` + strings.Join(rows, ` union all select `)
	}
	return insertInto + `values (` + strings.Join(rows, `), (`) + `)`
}
