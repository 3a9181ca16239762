package inbox_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/inbox"
)

// MySQL rolls back the victim of a deadlock, so a DELETE would remove another transaction's record.
func TestNothingIsDeletedAfterDeadlock(t *testing.T) {
	t.Parallel()
	in := newInbox(t, inbox.Config{Dialect: outrider.MySQL})
	for number, want := range map[uint16]int{1213: 1, 1205: 2} {
		var log statementLog
		failure := fmt.Errorf("charge the order: %w", &mysql.MySQLError{Number: number})
		if _, err := in.Once(t.Context(), &log, "billing", "a", func() error { return failure }); !errors.Is(err, failure) || len(log) != want {
			t.Errorf("error %d: got %v and the statements %q, want %d statements", number, err, log, want)
		}
	}
}

// abortedByGalera fails each DELETE, like a transaction that another node has aborted during the work.
type abortedByGalera struct{}

func (abortedByGalera) ExecContext(_ context.Context, query string, _ ...any) (sql.Result, error) {
	if strings.HasPrefix(query, "delete") {
		return nil, &mysql.MySQLError{Number: 1213}
	}
	return driver.RowsAffected(1), nil
}

func TestFailedWorkDoesNotHideAConflict(t *testing.T) {
	t.Parallel()
	failure := errors.New("declined")
	_, err := newInbox(t, inbox.Config{Dialect: outrider.MySQL}).Once(t.Context(), abortedByGalera{}, "billing", "a", func() error { return failure })
	if !errors.Is(err, failure) || !errors.Is(err, inbox.ErrRetry) || !errors.Is(err, &mysql.MySQLError{Number: 1213}) {
		t.Errorf("got %v, want the work's error, ErrRetry and error 1213", err)
	}
}
