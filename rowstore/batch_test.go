package rowstore_test

import (
	"context"
	"database/sql"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// onServers runs a test on each database that has batches.
func onServers(t *testing.T, f func(t *testing.T, l *proxiedLease)) {
	t.Helper()
	t.Parallel()
	onKinds(t, serverKinds, func(t *testing.T, db *database) {
		l := newProxiedLease(t, db, eventsIn("UTC"))
		l.commit(l.started("first"), store.Published, nil) // the first settlement queries the catalog, so it is not a batch
		l.db.exec(t, `delete from outbox_events`)
		l.db.exec(t, `delete from outbox_row_deliveries`)
		f(t, l)
	})
}

// wantStatuses checks the status of each row, in the order of insertion.
func (l *proxiedLease) wantStatuses(want string) {
	l.t.Helper()
	list := `string_agg(status, ' ' order by created_at)`
	if l.db.dialect == outrider.MySQL {
		list = `group_concat(status order by created_at separator ' ')`
	}
	if got := l.db.text(l.t, `select `+list+` from outbox_events`); got != want {
		l.t.Fatalf("the rows are %s, want %s", got, want)
	}
}

// started inserts, claims and starts rows.
func (l *proxiedLease) started(keys ...string) *store.Claim {
	l.t.Helper()
	l.insert(keys...)
	c := l.claim(keys...)
	l.commit(nil, 0, c)
	return c
}

func (l *proxiedLease) wantCommitError(want error, settle, start *store.Claim) {
	l.t.Helper()
	if err := l.session.Commit(l.t.Context(), l.params(settle, store.Published, start)); !errors.Is(err, want) {
		l.t.Fatalf("Commit returned %v, want %v", err, want)
	}
}

func TestTentativeClaimOfATakenRowIsStale(t *testing.T) {
	onServers(t, func(t *testing.T, l *proxiedLease) {
		sent := l.started("sent")
		l.insert("taken", "free")
		stale := l.claim("taken", "free")
		l.db.exec(t, `update outbox_events set status = 'PUBLISHING', locked_by = 'other' where event_key = 'taken'`)
		l.wantCommitError(store.ErrStaleClaim, sent, stale)
		l.wantStatuses("PUBLISHING PUBLISHING PENDING")

		l.commit(sent, store.Published, nil)
		l.session.Forget(stale)
		l.claim("free")
		l.wantStatuses("PUBLISHED PUBLISHING PUBLISHING") // marked before its start
	})
}

func TestTentativeClaimDoesNotWaitForALockedRow(t *testing.T) {
	onServers(t, func(t *testing.T, l *proxiedLease) {
		l.insert("locked", "locked", "free")
		stale := l.claim("locked", "locked", "free")
		tx := l.lock(stale.Records[0].Row)
		defer tx.Rollback()
		l.wantCommitError(store.ErrStaleClaim, nil, stale)
		l.session.Forget(stale)
		l.commit(nil, 0, l.claim("free"))
		l.wantStatuses("PENDING PENDING PUBLISHING")
	})
}

func (l *proxiedLease) lock(row string) *sql.Tx {
	l.t.Helper()
	tx, err := l.db.BeginTx(l.t.Context(), nil)
	if err == nil {
		_, err = tx.Exec(`update outbox_events set retry_count = 1 where id = '` + row + `'`)
	}
	if err != nil {
		l.t.Fatal(err)
	}
	return tx
}

func TestBatchDoesNotCompleteAChangedRow(t *testing.T) {
	onServers(t, func(t *testing.T, l *proxiedLease) {
		sent := l.started("changed", "same")
		l.db.exec(t, `update outbox_events set payload = '{"n": 2}' where event_key = 'changed'`)
		l.insert("next")
		l.commit(sent, store.Published, l.claim("next"))
		l.wantStatuses("PENDING PUBLISHED PUBLISHING")
		if again := l.claim("changed"); string(again.Records[0].Payload) != `{"n": 2}` {
			t.Errorf("the row is sent again as %s", again.Records[0].Payload)
		}
	})
}

func TestBatchIsFenced(t *testing.T) {
	onServers(t, func(t *testing.T, l *proxiedLease) {
		sent := l.started("a")
		l.insert("b")
		next := l.claim("b")
		l.db.exec(t, `update outbox_row_leases set epoch = epoch + 1`)
		l.wantCommitError(store.ErrFenced, sent, next)
		l.wantStatuses("PUBLISHING PENDING")
	})
}

func TestBatchWithALostResponseCommitsOnce(t *testing.T) {
	onServers(t, func(t *testing.T, l *proxiedLease) {
		sent := l.started("a")
		l.insert("b")
		next := l.claim("b")
		lost := make(chan struct{})
		l.proxy.LoseAnswer(func(request []byte) bool {
			isBatch := strings.Contains(string(request), "outrider-") // the value of locked_by
			if isBatch {
				close(lost)
			}
			return isBatch
		})
		l.commit(sent, store.Published, next)
		select {
		case <-lost:
		default:
			t.Fatal("no response was lost")
		}
		l.wantStatuses("PUBLISHED PUBLISHING")
		l.commit(next, store.Published, nil)
		if got := l.db.text(t, `select count(*) from outbox_row_deliveries`); got != "2" {
			t.Errorf("two events have %s delivery records", got)
		}
	})
}

func TestClaimSeesDeliveryStateThatWasChangedByHand(t *testing.T) {
	onServers(t, func(t *testing.T, l *proxiedLease) {
		l.commit(l.started("a"), store.Failed, nil)
		l.insert("a")
		l.claim()
		l.claim()
		l.db.exec(t, `update outbox_row_exceptions set holds = 0`)
		l.session.Forget(l.claim("a"))
		l.db.exec(t, `update outbox_row_exceptions set holds = 1`)
		l.claim()
	})
}

// unclassified implements rowstore.Errors.
type unclassified struct{}

func (unclassified) Answered(error) bool     { return false }
func (unclassified) InTheWay(error) bool     { return false }
func (unclassified) Explain(err error) error { return err }

func TestBatchThatArrivesAfterItWasGivenUpFails(t *testing.T) {
	t.Parallel()
	db := onPostgres(t)
	db.exec(t, eventsDDL)
	var arrive func() error
	s, err := rowstore.Open(t.Context(), rowstore.Config{Dialect: db.dialect, Pool: db.DB, Aside: db.DB, Errors: unclassified{}, Table: eventsIn("UTC"),
		Pipeline: func(_ context.Context, _ *sql.Conn, statements []string, args [][]any) error {
			arrive = func() error { _, err := db.Exec(statements[0], args[0]...); return err }
			return io.ErrUnexpectedEOF
		}})
	if err != nil {
		t.Fatal(err)
	}
	l := &proxiedLease{t: t, db: db}
	l.join(s)
	l.insert("a")
	c := l.claim("a")
	tx := l.lock(c.Records[0].Row) // the second attempt then writes nothing
	defer tx.Rollback()
	l.wantCommitError(store.ErrStaleClaim, nil, c)
	if err := arrive(); err == nil || !strings.Contains(err.Error(), "outrider: rows have changed") {
		t.Errorf("the fence of the late batch returned %v", err)
	}
}
