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
	live        *exceptions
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
}

func (e *events) told() string {
	return e.shownState() + `, ` + e.text1(e.Error) + `, ` + e.text1(e.Result)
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
	if v.destination == "" && s.events.native() {
		v.destination = nobodyYet
	}
	err = s.rows(ctx, func(r *sql.Rows) error {
		x, err := scanException(r)
		v.live.add(x)
		return err
	}, liveExceptions, s.events.source)
	if err != nil {
		return nil, err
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

// rows reads rows with how they stand. The query has the columns of a record, and those of
// told behind them.
func (v *view) rows(ctx context.Context, query string, args ...any) ([]shown, error) {
	var out []shown
	var says []told
	err := v.s.rows(ctx, func(r *sql.Rows) error {
		var w shown
		var t told
		err := v.sc.scan(r, &w.row, &t.state, &t.why, &t.result)
		out, says = append(out, w), append(says, t)
		return err
	}, query, args...)
	if err != nil || len(out) == 0 {
		return nil, err
	}
	ids := make([]place, len(out))
	for i := range out {
		ids[i] = out[i].at
	}
	xs := map[place]*exception{}
	for chunk := range slices.Chunk(ids, most) {
		in, list := v.s.rowIDs(chunk)
		err = v.s.rows(ctx, func(r *sql.Rows) error {
			x, err := scanException(r)
			xs[x.at] = x
			return err
		}, `select `+exceptionColumns+` from {exceptions} where source = ? and `+in, slices.Concat([]any{v.s.events.source}, list)...)
		if err != nil {
			return nil, err
		}
	}
	for i := range out {
		if says[i].state == pending && out[i].rec.Key != "" {
			if err := v.loadUnmapped(ctx); err != nil {
				return nil, err
			}
		}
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
	} else if state != "PUBLISHED" {
		e.Class, e.Message = t.reason()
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
	case r.due > v.now && rec.Attempts == 0:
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
	var after any
	if p.AfterRow != "" {
		var ok bool
		if after, ok = s.events.parseID(p.AfterRow); !ok {
			return store.Page{}, outrider.WithHint(fmt.Errorf("rowstore: list: %q is not a row id", p.AfterRow), "use the last row id of the previous page")
		}
	}
	v, err := s.look(ctx)
	if err == nil && p.Destination != "" && p.Destination != v.destination {
		return store.Page{Entries: []store.Entry{}}, nil
	}
	var page store.Page
	if err == nil {
		page, err = v.walk(ctx, p, after)
	}
	if err != nil {
		return store.Page{}, fmt.Errorf("rowstore: list: %w", s.explain(err))
	}
	return page, nil
}

// walk pages through rows until it has what was asked for, or has seen enough.
func (v *view) walk(ctx context.Context, p store.ListParams, after any) (store.Page, error) {
	e := v.s.events
	limit := min(max(p.Limit, 0), 1000)
	if limit == 0 {
		limit = 50
	}
	out := store.Page{Entries: []store.Entry{}}
	for walked := 0; walked < walkLimit; walked += walkStep {
		table, where, args := v.where(p)
		if after != nil {
			where, args = where+` and `+e.col(e.ID)+` > ?`, append(args, after)
		}
		rows, err := v.rows(ctx, `select `+e.bare+`, `+e.told()+` from `+table+` where `+where+` order by `+e.table+`.`+e.col(e.ID)+` limit ?`, append(args, walkStep)...)
		if err != nil {
			return out, err
		}
		for i := range rows {
			after = e.idOf(rows[i].at)
			if !selects(p, &rows[i].entry) {
				continue
			}
			if len(out.Entries) >= limit {
				out.Next = out.Entries[len(out.Entries)-1].Row
				return out, nil
			}
			out.Entries = append(out.Entries, rows[i].entry)
		}
		if len(rows) < walkStep {
			return out, nil
		}
	}
	out.Next = idText(after)
	return out, nil
}

// where says which rows a list looks at: the few that may be in the state asked for,
// or all.
func (v *view) where(p store.ListParams) (table, where string, args []any) {
	e := v.s.events
	switch {
	case p.Key != "" && e.Key != "":
		return e.table, `(` + e.col(e.Key) + ` = ? or ` + e.col(e.Key) + ` is null and ` + e.col(e.AggregateID) + ` = ?)`, []any{p.Key, p.Key}
	case p.Key != "" && e.columns[e.AggregateID].class == texts:
		return e.table, e.col(e.AggregateID) + ` = ?`, []any{p.Key}
	case p.State == store.Failed && e.says(e.failedWord()):
		if ids := v.live.isolated(); len(ids) > 0 {
			in, args := e.in(ids[:min(len(ids), walkLimit)])
			return e.table, `(` + e.is(e.Status.Failed) + ` or ` + in + `)`, args
		}
		return e.scan, e.is(e.Status.Failed), nil
	case p.State == store.Failed: // what the table has no word for is known beside it
		return v.those(func(x *exception) bool { return x.state == failed })
	case p.State == store.Waiting && e.native():
		return e.scan, e.pending + ` and ` + e.col(e.NextAttempt) + ` is not null`, nil
	case p.State == store.Waiting, p.State == store.InHand && !e.marks():
		return v.those(func(x *exception) bool { return x.state != failed })
	case p.State == store.InHand:
		return e.scan, e.hand, nil
	case p.State == store.Pending, p.State == store.Scheduled:
		return e.scan, e.pending, nil
	}
	return e.byID, `1 = 1`, nil
}

// those are some of the rows of which more is said beside the table, and those in hand.
func (v *view) those(wanted func(*exception) bool) (table, where string, args []any) {
	e, ids := v.s.events, []place(nil)
	for id, x := range v.live.rows {
		if wanted(x) && !v.hand[id] {
			ids = append(ids, id)
		}
	}
	for id := range v.hand {
		ids = append(ids, id)
	}
	if len(ids) == 0 {
		return e.table, `1 = 0`, nil
	}
	slices.Sort(ids)
	in, args := e.in(ids[:min(len(ids), most)])
	return e.byID, in, args
}

func selects(p store.ListParams, e *store.Entry) bool {
	return (p.State == store.Unchanged || p.State == e.State) && (p.Key == "" || p.Key == e.Key || e.Unordered && p.Key == e.AggregateID) && (p.Type == "" || p.Type == e.Type)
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
