package capture

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture/header"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// An event ID that is derived from the row ID repeats when the row ID does, as after TRUNCATE or a
// restore. A newly captured table whose IDs come from a counter therefore also derives its event IDs from
// each row's content. Other tables must keep the IDs that they have sent, and change only once a row ID was reused.

// contentPrefix starts the namespace of such a table. The rest is its previous namespace.
const contentPrefix = "content:"

// The number of events that a verification searches for reused IDs, by default and at most.
const (
	recentEvents    = 10_000
	maxRecentEvents = 1_000_000
)

// ContentIDs reports whether a derived event ID depends on the aggregate ID, type and payload.
func (p *Plan) ContentIDs() bool { return strings.HasPrefix(p.Namespace, contentPrefix) }

// hasCounterIDs reports whether the column from which event IDs derive can be a counter.
func (p *Plan) hasCounterIDs() bool {
	column := p.Columns[cmp.Or(p.EventID, p.ID)]
	return column.Kind == integer || column.sequence
}

// IDNamespace returns the value that is hashed with a row ID to make an event ID. It returns "" before
// installation, and if event IDs also depend on the rows' content.
func (db DB) IDNamespace(ctx context.Context, spec Spec) (string, error) {
	p := &Plan{Spec: spec, DB: db, Columns: map[string]Column{}}
	for _, step := range []func(context.Context) error{p.readColumns, p.readOutbox, p.readNamespace} {
		if err := step(ctx); err != nil {
			return "", err
		}
	}
	if p.ContentIDs() {
		return "", nil
	}
	return p.Namespace, nil
}

// useContentIDs takes effect when the trigger is replaced, or when a relay next acquires the slot.
func (p *Plan) useContentIDs(ctx context.Context) error {
	p.Namespace = contentPrefix + p.eventSQL().namespace
	_, err := p.DB.ExecContext(ctx, "update outbox_capture_namespaces set namespace = "+p.DB.literal(p.Namespace)+" where table_name = "+p.DB.literal(p.QuotedTable()))
	return p.DB.SuggestGrants(ctx, err, "UPDATE ON "+p.own("outbox_capture_namespaces"))
}

// inspectEvents searches the newest events for reused IDs.
func (db DB) inspectEvents(ctx context.Context, s *Status) error {
	p := &Plan{DB: db, Spec: Spec{Schema: s.Schema, Table: s.Table}}
	var reused int64
	err := p.readOutbox(ctx)
	if err == nil {
		err = p.readNamespace(ctx)
	}
	if err == nil {
		err = db.inspecting(ctx, func(q sqldb.Conn) (err error) {
			reused, s.NextEvent, err = p.reuseSearch().countRecent(ctx, q, s.NextEvent)
			return err
		})
	}
	switch {
	case sqldb.IsDenied(err):
		if s.Health == Active {
			s.Health, s.Problem = Unknown, "this role cannot read the outbox to check the IDs of its events"
			s.fix = outrider.Hint(db.SuggestGrants(ctx, err, "SELECT ON "+p.own("outbox_events")))
		}
		return nil
	case reused == 1:
		s.Problem = "1 event has"
	case reused > 1:
		s.Problem = fmt.Sprint(reused, " events have")
	default:
		return err
	}
	s.Problem += " the ID of an earlier, different event, because table " + s.Table + " reused row IDs; consumers can drop such events as duplicates"
	s.Health, s.Continues, s.reused, s.fix = Lost, true, true, ""
	return err
}

// reuseSearch finds and reissues the events in the outbox that have a reused ID. It does not read the captured table.
type reuseSearch struct {
	db     DB
	sql    eventSQL
	events string // the quoted name of outbox_events
}

func (p *Plan) reuseSearch() reuseSearch {
	return reuseSearch{p.DB, p.eventSQL(), p.own("outbox_events")}
}

// clauses returns the FROM and WHERE clauses that select, as "later", the captured events that have
// the ID of an earlier, different event. It omits those that a resync has copied, and returns the ID of such a copy.
// OFFSET makes PostgreSQL probe the index for each event, rather than read the whole outbox.
// Adding 0 keeps it from choosing the primary key for that probe when it has no statistics.
func (r reuseSearch) clauses(fromRow int64) (from, newID string) {
	sourceID, later, probe := r.sql.headerOf("later", header.SourceID), contentOf("later"), r.db.choose(" offset 0", "")
	newID = r.sql.contentID(sourceID, later)
	return fmt.Sprintf(` from %[1]s as later where later.id >= %[2]d and later.headers is not null and case
		when not exists (select 1 from %[1]s as earlier where earlier.event_id = later.event_id and earlier.id + 0 < later.id and %[3]s%[4]s) then false
		when %[5]s is null or %[6]s or %[7]s is not null then false
		else not exists (select 1 from %[1]s as copied where copied.event_id = %[8]s%[4]s) end`,
		r.events, fromRow, r.sql.provesReuse("earlier", later), probe,
		sourceID, r.sql.isUUID("lower("+sourceID+")"), r.sql.headerOf("later", header.Error), newID), newID
}

// preferIndexes overrides the statistics of an outbox, which are often outdated.
func (r reuseSearch) preferIndexes(ctx context.Context, tx outrider.Execer) error {
	if r.db.Dialect != outrider.Postgres {
		return nil
	}
	return execAll(ctx, tx, builtInsOnly+"; set local enable_seqscan = off; set local jit = off")
}

// countRecent also returns the row from which the next search must start.
func (r reuseSearch) countRecent(ctx context.Context, q Querier, fromRow int64) (reused, next int64, err error) {
	if err := r.preferIndexes(ctx, q); err != nil {
		return 0, fromRow, err
	}
	var newest int64
	if err := q.QueryRowContext(ctx, "select coalesce(max(id), 0) from "+r.events).Scan(&newest); err != nil {
		return 0, fromRow, err
	}
	start := newest - recentEvents
	if fromRow > 0 {
		start = max(min(start, fromRow), newest-maxRecentEvents)
	}
	from, _ := r.clauses(start)
	err = q.QueryRowContext(ctx, fmt.Sprintf("select count(*), coalesce(min(later.id), %d)%s", newest+1, from)).Scan(&reused, &next)
	return reused, next, err
}

// countAll searches the whole outbox.
func (r reuseSearch) countAll(ctx context.Context) (n int64, err error) {
	err = r.db.unlimited(ctx, func(tx *sql.Tx) error {
		if err := r.preferIndexes(ctx, tx); err != nil {
			return err
		}
		from, _ := r.clauses(0)
		return tx.QueryRowContext(ctx, "select count(*)"+from).Scan(&n)
	})
	return n, err
}

// reissue appends each event that has a reused ID again, with a new ID. It reads the
// outbox rather than the table, whose row may have been deleted.
func (r reuseSearch) reissue(ctx context.Context) (n int64, err error) {
	err = r.db.unlimited(ctx, func(tx *sql.Tx) error {
		if err := r.preferIndexes(ctx, tx); err != nil {
			return err
		}
		from, newID := r.clauses(0)
		values := strings.Replace(EventColumns, "event_id", newID, 1)
		result, err := tx.ExecContext(ctx, "insert into "+r.events+" ("+EventColumns+") select "+values+from+" order by later.id")
		if err == nil {
			n, err = result.RowsAffected()
		}
		return err
	})
	return n, err
}
