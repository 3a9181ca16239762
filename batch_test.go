package outrider

import (
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/vectors"
)

type scriptedRows struct{ rest [][]any }

func (r *scriptedRows) Columns() []string {
	if len(r.rest) == 0 {
		return nil
	}
	return make([]string, len(r.rest[0]))
}

func (*scriptedRows) Close() error { return nil }

func (r *scriptedRows) Next(dest []driver.Value) error {
	if len(r.rest) == 0 {
		return io.EOF
	}
	for i, value := range r.rest[0] {
		dest[i] = value
	}
	r.rest = r.rest[1:]
	return nil
}

// scriptedTx has the methods by which an Outbox recognizes a transaction.
type scriptedTx struct{ *sql.Conn }

func (scriptedTx) Commit() error { return nil }

type batchVector struct {
	Name, Call, Error, Refused string
	Config                     vectorConfig
	Batch, Parent              vectors.Text
	Then                       *vectorRow
	Members                    []vectorRow
	Statements                 []scriptedStatement
	Returns                    any
}

// call returns the result in the form of a decoded vector.
func (c batchVector) call(t *testing.T, db Execer) (any, error) {
	t.Helper()
	o, batch := newOutbox(t, c.Config.config()), Batch{Name: string(c.Batch), Parent: string(c.Parent)}
	if c.Then != nil {
		batch.Then = new(c.Then.task())
	}
	var members []Task
	for _, m := range c.Members {
		members = append(members, m.task())
	}
	switch c.Call {
	case "add":
		n, err := o.AddBatch(t.Context(), db, batch, members...)
		return float64(n), err
	case "addTo":
		n, err := o.AddToBatch(t.Context(), db, batch.Name, members...)
		return float64(n), err
	case "enqueue":
		n, err := o.AddTasks(t.Context(), db, members...)
		return float64(n), err
	case "cancel":
		return o.CancelBatch(t.Context(), db, batch.Name)
	}
	s, found, err := o.FindBatch(t.Context(), db, batch.Name)
	if !found {
		return nil, err
	}
	return map[string]any{"state": string(s.State), "thenId": s.ThenID, "total": float64(s.Total), "pending": float64(s.Pending), "running": float64(s.Running),
		"completed": float64(s.Completed), "failed": float64(s.Failed), "canceled": float64(s.Canceled)}, err
}

func TestBatchVectors(t *testing.T) {
	t.Parallel()
	for _, c := range vectors.Load[struct{ Cases []batchVector }](t, ".", "batches.json").Cases {
		s := &script{t: t, rest: c.Statements}
		db := sql.OpenDB(s)
		conn, err := db.Conn(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		got, err := c.call(t, scriptedTx{conn})
		want := map[string]error{"exists": ErrBatchExists, "closed": ErrBatchClosed, "uniqueTaken": ErrUniqueTaken}[c.Error]
		switch field := strings.ToLower(strings.TrimSuffix(c.Refused, "Key")); {
		case field != "" && !strings.Contains(strings.ToLower(fmt.Sprint(err)), field):
			t.Errorf("%s: %s is not refused: %v", c.Name, c.Refused, err)
		case field == "" && (!errors.Is(err, want) || err == nil && !reflect.DeepEqual(got, c.Returns)):
			t.Errorf("%s: got %v, %v", c.Name, got, err)
		}
		if err = errors.Join(conn.Close(), db.Close()); err != nil || len(s.rest) > 0 {
			t.Errorf("%s: %d statements did not run: %v", c.Name, len(s.rest), err)
		}
	}
}
