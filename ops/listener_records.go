package ops

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

var errNoListenerTable = outrider.WithHint(errorf(ErrNoOpsTables, "table outbox_listeners is missing or cannot be read"),
	"once all instances have this release, run outrider migrate up --set ops; with separate roles, also apply outrider migrate grants again")

// errRecordChanged reports that another instance has saved a listener's record first.
var errRecordChanged = errors.New("another instance has changed the listener's record")

// storedListener is a listenerRecord with the identity of its row.
type storedListener struct {
	listenerRecord
	destination string
	version     int64
}

// listenerRecords are the records of a table's listeners at one time.
type listenerRecords struct {
	byName map[string]*storedListener
	now    time.Time
}

// readListeners returns errNoListenerTable without the migration or the privilege.
func (q *Queries) readListeners(ctx context.Context) (listenerRecords, error) {
	records := listenerRecords{byName: map[string]*storedListener{}}
	readable, err := q.db.Listeners.Readable(ctx)
	if err != nil {
		return records, wrap("check for the listeners' types", err)
	}
	if !readable {
		return records, errNoListenerTable
	}
	rows, err := q.db.Listeners.List(ctx, q.cfg.Table)
	if err != nil {
		return records, wrap("read the listeners' types", err)
	}
	if records.now, err = q.db.Clock(ctx); err != nil {
		return records, wrap("read the time", err)
	}
	for _, row := range rows {
		l := &storedListener{destination: row.Destination, version: row.Version}
		if err := json.Unmarshal([]byte(row.Record), &l.listenerRecord); err != nil {
			return records, wrap("decode the types of the listener "+row.Destination, err)
		}
		l.forget(records.now)
		records.byName[row.Destination] = l
	}
	return records, nil
}

// readListenersAtStart treats the record of a retired listener as absent, because its name now begins again.
func (q *Queries) readListenersAtStart(ctx context.Context) (listenerRecords, error) {
	records, err := q.readListeners(ctx)
	if err != nil || len(records.byName) == 0 {
		return records, err
	}
	status, err := q.cfg.store.InspectLeases(ctx)
	if err != nil {
		return records, wrap("read the destinations", err)
	}
	for name, l := range records.byName {
		if !hasDestination(status, name) {
			l.listenerRecord = listenerRecord{}
		}
	}
	return records, nil
}

func hasDestination(s store.Status, name string) bool {
	return slices.ContainsFunc(s.Destinations, func(d store.DestinationStatus) bool { return d.Name == name })
}

// of returns an empty record for a listener that has none.
func (r listenerRecords) of(destination string) *storedListener {
	if r.byName[destination] == nil {
		r.byName[destination] = &storedListener{destination: destination}
	}
	return r.byName[destination]
}

func (r listenerRecords) check(listeners []Listener) error {
	for _, l := range listeners {
		if err := r.of(l.Destination).check(l); err != nil {
			return err
		}
	}
	return nil
}

// saveListener returns errRecordChanged unless l was read from the current version.
func (q *Queries) saveListener(ctx context.Context, l *storedListener) error {
	text, err := json.Marshal(l.listenerRecord)
	if err != nil {
		return err
	}
	saved, err := q.db.Listeners.Save(ctx, q.cfg.Table, opsdb.Listener{Destination: l.destination, Version: l.version, Record: string(text)})
	if err != nil {
		return wrap("store the types of the listener "+l.destination, err)
	}
	if !saved {
		return errRecordChanged
	}
	l.version++
	return nil
}

// CheckListeners returns an *AddedTypeError if one of the listeners has a type that its earlier releases
// did not have, and that does not state where it begins. It writes nothing. Without the table
// outbox_listeners, it returns nil.
func (s *Service) CheckListeners(ctx context.Context, listeners []Listener) error {
	records, err := s.readListenersAtStart(ctx)
	if errors.Is(err, errNoListenerTable) {
		return nil
	}
	if err != nil {
		return err
	}
	return records.check(listeners)
}
