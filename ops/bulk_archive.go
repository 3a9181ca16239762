package ops

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/gob"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// ArchiveReader reads archived events for a replay. Package archive implements it.
type ArchiveReader interface {
	// ReadEvents verifies the named archives, or all if there are no names, and calls
	// yield once for each distinct event, in any order. It can omit events that were
	// created before since or after until. A zero time is no bound.
	ReadEvents(ctx context.Context, names []string, since, until time.Time, yield func(store.Retained) error) error
}

// readArchives copies the matching events into their items, so that a Runner needs
// no access to the archive.
func (s *selector) readArchives(ctx context.Context) error {
	if s.ops.cfg.Archive == nil {
		return outrider.WithHint(errorf(ErrInvalid, "%s has no archive", s.ops.cfg.Table), "use a configuration that sets retention.archive")
	}
	now, err := s.ops.queries.databaseTime(ctx)
	if err != nil {
		return wrap("read the database's time", err)
	}
	destination, err := s.ops.replayDestination(ctx, s.filter.Params(now).Destination)
	if err != nil {
		return err
	}
	table, ok := s.ops.cfg.Store.(interface{ HasPayloads() bool })
	needsPayload := !ok || table.HasPayloads()
	fanOut := s.ops.cfg.Store.Capabilities().FanOut
	match := func(r store.Retained) (store.Scanned, bool) {
		name := archivedDestination(r, destination, fanOut)
		e := archivedEntry(r, name)
		e.Destination = destination
		e.Erased = e.Erased && needsPayload
		if e.Task = s.ops.queries.emptyTask(); e.Task != nil && e.AggregateType == "task" {
			e.Task.UniqueKey = e.AggregateID
		}
		interpretArchived(&e.Entry, r.Deliveries[name])
		return e, s.filter.Match(&e.Entry, r.Record.Headers, now)
	}
	events, err := s.searchArchives(ctx, now, func(r store.Retained) bool {
		e, ok := match(r)
		return ok && s.isListed(e.Entry)
	})
	if err != nil {
		return err
	}
	// A replayed event is archived again, as excluded for the other destinations. Events without
	// an attempt are therefore read last, so that such a copy does not hide an earlier delivery.
	selected, postponed := map[[16]byte]bool{}, false
	read := func(unattempted bool) error {
		return events(func(r store.Retained) error {
			e, ok := match(r)
			if !ok || !s.markListed(e.Entry) {
				return nil
			}
			if unattempted != (e.State == store.Excluded && e.Delivery == store.DeliveryNone) {
				postponed = true
				return nil
			}
			id := archivedIdentity(&r.Record)
			if selected[id] {
				return nil
			}
			selected[id] = true
			archived, err := encodeArchived(r)
			if err != nil {
				return err
			}
			return s.add(ctx, selectedEvent{e, archived})
		})
	}
	if err = read(false); err == nil && postponed {
		err = read(true)
	}
	if err != nil {
		return err
	}
	return s.countUnmatchedIDs(ctx)
}

// archivedIdentity is equal for an event and its reinserted copies, which have other row IDs.
func archivedIdentity(r *outrider.Record) [16]byte {
	sum := sha256.Sum256(append(fmt.Appendf(nil, "%q %d ", r.ID, r.CreatedAt.UnixMicro()), r.Payload...))
	return [16]byte(sum[:16])
}

// replayDestination checks a destination's name, which is optional if there is only one.
func (o *Operations) replayDestination(ctx context.Context, name string) (string, error) {
	status, err := o.cfg.store.Status(ctx)
	if err != nil {
		return "", wrap("list the destinations", err)
	}
	names := convertAll(status.Destinations, func(d store.DestinationStatus) string { return d.Name })
	if name == "" && len(names) == 1 {
		return names[0], nil
	}
	if !slices.Contains(names, name) {
		return "", outrider.WithHint(errorf(ErrInvalid, "a replay from the archive needs one of the destinations %q", names), "name one (--destination)")
	}
	return name, nil
}

// archivedDestination returns a destination's name in an archive. The only destination of a
// table can have been renamed since, and has no name until a relay has run.
func archivedDestination(r store.Retained, destination string, fanOut bool) string {
	if !fanOut && len(r.States) == 1 {
		for name := range r.States {
			return name
		}
	}
	return destination
}

// archivedEntry treats an event as excluded for a destination that was added later.
// An archive does not distinguish an erased payload from a NULL one.
func archivedEntry(e store.Retained, destination string) store.Scanned {
	r := &e.Record
	return store.Scanned{Record: r, Erased: r.Payload == nil, Entry: store.Entry{
		Destination: destination, Row: r.Row, EventID: r.ID, Type: r.Type, AggregateType: r.AggregateType, AggregateID: r.AggregateID,
		Key: r.Key, Unordered: r.Unordered, State: cmp.Or(e.States[destination], store.Excluded), CreatedAt: r.CreatedAt,
	}}
}

// archivedEvent is a store.Retained without nil pointers, which gob cannot encode.
// JSON would alter text that is not valid UTF-8.
type archivedEvent struct {
	Record      outrider.Record
	States      map[string]uint8
	Columns     map[string]string
	NullColumns []string
}

func encodeArchived(r store.Retained) ([]byte, error) {
	e := archivedEvent{Record: r.Record, States: map[string]uint8{}, Columns: map[string]string{}}
	for name, state := range r.States {
		e.States[name] = uint8(state)
	}
	for name, value := range r.Columns {
		if value == nil {
			e.NullColumns = append(e.NullColumns, name)
		} else {
			e.Columns[name] = *value
		}
	}
	var b bytes.Buffer
	err := gob.NewEncoder(&b).Encode(e)
	return b.Bytes(), wrap("encode an archived event", err)
}

func decodeArchived(data []byte) (store.Retained, error) {
	var e archivedEvent
	err := gob.NewDecoder(bytes.NewReader(data)).Decode(&e)
	r := store.Retained{Record: e.Record, States: map[string]store.State{}, Columns: map[string]*string{}}
	if r.Record.Payload == nil {
		r.Record.Payload = []byte{} // it was empty, because a nil payload is not eligible
	}
	for name, state := range e.States {
		r.States[name] = store.State(state)
	}
	for name, value := range e.Columns {
		r.Columns[name] = &value
	}
	for _, name := range e.NullColumns {
		r.Columns[name] = nil
	}
	return r, wrap("decode an archived event", err)
}

// reinsert stores archived events as pending, and changes their items in the same transaction.
func (r *operationRun) reinsert(ctx context.Context, batch []opsdb.Item, overrides map[string]store.Override) error {
	encoded, err := r.ops.db.Items.ArchivedEvents(ctx, batch)
	if err != nil {
		return wrap("read archived events", err)
	}
	events := make([]store.Retained, len(encoded))
	for n, data := range encoded {
		if events[n], err = decodeArchived(data); err != nil {
			return err
		}
	}
	var changes opsdb.ItemChanges
	_, err = r.ops.cfg.store.Reinsert(ctx, batch[0].Destination, events, overrides, func(ctx context.Context, tx outrider.Execer, rows []string) (err error) {
		changes, err = r.saveReinserted(ctx, tx, batch, rows)
		return err
	})
	switch {
	case err == nil:
		r.committed(changes)
		return nil
	case sqldb.IsDenied(err): // the reason of a pause has no hint
		return wrap("insert archived events, which requires the output of `outrider migrate grants --with insert`", err)
	case !errors.Is(err, store.ErrRowRejected):
		return wrap("insert archived events", err)
	case len(batch) > 1:
		return r.reinsertEach(ctx, batch, overrides)
	}
	r.recent.add(true, err.Error())
	return r.settleUnchanged(ctx, batch, opsdb.ItemFailed, err.Error())
}

// reinsertEach repeats a batch that was rolled back, so that only its rejected events fail.
func (r *operationRun) reinsertEach(ctx context.Context, batch []opsdb.Item, overrides map[string]store.Override) error {
	for one := range slices.Chunk(batch, 1) {
		if err := r.reinsert(ctx, one, overrides); err != nil {
			return err
		}
	}
	return nil
}

func (r *operationRun) saveReinserted(ctx context.Context, tx outrider.Execer, batch []opsdb.Item, rows []string) (opsdb.ItemChanges, error) {
	changes := opsdb.ItemChanges{}
	var moved []opsdb.Item
	for n, i := range batch {
		if rows[n] == "" {
			changes.Add(i, opsdb.ItemSkipped, "the event is in the table; replay it from there")
			continue
		}
		if i.Row != rows[n] {
			i.Row = rows[n]
			moved = append(moved, i)
		}
		changes.Add(i, opsdb.ItemReleased, "")
	}
	if err := r.ops.db.Items.Save(ctx, tx, r.op.Operation, r.cfg.LeaseTTL, changes); err != nil {
		return nil, err
	}
	for _, i := range moved {
		if err := r.ops.db.Items.SetRow(ctx, tx, i); err != nil {
			return nil, err
		}
	}
	return changes, nil
}
