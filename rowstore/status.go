package rowstore

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// Status implements store.Inspector. Beyond a cap, the pending count is estimated and the
// other counts are lower bounds.
func (s *Store) Status(ctx context.Context) (store.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	out := store.Status{Destinations: []store.DestinationStatus{}, Relays: []store.RelayStatus{}}
	err := s.notice(ctx, 0)
	if err != nil {
		return out, fmt.Errorf("rowstore: status: %w", s.explain(err))
	}
	out.Workers, out.DiscardWrites = s.events.hasWorkers(), s.DiscardWrites()
	v, err := s.look(ctx)
	if err == nil {
		err = v.loadLive(ctx, isIsolated)
	}
	if err == nil {
		err = v.reportUnmapped(ctx, &out)
	}
	if err == nil {
		err = v.findOrphans(ctx)
		out.Warnings = slices.Concat(out.Warnings, v.isolationWarnings(), v.orphanWarnings())
	}
	if err == nil {
		var future string
		future, err = s.futureWarning(ctx)
		out.Warnings = slices.Concat(s.partitionWarnings(ctx), out.Warnings, nonEmpty(future))
	}
	if err == nil && v.hasDestination() {
		var d store.DestinationStatus
		if d, err = v.sum(ctx); err == nil {
			err = s.countExcluded(ctx, &d)
		}
		out.Destinations = append(out.Destinations, d)
	}
	if err == nil {
		out.Relays, err = s.relayStatus(ctx)
	}
	if err == nil {
		err = s.row(ctx, []any{&out.Storage.Bytes}, s.sizeSQL())
	}
	if err != nil {
		return out, fmt.Errorf("rowstore: status: %w", s.explain(err))
	}
	return out, nil
}

// loadUnmapped sets v.unmapped, unless it is set.
func (v *view) loadUnmapped(ctx context.Context) error {
	if v.unmapped != nil {
		return nil
	}
	u, err := v.s.findUnmapped(ctx)
	v.unmapped = v.s.events.survey.effective(u)
	return err
}

// reportUnmapped adds the unmapped rows to the view, and the warnings about them to the status.
func (v *view) reportUnmapped(ctx context.Context, out *store.Status) error {
	if err := v.loadUnmapped(ctx); err != nil {
		return err
	}
	u := v.unmapped
	out.Warnings = append(out.Warnings, nonEmpty(u.valuesWarning(v.s.events), u.blockersWarning(v.s.events))...)
	return nil
}

// sizeSQL tells what the events' table takes up.
func (s *Store) sizeSQL() string {
	switch s.kind {
	case outrider.Postgres:
		return `select coalesce(pg_total_relation_size(to_regclass(` + s.text(s.events.table) + `)), 0)`
	case outrider.MySQL:
		schema, name := CutName(s.events.Name)
		return `select cast(coalesce(sum(data_length + index_length), 0) as signed) from information_schema.tables
			where table_schema = coalesce(nullif(` + s.text(schema) + `, ''), database()) and table_name = ` + s.text(name)
	}
	return `select page_count * page_size from pragma_page_count, pragma_page_size`
}

// sum sums the destination up.
func (v *view) sum(ctx context.Context) (store.DestinationStatus, error) {
	e := v.s.events
	d := store.DestinationStatus{Name: v.destination, FailedByType: map[string]int64{}}
	var err error
	if d.Leases, err = v.s.leaseStatus(ctx); err != nil {
		return d, err
	}
	type look struct {
		where string
		over  *store.Count
	}
	fresh := e.pending
	looks := []look{}
	if e.AvailableAt != "" {
		fresh += ` and ` + e.col(e.AvailableAt) + ` is null`
		looks = append(looks, look{e.pending + ` and ` + e.col(e.AvailableAt) + ` is not null order by ` + e.table + `.` + e.col(e.AvailableAt), &d.Scheduled})
	}
	looks = append(looks, look{fresh + ` order by ` + e.inOrder(), &d.Pending})
	if e.marks() {
		looks = append(looks, look{e.hand, &d.Publishing})
	}
	if v.s.builtin() {
		if err := v.countFailed(ctx, &d); err != nil {
			return d, err
		}
	} else if e.says(e.failedWord()) {
		looks = append(looks, look{e.is(e.Status.Failed), &d.Failed})
	}
	unheld, blocked := store.Unheld(d.Leases), map[string]bool{}
	for _, look := range looks {
		rows, err := v.rows(ctx, `select `+e.bare+`, `+e.told()+` from `+e.scan+` where `+look.where+` limit ?`, countCap+1)
		if err != nil {
			return d, err
		}
		if len(rows) > countCap {
			rows, look.over.Estimate = rows[:countCap], true
		}
		for i := range rows {
			v.count(&d, &rows[i], unheld, blocked)
		}
	}
	if d.Pending.Estimate {
		rest, err := v.s.countBeyondCap(ctx, fresh)
		if err != nil {
			return d, err
		}
		d.Pending = d.Pending.Add(rest)
	}
	d.BlockedKeys.N = int64(len(blocked))
	return d, nil
}

// countFailed counts the FAILED rows of a table whose status column alone identifies them.
func (v *view) countFailed(ctx context.Context, d *store.DestinationStatus) error {
	e := v.s.events
	var eventType sql.NullString
	var created sql.NullInt64
	return v.s.rows(ctx, func(r *sql.Rows) error {
		if d.Failed.Estimate = d.Failed.N >= countCap; d.Failed.Estimate {
			return nil
		}
		err := r.Scan(&eventType, &created)
		d.Failed.N++
		d.FailedByType[eventType.String]++
		if created.Valid {
			d.OldestFailed = max(d.OldestFailed, span(v.now-created.Int64))
		}
		return err
	}, `select `+e.text1(e.Type)+`, `+e.micros(e.columns[e.CreatedAt])+` from `+e.scan+` where `+e.is(e.Status.Failed)+` limit ?`, countCap+1)
}

// count adds a row to the sum.
func (v *view) count(d *store.DestinationStatus, r *shown, unheld store.LaneSet, blocked map[string]bool) {
	e := &r.entry
	age := max(0, time.Duration(v.now-e.CreatedAt.UnixMicro())*time.Microsecond)
	if e.CreatedAt.IsZero() {
		age = 0
	}
	switch e.State {
	case store.Pending:
		d.Pending.N++
		d.OldestPending = max(d.OldestPending, age)
		if e.Reason != "new" {
			blocked[e.Key] = true
			d.OldestBlocked = max(d.OldestBlocked, age)
		}
	case store.InHand:
		d.Publishing.N++
		d.OldestPending = max(d.OldestPending, age)
		if v.stuck(r.at, unheld.Has(r.rec.Lane)) {
			d.Stuck.N++
		}
	case store.Waiting:
		d.Waiting.N++
		d.OldestPending = max(d.OldestPending, age)
	case store.Scheduled:
		d.Scheduled.N++
	case store.Failed:
		d.Failed.N++
		d.FailedByType[e.Type]++
		d.OldestFailed = max(d.OldestFailed, age)
	}
}
