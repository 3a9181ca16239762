package pglogin

import (
	"context"
	"database/sql/driver"
	"io"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// pipelined recognizes the arguments of a query from sqldb.DB.WritePipelined.
func pipelined(args []driver.NamedValue) (statements []sqldb.Statement, ok bool) {
	if len(args) == 1 {
		statements, ok = args[0].Value.([]sqldb.Statement)
	}
	return statements, ok
}

// queryAll runs statements in one round trip, and returns a result set for each read.
func queryAll(ctx context.Context, conn *pgx.Conn, statements []sqldb.Statement) (driver.Rows, error) {
	if conn.PgConn().TxStatus() == 'E' { // COMMIT would roll back without an error
		return nil, pgx.ErrTxCommitRollback
	}
	var batch pgx.Batch
	results := &resultSets{}
	for _, s := range statements {
		queued := batch.Queue(s.Query, s.Args...)
		if s.Scan != nil {
			queued.Query(func(rows pgx.Rows) error { return results.add(conn.TypeMap(), rows) })
		}
	}
	if err := conn.SendBatch(ctx, &batch).Close(); err != nil {
		return nil, err
	}
	_ = results.NextResultSet() // without a read, there is none
	return results, nil
}

// resultSets implements driver.RowsNextResultSet for rows in memory.
type resultSets struct {
	current resultSet
	later   []resultSet
}

type resultSet struct {
	columns []string
	rows    [][]driver.Value
}

func (r *resultSets) add(types *pgtype.Map, rows pgx.Rows) error {
	if err := rows.Err(); err != nil { // such rows have no description
		return err
	}
	var set resultSet
	fields := rows.FieldDescriptions()
	for _, field := range fields {
		set.columns = append(set.columns, field.Name)
	}
	for rows.Next() {
		row := make([]driver.Value, len(fields))
		for i, raw := range rows.RawValues() {
			var err error
			if row[i], err = decode(types, &fields[i], raw); err != nil {
				return err
			}
		}
		set.rows = append(set.rows, row)
	}
	r.later = append(r.later, set)
	return rows.Err()
}

func decode(types *pgtype.Map, field *pgconn.FieldDescription, raw []byte) (value driver.Value, _ error) {
	if raw == nil {
		return value, nil
	}
	if known, ok := types.TypeForOID(field.DataTypeOID); ok && field.DataTypeOID != pgtype.TextOID {
		return known.Codec.DecodeDatabaseSQLValue(types, field.DataTypeOID, field.Format, raw)
	}
	return string(raw), nil // pgx requests other types as text
}

func (r *resultSets) Columns() []string      { return r.current.columns }
func (r *resultSets) HasNextResultSet() bool { return len(r.later) > 0 }
func (*resultSets) Close() error             { return nil }

func (r *resultSets) Next(dest []driver.Value) error {
	if len(r.current.rows) == 0 {
		return io.EOF
	}
	copy(dest, r.current.rows[0])
	r.current.rows = r.current.rows[1:]
	return nil
}

func (r *resultSets) NextResultSet() error {
	if len(r.later) == 0 {
		return io.EOF
	}
	r.current, r.later = r.later[0], r.later[1:]
	return nil
}
