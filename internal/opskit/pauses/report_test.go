package pauses

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
)

// failingConnector fails every statement with its error.
type failingConnector struct{ err error }

func (c failingConnector) Connect(context.Context) (driver.Conn, error) { return nil, c.err }
func (failingConnector) Driver() driver.Driver                          { return nil }

// firstRecord ends the reporter when it logs.
type firstRecord struct {
	strings.Builder
	stop func()
}

func (r *firstRecord) Write(p []byte) (int, error) {
	r.stop()
	return r.Builder.Write(p)
}

func TestOnlyADeniedReportHasAHintAboutPrivileges(t *testing.T) {
	for failure, wantHint := range map[error]bool{
		context.DeadlineExceeded:                                false,
		errors.New("Error 1142 (42000): INSERT command denied"): true,
	} {
		db := sql.OpenDB(failingConnector{failure})
		ctx, stop := context.WithCancel(t.Context())
		log := &firstRecord{stop: stop}
		r := newReporter(Table{DB: db, Dialect: outrider.MySQL}, slog.New(slog.NewTextHandler(log, nil)))
		r.change(Report{})
		r.run(ctx)
		stop()
		db.Close()
		if got := log.String(); !strings.Contains(got, "cannot confirm pauses") || strings.Contains(got, "the role needs") != wantHint {
			t.Errorf("%v: got %s", failure, got)
		}
	}
}
