package capture

import (
	"context"
	"database/sql"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture/header"
	"github.com/outrider-dev/outrider/internal/dbcheck"
)

// An event ID that is derived from the row ID repeats when the row ID does, as after TRUNCATE.
// Once that has happened, the table's event IDs are also derived from each row's content.

// contentPrefix starts the namespace of such a table. The rest is its previous namespace.
const contentPrefix = "content:"

// The number of events that a verification searches for reused IDs, by default and at most.
const (
	recentEvents    = 10_000
	maxRecentEvents = 1_000_000
)

// ContentIDs reports whether a derived event ID depends on the aggregate ID, type and payload.
func (p *Plan) ContentIDs() bool { return strings.HasPrefix(p.Namespace, contentPrefix) }

func (p *Plan) plainNamespace() string { return strings.TrimPrefix(p.Namespace, contentPrefix) }

// useContentIDs takes effect when the trigger is replaced, or when a relay next acquires the slot.
func (p *Plan) useContentIDs(ctx context.Context) error {
	p.Namespace = contentPrefix + p.plainNamespace()
	_, err := p.DB.ExecContext(ctx, "update outbox_capture_namespaces set namespace = "+p.DB.literal(p.Namespace)+" where table_name = "+p.DB.literal(p.QuotedTable()))
	return p.DB.SuggestGrants(ctx, err, "UPDATE ON "+p.own("outbox_capture_namespaces"))
}

// content holds the SQL expressions that distinguish two events with one row ID.
type content struct{ aggregateID, eventType, payload string }

func contentOf(event string) content {
	return content{event + ".aggregate_id", event + ".event_type", event + ".payload"}
}

func (p *Plan) rowContent() content {
	return content{p.truncated("f_aggregate_id"), p.truncated("f_type"), "f_payload"}
}

// bytesOf converts the parts of c to byte strings, in which NULL is empty.
func (p *Plan) bytesOf(c content) []string {
	const mysql = `coalesce(cast(@ as binary), '')`
	const text = `convert_to(coalesce(@, ''), 'UTF8')`
	return []string{p.apply(c.aggregateID, text, mysql), p.apply(c.eventType, text, mysql), p.apply(c.payload, `coalesce(@, '')`, mysql)}
}

func (p *Plan) sameContent(a, b content) string {
	return "(" + strings.Join(p.bytesOf(a), ", ") + ") = (" + strings.Join(p.bytesOf(b), ", ") + ")"
}

// provesReuse is the condition that an event was sent with other content than c. Retention may have erased a payload.
func (p *Plan) provesReuse(event string, c content) string {
	stored := contentOf(event)
	stored.payload = fmt.Sprintf("case when %[2]s is not null then coalesce(%[1]s, %[2]s) end", stored.payload, c.payload)
	return "not (" + p.sameContent(stored, c) + ") and " + p.headerOf(event, header.Error) + " is null"
}

// headerOf does not fail on headers that the server cannot parse.
func (p *Plan) headerOf(event, name string) string {
	return p.apply(event+".headers", `(case when strpos(@::text, E'\\u0000') = 0 then @->>'`+name+`' end)`,
		`(convert(json_unquote(json_extract(if(json_valid(@), @, null), '$."`+name+`"')) using utf8mb4) collate utf8mb4_bin)`)
}

// hashedID is a version 8 UUID made from the hash of some strings.
func (p *Plan) hashedID(parts ...string) string {
	for i, part := range parts {
		parts[i] = p.apply(part, `@`, `cast(@ as binary)`)
	}
	return p.apply("concat("+strings.Join(parts, ", ")+")",
		`overlay(overlay(left(encode(sha256(convert_to(@, 'UTF8')), 'hex'), 32) placing '8' from 13) placing '8' from 17)::uuid`,
		`unhex(insert(insert(left(sha2(@, 256), 32), 13, 1, '8'), 17, 1, '8'))`)
}

func (p *Plan) contentID(id string, c content) string {
	parts := []string{p.DB.literal(contentPrefix + p.plainNamespace()), id}
	for _, part := range p.bytesOf(c) {
		parts = append(parts, p.apply(part, `encode(sha256(@), 'hex')`, `sha2(@, 256)`))
	}
	return p.hashedID(parts...)
}

// reusedEvents returns the FROM and WHERE clauses that select, as "later", the captured events that have
// the ID of an earlier, different event. It omits those that a resync has copied, and returns the ID of such a copy.
// OFFSET makes PostgreSQL probe the index for each event, rather than read the whole outbox.
// Adding 0 keeps it from choosing the primary key for that probe when it has no statistics.
func (p *Plan) reusedEvents(fromRow int64) (from, newID string) {
	sourceID, later, probe := p.headerOf("later", header.SourceID), contentOf("later"), p.DB.choose(" offset 0", "")
	newID = p.contentID(sourceID, later)
	return fmt.Sprintf(` from %[1]s as later where later.id >= %[2]d and later.headers is not null and case
		when not exists (select 1 from %[1]s as earlier where earlier.event_id = later.event_id and earlier.id + 0 < later.id and %[3]s%[4]s) then false
		when %[5]s is null or %[6]s or %[7]s is not null then false
		else not exists (select 1 from %[1]s as copied where copied.event_id = %[8]s%[4]s) end`,
		p.own("outbox_events"), fromRow, p.provesReuse("earlier", later), probe,
		sourceID, p.isUUID("lower("+sourceID+")"), p.headerOf("later", header.Error), newID), newID
}

// preferIndexes overrides the statistics of an outbox, which are often outdated.
func (p *Plan) preferIndexes(ctx context.Context, tx Execer) error {
	if p.DB.Dialect != outrider.Postgres {
		return nil
	}
	return execAll(ctx, tx, builtInsOnly+"; set local enable_seqscan = off; set local jit = off")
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
		err = db.inspecting(ctx, func(q Querier) (err error) {
			reused, s.NextEvent, err = p.countRecentReuse(ctx, q, s.NextEvent)
			return err
		})
	}
	switch {
	case dbcheck.IsDenied(err):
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

// countRecentReuse also returns the row from which the next search must start.
func (p *Plan) countRecentReuse(ctx context.Context, q Querier, fromRow int64) (reused, next int64, err error) {
	if err := p.preferIndexes(ctx, q); err != nil {
		return 0, fromRow, err
	}
	var newest int64
	if err := q.QueryRowContext(ctx, "select coalesce(max(id), 0) from "+p.own("outbox_events")).Scan(&newest); err != nil {
		return 0, fromRow, err
	}
	start := newest - recentEvents
	if fromRow > 0 {
		start = max(min(start, fromRow), newest-maxRecentEvents)
	}
	from, _ := p.reusedEvents(start)
	err = q.QueryRowContext(ctx, fmt.Sprintf("select count(*), coalesce(min(later.id), %d)%s", newest+1, from)).Scan(&reused, &next)
	return reused, next, err
}

// countReuse searches the whole outbox.
func (p *Plan) countReuse(ctx context.Context) (n int64, err error) {
	err = p.DB.unlimited(ctx, func(tx *sql.Tx) error {
		if err := p.preferIndexes(ctx, tx); err != nil {
			return err
		}
		from, _ := p.reusedEvents(0)
		return tx.QueryRowContext(ctx, "select count(*)"+from).Scan(&n)
	})
	return n, err
}

// copyReused appends each event that has a reused ID again, with a new ID. It reads the
// outbox rather than the table, whose row may have been deleted.
func (p *Plan) copyReused(ctx context.Context) (n int64, err error) {
	err = p.DB.unlimited(ctx, func(tx *sql.Tx) error {
		if err := p.preferIndexes(ctx, tx); err != nil {
			return err
		}
		from, newID := p.reusedEvents(0)
		values := strings.Replace(EventColumns, "event_id", newID, 1)
		result, err := tx.ExecContext(ctx, "insert into "+p.own("outbox_events")+" ("+EventColumns+") select "+values+from+" order by later.id")
		if err == nil {
			n, err = result.RowsAffected()
		}
		return err
	})
	return n, err
}
