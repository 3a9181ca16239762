package outrider

import (
	"database/sql"
	"errors"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/vectors"
)

func TestLookupVectors(t *testing.T) {
	t.Parallel()
	file := vectors.Load[struct {
		Lookups []struct {
			Name, Refused string
			Config        vectorConfig
			Task          vectorRow
			Statements    []scriptedStatement
		}
	}](t, ".", "statements.json")
	for _, c := range file.Lookups {
		s := &script{t: t, rest: c.Statements}
		o, db, task := newOutbox(t, c.Config.config()), sql.OpenDB(s), c.Task.task()
		var found bool
		var err error
		if task.ID != "" {
			_, found, err = o.FindTask(t.Context(), db, task.ID)
		} else {
			_, found, err = o.FindTaskByKey(t.Context(), db, task.Type, task.Unique)
		}
		var refused *EventError
		if errors.As(err, &refused) && strings.EqualFold(refused.Field, strings.TrimSuffix(c.Refused, "Key")) {
			err = nil
		} else if c.Refused != "" {
			t.Errorf("%s: %s is not refused", c.Name, c.Refused)
		}
		if err = errors.Join(err, db.Close()); err != nil || found || len(s.rest) > 0 {
			t.Errorf("%s: got %t, %v; %d statements did not run", c.Name, found, err, len(s.rest))
		}
	}
}

func TestLookupNeedsQueries(t *testing.T) {
	t.Parallel()
	for want, db := range map[string]Execer{"QueryContext": &statementLog{}, "is nil": (*sql.DB)(nil)} {
		if _, _, err := newOutbox(t, Config{Dialect: Postgres}).FindTask(t.Context(), db, NewID()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
