// Package override stores edits and reroutes in outbox_overrides, and applies them to records.
// The table belongs to the optional migration set ops. If it is absent, there are no overrides.
package override

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// ErrUnreadable reports an event that must not be sent, because its override cannot be read.
// The text includes the fix, because it is stored as the event's last error.
var ErrUnreadable = errors.New("the event was edited or rerouted, but the change cannot be read; grant SELECT on outbox_overrides to this role")

// Table accesses the overrides of one table of events.
type Table struct {
	Dialect outrider.Dialect
	Source  string // the name of the table of events
}

// Put replaces the overrides of those rows that have an entry in overrides. Run it in the
// transaction that changes the rows.
func (t Table) Put(ctx context.Context, c Conn, destination string, rows []string, overrides map[string]store.Override) error {
	rows = slices.DeleteFunc(slices.Clone(rows), func(row string) bool {
		_, ok := overrides[row]
		return !ok
	})
	if len(rows) == 0 {
		return nil
	}
	a, err := t.access(ctx, c)
	if err != nil {
		return fmt.Errorf("write overrides: %w", err)
	}
	if !a.exists {
		return outrider.WithHint(errors.New("table outbox_overrides does not exist or is not accessible"),
			"run outrider migrate up --set ops, and grant the privileges in docs/guides/privileges.md")
	}
	slices.Sort(rows)
	for rows = slices.Compact(rows); len(rows) > 0; {
		n, err := t.putBatch(ctx, c, destination, rows, overrides)
		if err != nil {
			return fmt.Errorf("write overrides: %w", err)
		}
		rows = rows[n:]
	}
	return nil
}

// batchBytes is the size of the content after which a statement takes no more rows.
const batchBytes = 1 << 20

// putBatch writes the overrides of the first n rows.
func (t Table) putBatch(ctx context.Context, c Conn, destination string, rows []string, overrides map[string]store.Override) (n int, err error) {
	insert := params{dialect: t.Dialect}
	var values []byte
	for size := 0; n < min(len(rows), store.MaxRows) && size < batchBytes; n++ {
		o := overrides[rows[n]]
		headers, err := json.Marshal(o.Headers)
		if err != nil {
			return 0, err
		}
		size += len(o.Payload) + len(headers)
		columns := insert.add(t.Source, rows[n], destination, o.Target, string(headers))
		payload := `null` // drivers disagree about nil and empty slices
		if len(o.Payload) > 0 {
			payload = insert.add(o.Payload)
		} else if o.Payload != nil {
			payload = `''`
		}
		values = fmt.Appendf(values, ",(%s, %s)", columns, payload)
	}
	previous := t.rows(rows[:n], &destination)
	if err := c(ctx, nil, previous.deleteSQL(), previous.args...); err != nil {
		return 0, err
	}
	return n, c(ctx, nil, `insert into outbox_overrides (source, row_id, destination, target, headers, payload) values `+string(values[1:]), insert.values...)
}

// Set holds overrides by row ID. A nil value is an override that the role cannot read.
type Set map[string]*store.Override

// Load reads the overrides of some rows. It costs one catalog query if the table is absent.
// MySQL reports the table as absent to a user without privileges on it, so the caller must
// record separately which rows have an override.
func (t Table) Load(ctx context.Context, c Conn, destination string, rows []string) (Set, error) {
	set := Set{}
	if len(rows) == 0 {
		return set, nil
	}
	a, err := t.access(ctx, c)
	if err != nil || !a.used {
		return set, err
	}
	columns, scan := `row_id, payload is not null, payload, target, headers`, set.scan
	if !a.readable {
		columns, scan = `row_id`, set.scanUnreadable
	}
	for chunk := range slices.Chunk(rows, store.MaxRows) {
		s := t.rows(chunk, &destination)
		if err := c(ctx, scan, s.selectSQL(columns), s.args...); err != nil {
			return nil, fmt.Errorf("read overrides: %w", err)
		}
	}
	return set, nil
}

func (s Set) scan(r Row) error {
	var row, headers string
	var edited bool
	var o store.Override
	if err := r.Scan(&row, &edited, &o.Payload, &o.Target, &headers); err != nil {
		return err
	}
	if edited && o.Payload == nil {
		o.Payload = []byte{}
	}
	s[row] = &o
	return json.Unmarshal([]byte(headers), &o.Headers)
}

func (s Set) scanUnreadable(r Row) error {
	var row string
	err := r.Scan(&row)
	s[row] = nil
	return err
}

// Apply changes a record that has an override. It does not modify the record's previous payload
// or header map. The only error is ErrUnreadable.
func (s Set) Apply(rec *outrider.Record) error {
	o, ok := s[rec.Row]
	if !ok {
		return nil
	}
	if o == nil {
		return ErrUnreadable
	}
	if o.Payload != nil {
		rec.Payload = o.Payload
	}
	rec.Target = o.Target
	if len(o.Headers) > 0 {
		headers := make(map[string]string, len(rec.Headers)+len(o.Headers))
		maps.Copy(headers, rec.Headers)
		maps.Copy(headers, o.Headers)
		rec.Headers = headers
	}
	return nil
}

// Delete removes the overrides of at most store.MaxRows rows, for all destinations.
func (t Table) Delete(ctx context.Context, c Conn, rows []string) error {
	if len(rows) == 0 {
		return nil
	}
	return t.delete(ctx, c, t.rows(rows, nil))
}

// DeleteRange removes the overrides of the numeric row IDs from first to last, inclusive.
func (t Table) DeleteRange(ctx context.Context, c Conn, first, last int64) error {
	p := &params{dialect: t.Dialect}
	// CASE keeps the cast away from other sources, whose IDs need not be numbers.
	id := `case when source = ` + p.add(t.Source) + ` then cast(row_id as decimal(20)) end`
	return t.deleteWhere(ctx, c, p, fmt.Sprintf(`%s between %d and %d`, id, first, last))
}

// DeleteDestination removes the overrides of a retired destination.
func (t Table) DeleteDestination(ctx context.Context, c Conn, destination string) error {
	p := &params{dialect: t.Dialect}
	return t.deleteWhere(ctx, c, p, `destination = `+p.add(destination))
}

func (t Table) deleteWhere(ctx context.Context, c Conn, p *params, where string) error {
	where += ` and source = ` + p.add(t.Source)
	return t.delete(ctx, c, selection{where: where, args: p.values})
}

// delete needs the DELETE privilege only if an override matches.
func (t Table) delete(ctx context.Context, c Conn, s selection) error {
	a, err := t.access(ctx, c)
	if err != nil || !a.used {
		return err
	}
	var found int
	err = c(ctx, func(r Row) error { return r.Scan(&found) }, s.selectSQL(`1`)+` limit 1`, s.args...)
	if err == nil && found > 0 {
		err = c(ctx, nil, s.deleteSQL(), s.args...)
	}
	if err != nil {
		return fmt.Errorf("delete overrides: %w", err)
	}
	return nil
}
