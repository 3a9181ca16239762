package outrider

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/vectors"
)

type scriptedStatement struct {
	SQL    string
	Args   []any
	Result *int64
	Rows   [][]any // of a query that returns more than a row ID
}

// script is a database that expects statements in order.
type script struct {
	driver.Conn
	t    *testing.T
	rest []scriptedStatement
}

func (s *script) Connect(context.Context) (driver.Conn, error) { return s, nil }
func (*script) Driver() driver.Driver                          { return nil }
func (*script) Close() error                                   { return nil }

func (s *script) next(query string, args []driver.NamedValue) (*int64, error) {
	if len(s.rest) == 0 || s.rest[0].SQL != query || len(s.rest[0].Args) != len(args) {
		return nil, errors.New("unexpected statement " + query)
	}
	want := s.rest[0]
	s.rest = s.rest[1:]
	for i, arg := range args {
		if got := vectorArg(s.t, arg.Value, want.Args[i]); !reflect.DeepEqual(got, want.Args[i]) {
			s.t.Errorf("argument %d of %s is %#v, want %#v", i+1, query, got, want.Args[i])
		}
	}
	return want.Result, nil
}

func (s *script) ExecContext(_ context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	n, err := s.next(query, args)
	if err != nil {
		return nil, err
	}
	return driver.RowsAffected(*n), nil
}

func (s *script) QueryContext(_ context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	if len(s.rest) > 0 && s.rest[0].Rows != nil {
		rows := &scriptedRows{s.rest[0].Rows}
		_, err := s.next(query, args)
		return rows, err
	}
	id, err := s.next(query, args)
	return &idRow{id}, err
}

type idRow struct{ id *int64 }

func (*idRow) Columns() []string { return []string{"id"} }
func (*idRow) Close() error      { return nil }

func (r *idRow) Next(dest []driver.Value) error {
	if r.id == nil {
		return io.EOF
	}
	dest[0], r.id = *r.id, nil
	return nil
}

func TestChangeVectors(t *testing.T) {
	t.Parallel()
	file := vectors.Load[struct {
		Changes []struct {
			Name, Call, Refused string
			Config              vectorConfig
			Task                vectorRow
			Statements          []scriptedStatement
			Returns             bool
		}
	}](t, ".", "statements.json")
	for _, c := range file.Changes {
		s := &script{t: t, rest: c.Statements}
		db := sql.OpenDB(s)
		conn, err := db.Conn(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		o, task := newOutbox(t, c.Config.config()), c.Task.task()
		var got bool
		switch c.Call {
		case "cancel":
			got, err = o.CancelTask(t.Context(), conn, task.Type, task.Unique)
		case "stop":
			got, err = o.StopTaskByKey(t.Context(), conn, task.Type, task.Unique)
		case "stopById":
			got, err = o.StopTask(t.Context(), conn, task.ID)
		case "move":
			got, err = o.MoveTask(t.Context(), conn, task.Type, task.Unique, Due{AvailableAt: task.AvailableAt, Delay: task.Delay})
		default:
			got, err = o.ReplaceTask(t.Context(), conn, task)
		}
		var refused *EventError
		if errors.As(err, &refused) && strings.EqualFold(refused.Field, strings.TrimSuffix(c.Refused, "Key")) {
			err = nil
		} else if c.Refused != "" {
			t.Errorf("%s: %s is not refused", c.Name, c.Refused)
		}
		if err = errors.Join(err, conn.Close(), db.Close()); err != nil || got != c.Returns || len(s.rest) > 0 {
			t.Errorf("%s: got %t, %v; %d statements did not run", c.Name, got, err, len(s.rest))
		}
	}
}

func TestChangeOnMySQLNeedsQueries(t *testing.T) {
	t.Parallel()
	db := &statementLog{}
	_, err := newOutbox(t, Config{Dialect: MySQL}).ReplaceTask(t.Context(), db, Task{Type: "T", Unique: "k"})
	if err == nil || !strings.Contains(err.Error(), "QueryContext") || len(db.queries) > 0 {
		t.Errorf("%d statements, error %v", len(db.queries), err)
	}
}
