package rowstore

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/deliverylog"
	"github.com/outrider-dev/outrider/internal/override"
	"github.com/outrider-dev/outrider/store"
)

var _ store.DeliveryRecorder = (*Store)(nil)

func (s *Store) newDeliveryLog() *deliverylog.Table {
	e := s.events
	return &deliverylog.Table{
		Dialect: s.kind, Name: s.prefix + "deliveries", Source: e.source, Events: e.table, IDColumn: e.col(e.ID),
		TextIDs: e.id.class != integer, CheckCreated: e.CreatedAt != "" && !e.columns[e.CreatedAt].Touched,
	}
}

// recordsDeliveries is false for tasks, which no match filters out.
func (s *Store) recordsDeliveries() bool { return !s.events.hasWorkers() }

func (d *db) readConn(ctx context.Context, each func(override.Row) error, query string, args ...any) error {
	return d.read(ctx, func(q querier) error { return override.SQL(q)(ctx, each, query, args...) })
}

func (d *db) writeConn(ctx context.Context, each func(override.Row) error, query string, args ...any) error {
	return d.write(ctx, func(t *tx) error { return override.SQL(t.tx)(ctx, each, query, args...) })
}

// recordDeliveries writes the delivery records of a commit, after its rows were marked.
func (p *plan) recordDeliveries(t *tx) error {
	s := p.l.st
	if len(p.ends) == 0 || !s.recordsDeliveries() {
		return nil
	}
	if err := s.deliveryLog.Check(t.ctx, override.SQL(t.tx)); err != nil {
		return err
	}
	var none store.Outcome
	changed := store.Outcome{State: store.Pending, Attempted: store.DeliveryUnknown}
	records := s.deliveryLog.Records(len(p.ends), func(i int) (*outrider.Record, *store.Outcome) {
		switch x := p.ends[i]; {
		case x.o.State != store.Published:
			return &x.r.rec, x.o
		case p.isResent(x.r.at) && !x.o.Filtered: // only its previous content was confirmed
			return &x.r.rec, &changed
		case p.isResent(x.r.at), s.events.Delivered == byDelete:
			return &x.r.rec, &none
		default:
			return &x.r.rec, x.o
		}
	})
	err := s.deliveryLog.Insert(deliverylog.Settler{Relay: p.l.ses.params.Relay, Now: t.now}, records, t.exec)
	if err != nil {
		s.deliveryLog.Invalidate()
	}
	return err
}

// DeliveryRecords implements store.DeliveryRecorder.
func (s *Store) DeliveryRecords(ctx context.Context, entries []store.Entry) ([][]store.DeliveryRecord, error) {
	if !s.recordsDeliveries() {
		return taskRecords(entries), nil
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	records, err := s.deliveryLog.Read(ctx, s.readConn, entries)
	if err == nil {
		_, err = s.doubtRequeued(ctx, entries, records)
	}
	if err != nil {
		return nil, fmt.Errorf("rowstore: %w", s.explain(err))
	}
	return records, nil
}

// taskRecords reports the status of a finished task, which is set only if its handler succeeded.
func taskRecords(entries []store.Entry) [][]store.DeliveryRecord {
	records := make([][]store.DeliveryRecord, len(entries))
	for i := range entries {
		if entries[i].State == store.Published {
			records[i] = []store.DeliveryRecord{{Delivery: store.DeliveryConfirmed}}
		}
	}
	return records
}

// TrimDeliveryRecords implements store.DeliveryRecorder.
func (s *Store) TrimDeliveryRecords(ctx context.Context) error {
	if !s.recordsDeliveries() {
		return nil
	}
	// Rows hidden by row security must not be mistaken for deleted rows.
	err := s.checkRowSecurity(ctx)
	if err == nil {
		err = s.deliveryLog.Trim(ctx, deliverylog.Trimmer{Read: s.aside.readConn, Write: s.aside.writeConn, Existing: s.existingRows})
	}
	if err != nil {
		return fmt.Errorf("rowstore: %w", s.explain(err))
	}
	return nil
}

func (s *Store) existingRows(ctx context.Context, rows []string) (existing []string, err error) {
	e := s.events
	var ids []any
	for _, row := range rows {
		if id, ok := e.parseID(row); ok {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return nil, nil
	}
	in, args := e.ids(ids)
	p := e.placeDest()
	err = s.aside.rows(ctx, func(r *sql.Rows) error {
		if err := r.Scan(p.dest()...); err != nil {
			return err
		}
		existing = append(existing, idText(e.idOf(p.place())))
		return nil
	}, `select `+e.places()+` from `+e.byID+` where `+in, args...)
	return existing, err
}

func (s *Store) diagnoseDeliveries(ctx context.Context) ([]store.Finding, error) {
	if !s.recordsDeliveries() {
		return nil, nil
	}
	return s.deliveryLog.Diagnose(ctx, s.readConn)
}
