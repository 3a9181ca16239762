package archive

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// NewTable keeps archives in outbox_archives and outbox_archive_events, which the
// migration set ops creates. For source, see Config.Source. The caller closes db.
func NewTable(db *sql.DB, dialect outrider.Dialect, source string) (*Archive, error) {
	d, err := newDatabase(db, dialect)
	if err != nil {
		return nil, err
	}
	a, err := newArchive(tableStorage{d, source}, Config{Source: source})
	if err != nil {
		return nil, err
	}
	a.format = tableFormat
	return a, nil
}

func withTableHint(err error) error {
	switch {
	case sqldb.IsTableDenied(err):
		return outrider.WithHint(err, "compare the role's privileges with the output of: outrider migrate grants")
	case sqldb.SQLState(err) == "42P01", sqldb.IsMySQLError(err, sqldb.MySQLNoSuchTable), err != nil && strings.Contains(err.Error(), "no such table"):
		return outrider.WithHint(err, "to create the archive tables, run: outrider migrate up --set ops")
	}
	return err
}

// tableStorage stores each JSON line as a row. It holds no connection between
// statements, so the code that produces or consumes events can share its pool.
type tableStorage struct {
	db     database
	source string
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

func (t tableStorage) writeData(ctx context.Context, m Manifest, write func(io.Writer) error) error {
	batch := inserter{db: t.db, into: "outbox_archive_events (archive, ordinal, event_id, event)"}
	var ordinal int64
	err := write(writerFunc(func(line []byte) (int, error) {
		id, err := eventID(line)
		if err != nil {
			return 0, err
		}
		ordinal++
		err = batch.add(ctx, len(line), m.Name, ordinal, id, strings.TrimSuffix(string(line), "\n"))
		return len(line), withTableHint(err)
	}))
	if err != nil {
		return err
	}
	return withTableHint(batch.flush(ctx))
}

// eventID decodes only the first field of a line.
func eventID(line []byte) (id string, err error) {
	err = json.NewDecoder(bytes.NewReader(bytes.TrimPrefix(line, []byte(`{"id":`)))).Decode(&id)
	return id, err
}

func (t tableStorage) writeManifest(ctx context.Context, name string, data []byte) error {
	_, err := t.db.ExecContext(ctx, t.db.bind("insert into outbox_archives (name, source, manifest) values (?, ?, ?)"), name, t.source, string(data))
	return withTableHint(err)
}

func (t tableStorage) openManifest(ctx context.Context, name string) (io.ReadCloser, error) {
	var manifest string
	err := t.db.QueryRowContext(ctx, t.db.bind("select manifest from outbox_archives where name = ? and source = ?"), name, t.source).Scan(&manifest)
	if errors.Is(err, sql.ErrNoRows) {
		return nil, fs.ErrNotExist
	}
	return io.NopCloser(strings.NewReader(manifest)), withTableHint(err)
}

func (t tableStorage) openData(ctx context.Context, m Manifest) (io.ReadCloser, error) {
	return io.NopCloser(&tableReader{ctx: ctx, db: t.db, archive: m.Name, limit: 1}), nil
}

func (t tableStorage) names(ctx context.Context) ([]string, error) { return t.namesWhere(ctx, "") }

func (t tableStorage) dataNames(ctx context.Context) ([]string, error) {
	return t.namesWhere(ctx, " and (select 1 from outbox_archive_events e where e.archive = a.name limit 1) = 1")
}

func (t tableStorage) namesWhere(ctx context.Context, condition string) ([]string, error) {
	rows, err := t.db.QueryContext(ctx, t.db.bind("select name from outbox_archives a where source = ?"+condition), t.source)
	if err != nil {
		return nil, withTableHint(err)
	}
	return sqldb.Collect(rows, sqldb.OneColumn[string])
}

func (t tableStorage) remove(ctx context.Context, m Manifest) error {
	if _, err := t.db.ExecContext(ctx, t.db.bind("delete from outbox_archives where name = ?"), m.Name); err != nil {
		return err
	}
	return t.removeEvents(ctx, m.Name)
}

// tableReader reads the rows of an archive as lines, one page at a time.
type tableReader struct {
	ctx     context.Context
	db      database
	archive string
	after   int64 // the last ordinal read
	limit   int64 // rows in the next page; follows the size of the events
	page    bytes.Buffer
}

func (r *tableReader) Read(p []byte) (int, error) {
	if r.page.Len() == 0 {
		if err := r.fetch(); err != nil {
			return 0, withTableHint(err)
		}
	}
	return r.page.Read(p)
}

func (r *tableReader) fetch() error {
	// Ordinals are consecutive. Unlike LIMIT, a range bounds the work even if the
	// planner has no statistics for the new rows.
	rows, err := r.db.QueryContext(r.ctx,
		r.db.bind("select ordinal, event from outbox_archive_events where archive = ? and ordinal > ? and ordinal <= ? order by ordinal"),
		r.archive, r.after, r.after+r.limit)
	if err != nil {
		return err
	}
	defer rows.Close()
	var n int64
	for ; r.page.Len() < batchBytes && rows.Next(); n++ {
		var line string
		if err := rows.Scan(&r.after, &line); err != nil {
			return err
		}
		r.page.WriteString(line)
		r.page.WriteByte('\n')
	}
	r.limit = min(n+n/2+1, batchRows)
	return rows.Err()
}
