package rowstore

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/override"
)

// An event ID that is derived from a row number repeats if the numbers start again, as after
// TRUNCATE. The new numbers must pass those of the first rows that were delivered, so these rows
// are remembered and compared with each claim. See docs/internals/row-store.md.

const (
	// maxFirstRows allows for gaps in the new numbers. Their encoding must fit 255 characters.
	maxFirstRows = 8
	// firstRowsReload is how often a list that another process can still extend is read again.
	firstRowsReload = time.Second
)

// firstRows maps the IDs of the first delivered rows to their identities. It is never modified.
type firstRows map[int64]int64

// firstRowsCache is the stored list for one outbox number.
type firstRowsCache struct {
	mu     sync.Mutex
	number int64
	rows   firstRows
	loaded time.Time
}

func (c *firstRowsCache) get(number int64) (rows firstRows, current bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.number != number {
		return nil, false
	}
	return c.rows, len(c.rows) >= maxFirstRows || time.Since(c.loaded) < firstRowsReload
}

func (c *firstRowsCache) set(number int64, rows firstRows) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.number, c.rows, c.loaded = number, rows, time.Now()
}

// firstRowsSource names the row of {sources} that stores the list, in its destination column.
func (e *events) firstRowsSource() string { return "first rows of " + e.source }

// identity returns a row's number and a hash that distinguishes it from another row with that
// number. ok is false if the event ID does not depend on the number.
func (e *events) identity(r *row) (id, hash int64, ok bool) {
	if e.id.class != integer || r.storedID != "" && e.EventID != e.ID {
		return 0, 0, false
	}
	id, ok = e.idOf(r.at).(int64)
	if hash = r.fingerprint; e.CreatedAt != "" && !e.columns[e.CreatedAt].Touched {
		hash ^= r.rec.CreatedAt.UnixMicro()
	}
	return id, hash, ok
}

// identityFormat changes with the settings on which identities depend.
func (e *events) identityFormat() uint64 {
	return uint64(hashText(fmt.Sprintln(e.fingerprint.stored, e.CreatedAt, e.Zone, e.Unit)))
}

func (e *events) encodeFirstRows(rows firstRows) string {
	data := binary.BigEndian.AppendUint64(nil, e.identityFormat())
	for id, hash := range rows {
		data = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(data, uint64(id)), uint64(hash))
	}
	return base64.RawStdEncoding.EncodeToString(data)
}

// decodeFirstRows returns no rows for a list that was written with another mapping.
func (e *events) decodeFirstRows(text string) firstRows {
	rows := firstRows{}
	data, _ := base64.RawStdEncoding.DecodeString(text) // a damaged list is started again
	if len(data)%16 == 8 && binary.BigEndian.Uint64(data) == e.identityFormat() {
		for pair := range slices.Chunk(data[8:], 16) {
			rows[int64(binary.BigEndian.Uint64(pair))] = int64(binary.BigEndian.Uint64(pair[8:]))
		}
	}
	return rows
}

func (e *events) loadFirstRows(t *tx, number int64) (firstRows, error) {
	var text string
	err := t.row([]any{&text}, `select coalesce(max(destination), '') from {sources} where source = ? and number = ?`, e.firstRowsSource(), number)
	return e.decodeFirstRows(text), err
}

// rememberFirstRows adds delivered rows to the list until it is full. If that fails, later rows
// take their place.
func (s *Store) rememberFirstRows(ctx context.Context, rows []*row) {
	e := s.events
	identity := e.identity
	if e.notesHideReuse() {
		identity = e.storedIdentity
	}
	i := slices.IndexFunc(rows, func(r *row) bool { _, _, ok := identity(r); return ok })
	if i < 0 {
		return
	}
	number := rows[i].number
	known, _ := s.firstRows.get(number)
	if len(known) >= maxFirstRows {
		return
	}
	err := s.write(ctx, func(t *tx) (err error) {
		var current int64
		if err := t.row([]any{&current}, `select number from {sources} where source = ?`+t.lock, e.source); err != nil || current != number {
			return err
		}
		if known, err = e.loadFirstRows(t, number); err != nil {
			return err
		}
		for _, r := range rows {
			id, hash, ok := identity(r)
			if _, listed := known[id]; ok && r.number == number && (listed || len(known) < maxFirstRows) {
				known[id] = hash
			}
		}
		_, err = t.exec(`insert into {sources} (source, destination, number) values (?, ?, ?)`+t.upsert(`source`, `destination`, `number`),
			e.firstRowsSource(), e.encodeFirstRows(known), number)
		return err
	})
	if err != nil {
		s.cfg.Logger.Warn("cannot record the first delivered rows, which reveal reused row IDs", "table", e.Name, "error", err)
		return
	}
	s.firstRows.set(number, known)
}

// transaction runs a function in a transaction.
type transaction func(func(*tx) error) error

// errRenumbered tells the caller to read its rows and their delivery state again.
var errRenumbered = errors.New("the row IDs have started again")

// checkReuse returns errRenumbered if rows that are about to be sent show that the row numbers have started again.
func (s *Store) checkReuse(rows map[place]*row, read, write transaction) error {
	e := s.events
	var known firstRows
	var differing []*row
	for _, r := range rows {
		id, hash, ok := e.identity(r)
		if !ok {
			continue
		}
		if known == nil {
			var current bool
			if known, current = s.firstRows.get(r.number); !current {
				if err := read(func(t *tx) (err error) { known, err = e.loadFirstRows(t, r.number); return err }); err != nil {
					return err
				}
				s.firstRows.set(r.number, known)
			}
		}
		if earlier, listed := known[id]; listed && earlier != hash {
			differing = append(differing, r)
		}
	}
	if len(differing) == 0 {
		return nil
	}
	return s.resolveReuse(differing, known, write)
}

// resolveReuse replaces the outbox's number if the rows that differ from the first rows show a restart.
func (s *Store) resolveReuse(differing []*row, known firstRows, write transaction) error {
	e, differs := s.events, differing[0]
	old, number := differs.number, differs.number
	var replaced bool
	err := write(func(t *tx) error {
		if err := t.row([]any{&number}, `select number from {sources} where source = ?`+t.lock, e.source); err != nil || number != old {
			return err
		}
		if restarted, err := e.restarted(t, differing, known); err != nil || !restarted || e.EventID == e.ID {
			return err
		}
		number, replaced = rand.Int64N(1<<59), true
		_, err := t.exec(`update {sources} set number = ? where source = ?`, number, e.source)
		return err
	})
	if err != nil {
		return fmt.Errorf("check for reused row IDs: %w", err)
	}
	if number == old {
		s.cfg.Logger.Warn("row ID was delivered earlier with other content and has the same event ID, so a consumer that drops duplicates drops this event",
			"table", e.Name, "row", differs.rec.Row, "hint", "if the row IDs have started again, see docs/guides/adopting.md")
		return nil
	}
	s.cfg.Logger.Warn("row IDs have started again; event IDs now come from a new range", "table", e.Name, "row", differs.rec.Row)
	if replaced && s.recordsDeliveries() {
		for _, forget := range []func(*tx) error{e.deleteExceptions, e.deleteAllOverrides, s.deleteDeliveryRecords} {
			if err := write(forget); err != nil {
				s.cfg.Logger.Error("cannot remove the delivery state of the earlier rows, so new rows inherit it", "table", e.Name, "error", err,
					"hint", "follow the procedure for truncation in docs/guides/adopting.md without truncating again")
			}
		}
	}
	return errRenumbered
}

func (e *events) deleteExceptions(t *tx) error {
	_, err := t.exec(`delete from {exceptions} where source = ?`, e.source)
	return err
}

func (e *events) deleteAllOverrides(t *tx) error {
	for {
		ids, err := readPlaces(t, `select row_id from {exceptions} where source = ? limit ?`, e.flagSource(), maintainStep)
		if err == nil {
			err = e.deleteOverrides(t, ids)
		}
		if err != nil || len(ids) < maintainStep {
			return err
		}
	}
}

func (s *Store) deleteDeliveryRecords(t *tx) error {
	return s.deliveryLog.DeleteDestination(t.ctx, override.SQL(t.tx), onlyDestination)
}

// restarted reports whether only a restart of the row IDs explains some rows that differ from the
// first rows. An unchanged pending row is no evidence against it unless an operator made it pending,
// because a new event can have the same content.
func (e *events) restarted(t *tx, differing []*row, known firstRows) (bool, error) {
	var ids []any
	for id := range known {
		ids = append(ids, id)
	}
	present, err := scanner{events: e}.readFingerprints(t, ids, `1 = 1`, nil, ``)
	if err != nil {
		return false, err
	}
	var unchanged []place
	for _, r := range present {
		if id, hash, ok := e.identity(r); ok && known[id] == hash {
			unchanged = append(unchanged, r.at)
		}
	}
	flags, err := readExceptions(t, e.flagSource(), append(placesOfRows(differing), unchanged...), ``)
	operated := func(id place) bool { f := flags[id]; return f != nil && (f.state != flagChanged || f.last != 0) }
	var unexplained []int64
	for _, r := range differing {
		if id, _, _ := e.identity(r); !operated(r.at) {
			unexplained = append(unexplained, id)
		}
	}
	if err != nil || len(unexplained) == 0 || slices.ContainsFunc(unchanged, operated) {
		return false, err
	}
	finished := `case when ` + e.unfinished() + ` then 0 else 1 end = 1`
	if len(unchanged) > 0 {
		if remaining, err := e.among(t, unchanged, finished); err != nil || len(remaining) > 0 {
			return false, err
		}
	}
	later, err := e.anyAbove(t, slices.Min(unexplained), finished)
	return !later, err
}

// reportBackward warns once if a claimed row and all other rows have lower IDs than the first rows.
// That does not prove a restart: the row can be an old one, and the others can have been deleted.
func (s *Store) reportBackward(ctx context.Context, r *row) error {
	e := s.events
	id, _, ok := e.identity(r)
	known, _ := s.firstRows.get(r.number)
	if !ok || !e.fingerprint.tracked || len(known) == 0 || r.x != nil || s.backwardReported.Load() {
		return nil
	}
	lowest := slices.Min(slices.Collect(maps.Keys(known)))
	if id >= lowest {
		return nil
	}
	return s.reading(ctx, func(t *tx) error {
		if higher, err := e.anyAbove(t, lowest-1, `1 = 1`); err != nil || higher {
			return err
		}
		flags, err := readExceptions(t, e.flagSource(), []place{r.at}, ``)
		if err == nil && len(flags) == 0 && !s.backwardReported.Swap(true) {
			s.cfg.Logger.Warn("row IDs appear to have gone backward; if they were restarted, new events have the event IDs of old ones",
				"table", e.Name, "row", id, "delivered_row", lowest,
				"hint", "if the table was truncated, follow the procedure in docs/guides/adopting.md without truncating again")
		}
		return err
	})
}

// anyAbove reports whether a row with a higher ID satisfies a condition.
func (e *events) anyAbove(t *tx, id int64, where string) (found bool, err error) {
	err = t.row([]any{&found}, `select exists (select 1 from `+e.byID+` where `+e.col(e.ID)+` > cast(? as `+t.bigint()+`) and `+where+`)`, id)
	return found, err
}

// checkRead runs the checks of rows that a relay has read with deliveryReader.
func (ses *session) checkRead(ctx context.Context, rows map[place]*row, lastFlag place) error {
	if err := ses.checkPayloads(ctx, rows); err != nil {
		return err
	}
	s := ses.st
	read := func(f func(*tx) error) error { return s.reading(ctx, f) }
	write := func(f func(*tx) error) error { return s.write(ctx, f) }
	if err := s.checkReuse(rows, read, write); err != nil {
		return err
	}
	return s.checkFlagged(ctx, rows, lastFlag)
}
