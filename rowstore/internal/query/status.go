package query

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/internal/text/shell"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/rowstore/internal/tablecheck"
	"github.com/outrider-dev/outrider/store"
)

// Status implements store.Inspector. Above a cap, the pending count is an estimate and the other
// counts are lower bounds.
func (in *Inspector) Status(ctx context.Context, f tablecheck.Freshness) (store.Status, error) {
	ctx, cancel := in.limit(ctx, false)
	defer cancel()
	status := store.Status{Destinations: []store.DestinationStatus{}, Relays: []store.RelayStatus{}}
	err := in.readStatus(ctx, f, &status)
	return status, in.wrap("status", err)
}

func (in *Inspector) readStatus(ctx context.Context, f tablecheck.Freshness, status *store.Status) error {
	o := in.o
	if err := o.Relays.RecordDisconnected(ctx, 0); err != nil {
		return err
	}
	status.Workers, status.DiscardWrites = o.HasWorkers(), in.DiscardWrites()
	s, err := in.snapshot(ctx)
	if err != nil {
		return err
	}
	s.freshness = f
	status.Warnings = in.partitions.Warnings(ctx)
	orphans, err := in.checkRows(ctx, s, status)
	if err != nil {
		return err
	}
	if s.known {
		d, err := countDestination(ctx, s, orphans)
		if err == nil && o.HasWorkers() {
			d.HeldTypes, err = o.Holds.ReadIfAllowed(ctx, o.DB)
		}
		if err == nil && o.NativeTasks {
			var held map[string]time.Duration
			held, err = o.GroupHolds.ReadIfAllowed(ctx, o.DB)
			d.HeldGroups = state.HeldGroups(held)
		}
		if err == nil {
			d.Schedules, err = readSchedules(ctx, o)
		}
		if err == nil && d.Publishing.N > 0 {
			var warning string
			warning, err = foreignClaimWarning(ctx, s, d.Leases)
			addWarnings(status, "stuck-publishing", warning)
		}
		if status.Destinations = append(status.Destinations, d); err != nil {
			return err
		}
	}
	if status.Relays, err = readRelays(ctx, o); err != nil {
		return err
	}
	return o.DB.Row(ctx, []any{&status.Storage.Bytes}, sizeQuery(o.Table))
}

// InspectLeases implements store.SQLStore.
func (in *Inspector) InspectLeases(ctx context.Context) (status store.Status, err error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	if err := in.o.Relays.RecordDisconnected(ctx, 0); err != nil {
		return status, in.wrap("status", err)
	}
	status.Workers = in.o.HasWorkers()
	s, err := in.snapshot(ctx)
	if err == nil && s.known {
		var leases []store.LeaseStatus
		if leases, err = readLeases(ctx, in.o); err == nil {
			status.Destinations = []store.DestinationStatus{{Name: s.destination, Leases: leases}}
		}
	}
	if err == nil {
		status.Relays, err = readRelays(ctx, in.o)
	}
	return status, in.wrap("status", err)
}

func readLeases(ctx context.Context, o *state.Outbox) (leases []store.LeaseStatus, err error) {
	err = o.DB.Rows(ctx, func(r *sql.Rows) error {
		var l store.LeaseStatus
		var lanes, expires int64
		err := r.Scan(&l.ID, &lanes, &l.Owner, &l.Epoch, &expires, &l.Gone)
		l.Lanes = store.LaneSet(lanes)
		l.Count, l.Expires = l.Lanes.Len(), time.Duration(expires)*time.Microsecond
		leases = append(leases, l)
		return err
	}, `select l.lease, l.lanes, case when l.owner is null then '' else coalesce(r.name, '(gone)') end, l.epoch, coalesce(r.expires_at - `+o.Now()+`, 0),
			case when r.relay is not null and `+o.Relays.Disconnected+` then 1 else 0 end
		from {leases} l left join {relays} r on r.relay = l.owner where l.source = ? order by l.lease`, o.Source)
	return leases, err
}

func readRelays(ctx context.Context, o *state.Outbox) ([]store.RelayStatus, error) {
	relays := []store.RelayStatus{}
	err := o.DB.Rows(ctx, func(r *sql.Rows) error {
		var relay store.RelayStatus
		var seen int64
		err := r.Scan(&relay.Name, &seen, &relay.Gone)
		relay.Seen = max(0, time.Duration(seen)*time.Microsecond)
		relays = append(relays, relay)
		return err
	}, `select name, `+o.Now()+` - seen_at, case when expires_at <= `+o.Now()+` or `+o.Relays.Disconnected+` then 1 else 0 end
		from {relays} where source = ? order by name limit 1000`, o.Source)
	return relays, err
}

// sizeQuery selects the size of the event table in bytes. On SQLite, it is the size of the database.
func sizeQuery(t *mapping.Table) string {
	switch t.Kind() {
	case outrider.Postgres:
		return `select coalesce(pg_total_relation_size(to_regclass(` + t.Literal(t.Quoted) + `)), 0)`
	case outrider.MySQL:
		schema, name := sqldb.SplitName(t.Name)
		return `select cast(coalesce(sum(data_length + index_length), 0) as signed) from information_schema.tables
			where table_schema = coalesce(nullif(` + t.Literal(schema) + `, ''), database()) and table_name = ` + t.Literal(name)
	}
	return `select page_count * page_size from pragma_page_count, pragma_page_size`
}

// findOrphans returns the rows that state.Claims.Orphans describes, sorted.
func findOrphans(ctx context.Context, s *snapshot) (orphans []mapping.SortKey, err error) {
	o := s.o
	if !o.MarksClaims() {
		return nil, nil
	}
	claimed, err := s.claimed(ctx)
	if err != nil {
		return nil, err
	}
	err = o.DB.Read(ctx, func(t *state.Tx) error {
		keys, err := o.Keys.Select(t, claimed.From()+` and `+o.Where.NeverExpires()+` limit ?`, claimed.With(countCap)...)
		if err == nil {
			keys, err = o.Claims.Unowned(t, keys)
		}
		if err == nil { // Read them again: a row that was settled between the two queries also has no owner.
			orphans, err = o.Claims.Orphans(t, keys, ``)
		}
		return err
	})
	slices.Sort(orphans)
	return orphans, err
}

// orphanWarning reports orphaned rows, or is empty.
func orphanWarning(o *state.Outbox, orphans []mapping.SortKey) string {
	if len(orphans) == 0 {
		return ""
	}
	m, fix := o.Mapping, "unless another process is working on a row, release it with outrider retry ROW"
	switch row := m.Keys.RowID(orphans[0]); {
	case o.Builtin, o.HasWorkers():
	case len(orphans) == 1 && !strings.HasPrefix(row, "-"):
		fix = "unless another process is working on it, release it with: outrider retry " + shell.Quote(row)
	default:
		fix = "unless another process is working on them, " + releaseAdvice(o, orphans)
	}
	cause := "no claimed_at column is mapped"
	if m.ClaimedAt != "" {
		cause = "column " + m.ClaimedAt + " is NULL, invalid or in the future"
	}
	return fmt.Sprintf("table %s, %s: status %s will not expire because %s; %s", m.Name, m.Keys.Describe(orphans), m.Status.Publishing, cause, fix)
}

// releaseAdvice ends with the statement that releases the first of some sorted rows.
func releaseAdvice(o *state.Outbox, keys []mapping.SortKey) string {
	const listed = 50 // longer fixes are truncated
	if len(keys) > listed {
		return fmt.Sprintf("release the first %d now, and check again: %s", listed, o.Rows.ReleaseSQL(keys[:listed]))
	}
	return "release all now: " + o.Rows.ReleaseSQL(keys)
}

// foreignClaimAge is the age from which a claim of another publisher is reported.
const foreignClaimAge = 30 * time.Second

// foreignClaimWarning reports the events for which a running relay waits because another publisher
// has left them claimed, or is empty.
func foreignClaimWarning(ctx context.Context, s *snapshot, leases []store.LeaseStatus) (warning string, err error) {
	o := s.o
	if o.Builtin || o.HasWorkers() || o.ClaimedAt == "" || !o.MarksClaims() || !slices.ContainsFunc(leases, store.LeaseStatus.Held) {
		return "", nil
	}
	age := o.Now() + ` - ` + o.Times.WaitMicros(o.ClaimedAt)
	old := fmt.Sprintf(`%s and %s between %d and %d`, o.Where.Claimed+o.Where.Owned, age, foreignClaimAge.Microseconds(), o.StuckAfter.Microseconds())
	claimed, err := s.claimed(ctx)
	if err != nil {
		return "", err
	}
	err = o.DB.Read(ctx, func(t *state.Tx) error {
		keys, err := o.Keys.Select(t, claimed.From()+` and `+old+` limit ?`, claimed.With(countCap)...)
		if err == nil {
			keys, err = o.Claims.Unowned(t, keys)
		}
		if err == nil { // as in findOrphans
			keys, err = o.Keys.Filter(t, keys, old, ``)
		}
		if err == nil && len(keys) > 0 {
			slices.Sort(keys)
			warning = fmt.Sprintf("another publisher has left %s claimed, and relays wait until the claim is %s old (stuck_after)", o.Keys.Describe(keys), words.Duration(o.StuckAfter))
			if slices.ContainsFunc(keys, s.unmapped.ClaimBlocks) {
				warning += ", as do later events of the same key with order: block"
			}
			warning += "; if that publisher has stopped, " + releaseAdvice(o, keys)
		}
		return err
	})
	return warning, err
}

// isolationWarning reports the isolated rows of a set, or is empty. Warnings are not masked, so the
// database's error for the first row, which can quote that row, is returned separately.
func isolationWarning(m *mapping.Mapping, live *state.StateSet) (warning, databaseError string) {
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(live.Rows)), func(key mapping.SortKey) bool { return !live.Rows[key].Isolated() })
	if len(keys) == 0 {
		return "", ""
	}
	first := live.Rows[keys[0]]
	cause := first.Class
	if key, _, ok := strings.Cut(first.Message, errtext.ExpressionFailed); ok && first.Class == state.ClassClaimRejected {
		cause = key + errtext.ExpressionFailed
	}
	fix := "correct the cause, and the rows are tried again automatically"
	if slices.ContainsFunc(keys, func(key mapping.SortKey) bool { return !errtext.IsRechecked(live.Rows[key].Class) }) {
		fix = "correct the cause, then retry or skip the rows that remain FAILED"
	}
	return fmt.Sprintf("table %s, %s: isolated as FAILED after a read or write error (first: %s); %s", m.Name, m.Keys.Describe(keys), cause, fix), first.Message
}

// deletionWarning reports the FAILED rows that were deleted from a table, or is empty.
func deletionWarning(table string, count state.DeletionCount) string {
	if count.Rows == 0 {
		return ""
	}
	const layout = "2006-01-02 15:04 MST"
	first, last := time.UnixMicro(count.First).UTC().Format(layout), time.UnixMicro(count.Last).UTC().Format(layout)
	rows, when := "rows", "at "+last
	if count.Rows == 1 {
		rows = "row"
	}
	if first != last {
		when = "between " + first + " and " + last
	}
	return fmt.Sprintf("something other than Outrider has deleted %d FAILED %s from table %s, noticed %s; "+
		"unless that was intended, restrict the job that deletes them to delivered rows, and restore them from a backup", count.Rows, rows, table, when)
}
