package adopt

import (
	"errors"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

// findRowSecurity reports policies that restrict the relay. A configured mapping is checked with
// the relay's own role; otherwise that role is unknown.
func (l *look) findRowSecurity() error {
	if l.dialect != outrider.Postgres || l.number(`select relrowsecurity::int from pg_class where oid = to_regclass(`+l.text(l.table)+`)`) == 0 {
		return nil
	}
	switch err := rowstore.CheckRowSecurity(l.ctx, l.db, l.Table); {
	case errors.Is(err, rowstore.ErrRowSecurity):
		l.found("row-security", "row-level security restricts this role, so the relay cannot deliver all events and this report may be incomplete", err.Error(), outrider.Hint(err))
	case err != nil:
		return err
	case !l.given:
		l.found("row-security", "row-level security is enabled; it does not restrict this role, but may restrict the relay's role", "pg_class.relrowsecurity is true for "+l.name,
			"run adopt --check -c FILE with the relay's role; if that role is restricted: alter role ROLE bypassrls")
	}
	return nil
}

// largeObjectColumn returns the payload or headers column if it holds large object references
// although its type is text or integer, as Hibernate's @Lob does. The store recognizes type oid.
func (l *look) largeObjectColumn() (column string, allRows bool) {
	for _, name := range []string{l.Table.Payload, l.Table.Headers} {
		if c := l.column(name); l.dialect != outrider.Postgres || !isText(c) && !isNumber(c) {
			continue
		}
		var oids []string
		for _, r := range l.sampled {
			if _, err := strconv.ParseUint(r[name], 10, 32); err == nil {
				oids = append(oids, r[name])
			}
		}
		if len(oids) == 0 {
			continue
		}
		n := l.number(`select count(*) from unnest('{` + strings.Join(oids, ",") + `}'::bigint[]) v (n) join pg_largeobject_metadata m on m.oid = v.n::oid`)
		if n > 0 {
			return name, n == int64(l.sampled.countSet(name))
		}
	}
	return "", false
}

func (l *look) inferLargeObjects() {
	if column, allRows := l.largeObjectColumn(); allRows {
		l.Table.LargeObjects = "read"
		l.note("large_objects", "read", column+" refers to large objects; the relay sends their content and needs SELECT on them")
	}
}

func (l *look) findLargeObjects() {
	if mode := l.Table.LargeObjects; mode == "read" || mode == "none" {
		return
	}
	if column, _ := l.largeObjectColumn(); column != "" {
		l.found("large-object", "column "+column+" appears to refer to large objects; the relay refuses to send such references", "some of its values are in pg_largeobject_metadata",
			"set large_objects: read to send the objects' content, or large_objects: none if the numbers are the data")
	}
}
