package rowstore

import (
	"context"
	"database/sql"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

const (
	// inspectTimeout bounds every call made for people.
	inspectTimeout = 10 * time.Second
	// walkLimit is how many rows one call walks over at most.
	walkLimit = 20_000
	walkStep  = 500
	// countCap bounds what is counted one by one.
	countCap = 10_000
)

// view is how things stood when somebody looked.
type view struct {
	s           *Store
	sc          scanner
	now         int64
	destination string
	live        *exceptions    // only those that loadLive has read
	unmapped    *unmapped      // nil until a pending row needs it
	hand        map[place]bool // in a claim in hand
	orphans     []place        // sorted; read by Status only
}

// shown is a row as people see it.
type shown struct {
	row
	entry store.Entry
}

// told is what a row says of itself, which view.rows reads behind its record.
type told struct {
	state       string
	why, result sql.NullString
	attemptEnd  sql.NullInt64 // of a task that is not running, in Unix microseconds
}

func (e *events) told() string {
	attemptEnd := `null`
	if e.native() {
		attemptEnd = e.micros(e.columns[e.ClaimedAt])
	}
	return e.shownState() + `, ` + e.text1(e.Error) + `, ` + e.text1(e.Result) + `, ` + attemptEnd
}

// reason takes an error as it was written down apart: "refused: no such site". What others have
// written has no class.
func (t *told) reason() (class, message string) {
	class, message, ok := strings.Cut(t.why.String, ": ")
	if !ok || strings.Trim(class, "abcdefghijklmnopqrstuvwxyz_") != "" {
		return "", t.why.String
	}
	return class, message
}

// nobodyYet is what tasks stand with before a worker has looked for them.
const nobodyYet = "tasks"

// look reads what is needed to say how rows stand.
func (s *Store) look(ctx context.Context) (*view, error) {
	v := &view{s: s, sc: scanner{events: s.events}, hand: map[place]bool{}, live: noExceptions(s.events)}
	err := s.row(ctx, []any{&v.now, &v.sc.number, &v.destination}, `
		select `+s.now+`, coalesce(max(number), 0), coalesce(max(destination), '') from {sources} where source = ?`, s.events.source)
	if err != nil {
		return nil, err
	}
	if v.destination == "" && s.events.hasWorkers() {
		v.destination = nobodyYet
	}
	return v, s.rows(ctx, func(r *sql.Rows) error {
		var doc []byte
		if err := r.Scan(&doc); err != nil {
			return err
		}
		ids, err := unpack(doc)
		for _, id := range ids {
			v.hand[id] = true
		}
		return err
	}, `select c.row_ids from {leases} l join {claims} c on c.lease = l.lease where l.source = ? and c.started = 1`, s.events.source)
}

// loadLive adds the live exceptions that satisfy a condition to the view.
func (v *view) loadLive(ctx context.Context, where string, args ...any) error {
	return v.s.rows(ctx, func(r *sql.Rows) error {
		x, err := scanException(r)
		v.live.add(x)
		return err
	}, `select `+exceptionColumns+` from `+v.s.exceptionsBy(liveIndex)+` where source = ? and live = 1 and `+where, append([]any{v.s.events.source}, args...)...)
}

// loadBlockers reads what can block the pending rows of some keys.
func (v *view) loadBlockers(ctx context.Context, keys map[string]bool) error {
	if len(keys) == 0 {
		return nil
	}
	var values []any
	for key := range keys {
		values = append(values, []byte(key))
	}
	where, args := `1 = 1`, []any(nil)
	if len(values) <= walkStep { // beyond that, comparing costs more than reading all
		where, args = v.s.list(`event_key`, `bytea`, values)
	}
	if err := v.loadLive(ctx, `holds = 1 and `+where, args...); err != nil {
		return err
	}
	return v.loadUnmapped(ctx)
}

// rows reads rows with how they stand. The query has the columns of a record, and those of
// told behind them.
func (v *view) rows(ctx context.Context, query string, args ...any) ([]shown, error) {
	var out []shown
	var says []told
	var t told
	to := v.sc.reader(&t.state, &t.why, &t.result, &t.attemptEnd)
	err := v.s.rows(ctx, func(r *sql.Rows) error {
		if len(out) == cap(out) { // append would grow by a quarter, and copy each large element five times
			out = slices.Grow(out, len(out))
		}
		out = append(out, shown{})
		err := to.scan(r, &out[len(out)-1].row)
		says = append(says, t)
		return err
	}, query, args...)
	if err != nil || len(out) == 0 {
		return nil, err
	}
	ids, keys := make([]place, len(out)), map[string]bool{}
	for i := range out {
		ids[i] = out[i].at
		if says[i].state == pending && out[i].rec.Key != "" {
			keys[out[i].rec.Key] = true
		}
	}
	var xs map[place]*exception
	err = v.s.reading(ctx, func(t *tx) (err error) {
		xs, err = readExceptions(t, v.s.events.source, ids, ``)
		return err
	})
	if err == nil {
		err = v.loadBlockers(ctx, keys)
	}
	if err != nil {
		return nil, err
	}
	for i := range out {
		out[i].x = xs[out[i].at]
		out[i].entry = v.entry(&out[i].row, &says[i])
	}
	return out, nil
}

// entry says how a row stands.
func (v *view) entry(r *row, t *told) store.Entry {
	rec, state := &r.rec, t.state
	e := store.Entry{
		Destination: v.destination, Row: rec.Row, EventID: rec.ID, Type: rec.Type,
		AggregateType: rec.AggregateType, AggregateID: rec.AggregateID,
		Key: rec.Key, Unordered: rec.Unordered, CreatedAt: rec.CreatedAt, Attempts: rec.Attempts,
	}
	x := r.x
	if x != nil {
		e.Attempts, e.Class, e.Message = x.attempts, x.class, x.message
		if x.last != 0 {
			e.LastFailure = time.UnixMicro(x.last).UTC()
		}
	}
	if x == nil && state != published || x != nil && x.state == discarded && x.last == 0 {
		e.Class, e.Message = t.reason()
	}
	if x == nil && (state == "FAILED" || state == "PENDING" && e.Message != "") && t.attemptEnd.Valid {
		e.LastFailure = time.UnixMicro(t.attemptEnd.Int64).UTC()
	}
	if e.Attempts > 0 && v.s.events.AttemptsCount == "claims" && (state == "PUBLISHED" || state == "PUBLISHING") {
		e.Attempts-- // the one that went well, or is under way
	}
	switch head := v.live.heads[rec.Key]; {
	case x != nil && x.state == discarded && state != "PENDING", state == "DISCARDED":
		e.State = store.Discarded
	case state == "EXCLUDED":
		e.State, e.Reason = store.Excluded, store.ReasonBeforeStart
	case state == "PUBLISHED":
		e.State, e.Reason = store.Published, t.result.String
	case state == "FAILED", x != nil && x.state == failed && state == "PENDING", x.isolated():
		e.State = store.Failed
	case state == "HELD":
		e.Reason = "kept back by " + strings.Join(v.s.events.Except, " or ")
	case state == "OTHER":
		e.Reason = store.ReasonUnmappedStatus
	case v.hand[r.at] || x != nil && x.state == publishing && x.slow:
		e.State = store.InHand
	case state == "PUBLISHING" && (x == nil || x.state != publishing) && !x.inPlace():
		e.State = store.InHand
	case x != nil && (x.state == waiting || x.state == publishing):
		e.State, e.Reason, e.DueIn = store.Waiting, "retry", max(0, span(x.due-v.now))
	case r.due > v.now && rec.Attempts == 0 && e.Class != ClassDeferred:
		e.State, e.Reason, e.DueIn = store.Scheduled, "due later", span(r.due-v.now)
	case r.due > v.now:
		e.State, e.Reason, e.DueIn = store.Waiting, "retry", span(r.due-v.now)
	case rec.AvailableAt.UnixMicro() > v.now:
		e.State, e.Reason, e.DueIn = store.Scheduled, "due later", span(rec.AvailableAt.UnixMicro()-v.now)
	case v.live.blocks(rec.Key, r.at) && head.at != r.at:
		e.State, e.Reason = store.Pending, "held behind "+idText(v.s.events.idOf(head.at))
	case v.unmapped != nil && v.unmapped.blocks(rec.Key, r.at):
		e.State, e.Reason = store.Pending, "held behind "+idText(v.s.events.idOf(v.unmapped.blockers[rec.Key]))
	default:
		e.State, e.Reason = store.Pending, "new"
	}
	return e
}

// List implements store.Inspector. Next may be set on a page that is not full, when
// much had to be walked over.
func (s *Store) List(ctx context.Context, p store.ListParams) (store.Page, error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	if _, ok := s.events.parseID(p.AfterRow); !ok && p.AfterRow != "" {
		return store.Page{}, outrider.WithHint(fmt.Errorf("rowstore: list: %q is %w", p.AfterRow, store.ErrNotRowID), "use the last row id of the previous page")
	}
	page, err := s.listPage(ctx, p)
	if err != nil {
		return store.Page{}, fmt.Errorf("rowstore: list: %w", s.explain(err))
	}
	return page, nil
}

func (s *Store) listPage(ctx context.Context, p store.ListParams) (store.Page, error) {
	scan := store.ScanParams{Destination: p.Destination, Key: p.Key, After: p.AfterRow, Limit: p.Limit}
	if p.State != store.Unchanged {
		scan.States = []store.State{p.State}
	}
	q, err := s.newSearch(ctx, scan)
	if err != nil {
		return store.Page{}, err
	}
	q.eventType = p.Type
	rows, err := q.page(ctx, walkLimit/walkStep)
	page := store.Page{Entries: make([]store.Entry, len(rows)), Next: idText(q.after)}
	for i := range rows {
		page.Entries[i] = rows[i].entry
	}
	return page, err
}

// Show implements store.Inspector.
func (s *Store) Show(ctx context.Context, id string) ([]store.Detail, error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	v, err := s.look(ctx)
	var rows []shown
	if err == nil {
		where, args := v.sc.byName(id)
		if where == "" {
			return nil, nil
		}
		e := s.events
		rows, err = v.rows(ctx, `select `+e.record+`, `+e.told()+` from `+e.table+e.once+` where `+where+` order by `+e.table+`.`+e.col(e.ID)+` limit 100`, slices.Concat([]any{everything}, args)...)
	}
	if err != nil {
		return nil, fmt.Errorf("rowstore: show %s: %w", id, s.explain(err))
	}
	out := make([]store.Detail, len(rows))
	for i := range rows {
		out[i] = store.Detail{Record: rows[i].rec, Entries: []store.Entry{rows[i].entry}}
	}
	return out, nil
}

// byName is the condition for the rows that an id means: a row's, or that of an event;
// "": there is none.
func (s scanner) byName(id string) (where string, args []any) {
	if row, ok := s.parseID(id); ok {
		where, args = s.col(s.ID)+` = ?`, []any{row}
	}
	if s.EventID == "" {
		if u, ok := uuidBytes(id); ok && s.id.class == integer {
			if row := rowOf(s.number, u); row != 0 {
				return s.col(s.ID) + ` = ?`, []any{row}
			}
		}
		return where, args
	}
	var event any = id
	col := s.col(s.EventID)
	switch c := s.columns[s.EventID]; c.class {
	case binaries, uuids:
		u, ok := uuidBytes(id)
		if !ok {
			return where, args
		}
		if row := rowOf(s.number, u); row != 0 && s.id.class == integer {
			return col + ` is null and ` + s.col(s.ID) + ` = ?`, []any{row}
		}
		if c.class == binaries {
			event = u[:]
		}
	case integer:
		n, ok := s.parseNumber(id)
		if !ok {
			return where, args
		}
		event = n
	}
	if where == "" {
		return col + ` = ?`, []any{event}
	}
	return `(` + where + ` or ` + col + ` = ?)`, append(args, event)
}

// uuidBytes are those of a UUID's text.
func uuidBytes(text string) (u [16]byte, ok bool) {
	id, err := outrider.ParseID(text)
	if err != nil {
		return u, false
	}
	_, err = hex.Decode(u[:], []byte(strings.ReplaceAll(id, "-", "")))
	return u, err == nil
}
