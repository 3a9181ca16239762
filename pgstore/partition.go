package pgstore

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/pgschema"
)

// partition is a range of ids of outbox_events.
type partition struct {
	name string // as SQL has it
	from int64  // math.MinInt64: without beginning
	to   int64  // the first beyond it; noEnd: without end
}

const noEnd = math.MaxInt64

// partitions are those there are, in order, and the number of their set. The
// error says which ids have none.
func (v view) partitions(ctx context.Context) (set int64, parts []partition, err error) {
	var names, bounds []string
	var divided *string
	var first int64
	for range maxReads {
		err = v.q.QueryRow(ctx, `select (`+fingerprintSQL+`), 
			-- however much was declared removed: new ids need their partition
			least(coalesce((select first_id from outbox_source), 1) - 1, (select last_value from outbox_events_id_seq)) + 1,
			coalesce(array_agg(c.oid::regclass::text), '{}'), coalesce(array_agg(coalesce(pg_get_expr(c.relpartbound, c.oid), '')), '{}'),
			min(c.oid::regclass::text) filter (where c.relkind = 'p')
		from pg_inherits i join pg_class c on c.oid = i.inhrelid
		where i.inhparent = 'outbox_events'::regclass and not i.inhdetachpending`).Scan(&set, &first, &names, &bounds, &divided)
		// A partition that was dropped during the statement has no bounds.
		if err != nil || !slices.Contains(bounds, "") {
			break
		}
	}
	if err != nil {
		return 0, nil, Explain(fmt.Errorf("list the partitions of outbox_events: %w", err))
	}
	if divided != nil {
		return 0, nil, outrider.WithHint(fmt.Errorf("partition %s of outbox_events has subpartitions, which are not supported because a missing one cannot be detected", *divided),
			"delivery is paused: replace it with a partition that has no subpartitions")
	}
	for i, bound := range bounds {
		if p, ok := parseBound(names[i], bound); ok {
			parts = append(parts, p)
		}
	}
	slices.SortFunc(parts, func(a, b partition) int { return cmp.Compare(a.from, b.from) })
	return set, parts, gap(v.cfg.Schema, parts, first)
}

var boundForm = regexp.MustCompile(`^FOR VALUES FROM \('?(-?\d+|MINVALUE)'?\) TO \('?(-?\d+|MAXVALUE)'?\)$`)

// parseBound reads a partition's bounds as the database prints them. false: it
// is no range, but the default partition, which stands in for none: what is
// missing has not been moved there.
func parseBound(name, bound string) (partition, bool) {
	m := boundForm.FindStringSubmatch(bound)
	if m == nil {
		return partition{}, false
	}
	p := partition{name: name, from: math.MinInt64, to: noEnd}
	var err error
	if m[1] != "MINVALUE" {
		if p.from, err = strconv.ParseInt(m[1], 10, 64); err != nil {
			return partition{}, false
		}
	}
	if m[2] != "MAXVALUE" {
		if p.to, err = strconv.ParseInt(m[2], 10, 64); err != nil {
			return partition{}, false
		}
	}
	return p, true
}

// gap finds the lowest ids from first on that have no partition. parts are
// in order.
func gap(schema string, parts []partition, first int64) error {
	events := pgschema.Qualify(schema, "outbox_events")
	at := first
	for _, p := range parts {
		if p.from > at {
			return outrider.WithHint(
				fmt.Errorf("outbox_events has no partition for the ids from %d to %d: the missing partition may contain undelivered events", at, p.from-1),
				fmt.Sprintf("delivery is paused until the partition is attached: alter table %s attach partition NAME for values from (%s) to (%d). If it was removed intentionally and no destination needs its events: update %s set first_id = %[3]d",
					events, bound(at, first), p.from, pgschema.Qualify(schema, "outbox_source")))
		}
		if at = max(at, p.to); at == noEnd {
			return nil
		}
	}
	return outrider.WithHint(
		fmt.Errorf("outbox_events has no partition for the ids from %d onward: inserts fail, and the missing partition may contain undelivered events", at),
		fmt.Sprintf("delivery is paused until the partition is attached: alter table %s attach partition NAME for values from (%s) to (maxvalue). If it never existed, create it: create table %[1]s_p%[3]d partition of %[1]s for values from (%[2]s) to (maxvalue)", events, bound(at, first), at))
}

// bound is where the partition that holds at begins, in SQL. What begins the
// table had no beginning.
func bound(at, first int64) string {
	if at == first && first == 1 {
		return "minvalue"
	}
	return itoa(at)
}

// last is the partition that has no end.
func last(parts []partition) *partition {
	for i := range parts {
		if parts[i].to == noEnd {
			return &parts[i]
		}
	}
	return nil
}

// start is where the partition begins, in SQL.
func (p partition) start() string {
	if p.from == math.MinInt64 {
		return "minvalue"
	}
	return itoa(p.from)
}
