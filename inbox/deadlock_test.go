package inbox_test

import (
	"errors"
	"fmt"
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
