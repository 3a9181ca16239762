package archive

import (
	"context"
	"database/sql"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"iter"
	"regexp"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/archive/internal/record"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/store"
)

// Restored counts the work of a restore.
type Restored struct {
	Archives   int   `json:"archives"`
	Events     int64 `json:"events"`     // distinct events
	Duplicates int64 `json:"duplicates"` // additional copies, which were skipped
}

// Restore verifies all the named archives, and then calls yield for their events,
// newest archive first. An event that is in several of them is yielded once, with
// its latest state. Memory grows only with events in overlapping archives.
// Events can share their States, so yield must not change that map.
func (a *Archive) Restore(ctx context.Context, names []string, yield func(store.Retained) error) (Restored, error) {
	manifests, err := a.verifyAll(ctx, names)
	if err != nil {
		return Restored{}, err
	}
	return a.readDistinct(ctx, a.streamed(manifests), manifests, yield)
}

// verifyAll returns the manifests, newest first.
func (a *Archive) verifyAll(ctx context.Context, names []string) ([]Manifest, error) {
	var manifests []Manifest
	for _, name := range slices.Backward(slices.Compact(slices.Sorted(slices.Values(names)))) {
		m, err := a.verify(ctx, name)
		if err != nil {
			return nil, err
		}
		manifests = append(manifests, m)
	}
	return manifests, nil
}

// readDistinct reads the archives of manifests, which sources yields in the same order.
func (a *Archive) readDistinct(ctx context.Context, sources iter.Seq2[int, download], manifests []Manifest, yield func(store.Retained) error) (Restored, error) {
	var result Restored
	seen := map[[16]byte]bool{} // only events that can be in an unread archive
	for i, m := range sources {
		if m.err != nil {
			return result, fmt.Errorf("verify archive %s: %w", m.Name, m.err)
		}
		mayBeCopy := copyTest(m.Manifest, manifests[i+1:])
		err := m.from.read(ctx, m.Manifest, func(e store.Retained) error {
			key := identity(a.source, e)
			if seen[key] {
				result.Duplicates++
				return nil
			}
			if mayBeCopy(e) {
				seen[key] = true
			}
			result.Events++
			return yield(e)
		})
		if err != nil {
			return result, fmt.Errorf("restore archive %s: %w", m.Name, err)
		}
		result.Archives++
	}
	return result, nil
}

// copyTest returns a test for whether an event of m can also be in one of the other archives.
func copyTest(m Manifest, others []Manifest) func(store.Retained) bool {
	var byRow, byTime []*Summary // random row IDs overlap in all archives
	for i := range others {
		if s := &others[i].Summary; s.Rows.overlaps(m.Rows) {
			byRow = append(byRow, s)
			if s.Created.overlaps(m.Created) {
				byTime = append(byTime, s)
			}
		}
	}
	return func(e store.Retained) bool {
		candidates := byTime
		if e.Record.CreatedAt.IsZero() {
			candidates = byRow
		}
		if len(candidates) == 0 {
			return false
		}
		row, created := record.Escape(e.Record.Row), record.FormatTime(e.Record.CreatedAt)
		return slices.ContainsFunc(candidates, func(s *Summary) bool { return s.Created.mayContain(created) && s.Rows.mayContain(row) })
	}
}

var validTable = regexp.MustCompile(`^[a-z_][a-z0-9_]{0,62}$`)

// RestoreTable is like Restore, but inserts the events into a table, which it creates
// if necessary. Events already in the table stay unchanged, so an interrupted restore
// can be repeated. It refuses a table with another layout, such as an outbox, and
// therefore never causes delivery.
func (a *Archive) RestoreTable(ctx context.Context, names []string, db *sql.DB, dialect outrider.Dialect, table string) (Restored, error) {
	d, err := newDatabase(db, dialect)
	if err != nil {
		return Restored{}, err
	}
	if !validTable.MatchString(table) {
		return Restored{}, fmt.Errorf("%w: table is %q; expected up to 63 lowercase letters, digits and '_', not starting with a digit", ErrConfig, table)
	}
	manifests, err := a.verifyAll(ctx, names)
	if err != nil {
		return Restored{}, err
	}
	batch, err := createRestoreTable(ctx, d, table)
	if err != nil {
		return Restored{}, err
	}
	result, err := a.readDistinct(ctx, a.streamed(manifests), manifests, func(e store.Retained) error {
		key, payload := identity(a.source, e), e.Record.Payload
		e.Record.Payload = nil
		j, err := newJSONEvent(e)
		if err != nil {
			return err
		}
		metadata, err := json.Marshal(j)
		if err != nil {
			return err
		}
		return batch.add(ctx, len(payload)+len(metadata), hex.EncodeToString(key[:]), a.source, j.Row, j.ID,
			j.AggregateType, j.AggregateID, j.Type, j.CreatedAt, sql.Null[[]byte]{V: payload, Valid: payload != nil}, string(metadata))
	})
	if err != nil {
		return result, err
	}
	return result, batch.flush(ctx)
}

func createRestoreTable(ctx context.Context, d database, table string) (*inserter, error) {
	const columns = "restore_key, source, row_id, event_id, aggregate_type, aggregate_id, event_type, created_at, payload, metadata"
	quoted, text, binary, options := sqldb.For(d.dialect).Quote(table), "text", "blob", ""
	onConflict := "on conflict (restore_key) do nothing"
	switch d.dialect {
	case outrider.Postgres:
		binary = "bytea"
	case outrider.MySQL:
		text, binary, options = "longtext", "longblob", "character set utf8mb4 collate utf8mb4_bin"
		onConflict = "on duplicate key update restore_key = restore_key"
	}
	_, err := d.ExecContext(ctx, fmt.Sprintf(`create table if not exists %[1]s (
		restore_key char(32) primary key, source %[2]s not null, row_id %[2]s not null, event_id %[2]s not null,
		aggregate_type %[2]s not null, aggregate_id %[2]s not null, event_type %[2]s not null,
		created_at %[2]s not null, payload %[3]s, metadata %[2]s not null) %[4]s`, quoted, text, binary, options))
	if err != nil {
		return nil, outrider.WithHint(fmt.Errorf("create table %s: %w", table, err), "check the connection, and use a role that can create tables")
	}
	if _, err := d.ExecContext(ctx, "select "+columns+" from "+quoted+" where 1 = 0"); err != nil {
		return nil, outrider.WithHint(fmt.Errorf("cannot restore into table %s: %w", table, err), "name a new table, or one created by an earlier restore")
	}
	return &inserter{db: d, into: quoted + " (" + columns + ")", onConflict: onConflict}, nil
}
