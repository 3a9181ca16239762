package adopt

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

// inferTimes says what zone or unit times have.
func (l *look) inferTimes() {
	t := &l.Table
	if names := l.times("naive"); len(names) > 0 {
		zone, why, usable := l.zone(names)
		t.Zone, why = zone, "no time zone is stored in "+strings.Join(names, ", ")+"; "+why
		if usable {
			l.note("zone", zone, why)
		} else {
			l.ask("zone", why)
		}
	}
	if names := l.times("number"); len(names) > 0 {
		t.Unit = l.unitOf(names[0])
		l.note("unit", t.Unit, "assumed unit of the Unix time in "+strings.Join(names, ", "))
	}
}

// ConsiderClientZone adjusts an inferred mapping to the time zone that a JDBC URL names, if any.
// A configuration with such a URL must set zone.
func (r *Report) ConsiderClientZone(zone string) {
	i := slices.IndexFunc(r.Lines, func(x Line) bool { return x.Key == "zone" })
	switch {
	case zone == "" || r.Configured():
	case i < 0:
		r.Lines = append(r.Lines, Line{Key: "zone", Value: "UTC", Why: "the JDBC URL names " + zone + ", but no mapped column stores a local time"})
	case r.zoneAssumed && r.Table.Zone != zone:
		r.Lines[i] = Line{Key: "zone", Why: required + "the JDBC URL names " + zone + "; " + r.Lines[i].Why}
	}
}

// findZone tells of times without zone: where the mapping is given, if it has another one than
// they seem to be in.
func (l *look) findZone() {
	const what = "timestamps without a time zone are misread unless zone matches the zone that the application writes"
	better := map[outrider.Dialect]string{outrider.Postgres: "; use timestamptz for new tables", outrider.MySQL: "; use timestamp for new tables"}
	for _, x := range l.Lines {
		if x.Key == "zone" {
			l.found("no-zone", what, x.Why, "verify the zone setting"+better[l.dialect])
		}
	}
	if names := l.times("naive"); l.given && len(names) > 0 {
		if zone, why, usable := l.zone(names); l.east(zone) > l.east(l.Table.Zone) || usable && l.east(zone) != l.east(l.Table.Zone) {
			l.found("no-zone", what+"; the mapping uses "+l.Table.Zone, "no time zone is stored in "+strings.Join(names, ", ")+"; "+why, "if the application writes times in "+zone+", set zone to that value")
		}
	}
}

// times are the columns of the mapping that hold one, and are of a kind.
func (l *look) times(kind string) (names []string) {
	t := &l.Table
	for _, name := range []string{t.CreatedAt, t.PublishedAt, t.NextAttempt, t.AvailableAt, t.ClaimedAt} {
		for _, c := range l.columns {
			if name != "" && c.Name == name && c.Is(kind) {
				names = append(names, name)
			}
		}
	}
	return names
}

// unitOf guesses that of a time that is a number, by its size.
func (l *look) unitOf(column string) string {
	n := l.number(`select max(t) from ` + l.sample(l.quote(column)+" as t"))
	switch {
	case n > 1e14:
		return "us"
	case n > 0 && n < 1e11:
		return "s"
	}
	return "ms"
}

// zone works out that of times which have none: the database gives them its own, unless an
// application does, as the newest of them shows. In a busy table that is of this moment.
// If usable is false, zone is only a lower bound.
func (l *look) zone(names []string) (zone, why string, usable bool) {
	zone, why = l.serverZone()
	if i := slices.IndexFunc(names, func(name string) bool { return strings.HasSuffix(plain(name), "utc") }); i >= 0 {
		zone, why = "UTC", "the name "+names[i]+" indicates UTC"
	}
	const slack, busy, farthest = 60, 900, 14 * 3600 // seconds
	newest, ahead := "", int64(0)                    // of the clock in UTC
	for _, name := range names {
		if name == l.Table.NextAttempt || name == l.Table.AvailableAt {
			continue // these are to come
		}
		n, ok := l.scalar(`select ` + l.ahead("max(t)") + ` from ` + l.sample(l.quote(name)+" as t"))
		if ok && n <= farthest+slack && (newest == "" || n > ahead) { // in no zone is it later
			newest, ahead = name, n
		}
	}
	fits := func(east int64) bool { return east-ahead >= -slack && east-ahead <= busy }
	switch east := l.east(zone); {
	case newest == "":
		l.zoneAssumed = true
		return zone, why + "; no row confirms that the application uses it", true
	case fits(east):
		return zone, why + ", and the newest " + newest + " matches it", true
	case fits(0):
		return "UTC", "the newest " + newest + " matches the current time in UTC, although " + why, true
	case ahead > east+slack: // no time is to come, and zones differ by quarters of an hour
		bound := int64(math.Ceil(float64(ahead-slack)/busy)) * busy
		justWritten := bound%1800 == 0 && bound-ahead <= 3*slack // in a zone that is in common use
		return offset(bound), why + ", but the newest " + newest + " would be in the future in " + zone + "; " + offset(bound) +
			" is only a lower bound for the offset, so enter the application's time zone", justWritten
	}
	l.zoneAssumed = true
	return zone, why + "; no row is recent enough to confirm that the application uses it", true
}

// serverZone is the one that the database gives to a time, and how that is known.
func (l *look) serverZone() (zone, why string) {
	var query string
	switch l.dialect {
	case outrider.Postgres:
		query = `select setting || ' (' || source || ')' from pg_settings where name = 'TimeZone' union all select name from pg_timezone_names where name = current_setting('TimeZone')`
	case outrider.MySQL:
		query = `select concat(@@global.time_zone, if(@@global.time_zone = 'SYSTEM', concat(' (', @@system_time_zone, ')'), '')) union all select @@global.time_zone from dual where @@global.time_zone <> 'SYSTEM'`
	default:
		return "UTC", "SQLite's date functions use UTC"
	}
	found, err := l.list(query)
	if err != nil || len(found) == 0 {
		return "UTC", "the server's time zone is unknown, so UTC is assumed"
	}
	why = "the server's time zone is " + found[0]
	switch east := l.east(""); {
	case len(found) > 1 && !strings.HasSuffix(found[1], "UTC"):
		return found[1], why
	case east != 0: // it has no name that it would know again
		return offset(east), why
	}
	return "UTC", why
}

// east is how many seconds a zone is before UTC now; "": the database's own.
func (l *look) east(zone string) int64 {
	switch l.dialect {
	case outrider.Postgres:
		if zone == "" {
			return l.number(`select extract(epoch from localtimestamp) - extract(epoch from now())`)
		}
		return l.number(`select extract(epoch from now() at time zone ` + l.zoneText(zone) + `) - extract(epoch from now())`)
	case outrider.MySQL:
		to := `@@global.time_zone`
		if zone != "" {
			to = l.text(zone)
		}
		return l.number(`select timestampdiff(second, t, convert_tz(t, '+00:00', ` + to + `)) from (select utc_timestamp() as t) s`)
	}
	var h, m int64
	if n, _ := fmt.Sscanf(zone, "%3d:%d", &h, &m); n == 2 {
		if zone[0] == '-' {
			m = -m
		}
		return h*3600 + m*60
	}
	return 0
}

// zoneText is a zone as SQL takes it: PostgreSQL reads the sign of a text the other way round.
func (l *look) zoneText(zone string) string {
	if l.dialect == outrider.Postgres && strings.ContainsAny(zone[:1], "+-") {
		return "interval " + l.text(zone)
	}
	return l.text(zone)
}

// offset is a zone that is so many seconds east of UTC.
func offset(east int64) string {
	sign := '+'
	if east < 0 {
		sign, east = '-', -east
	}
	return fmt.Sprintf("%c%02d:%02d", sign, east/3600, east%3600/60)
}

// ahead is an expression: how many seconds a time without zone is to come, in UTC.
func (l *look) ahead(t string) string {
	switch l.dialect {
	case outrider.Postgres:
		return "extract(epoch from " + t + ") - extract(epoch from now())"
	case outrider.MySQL:
		return "timestampdiff(second, utc_timestamp(), " + t + ")"
	}
	return "unixepoch(" + t + ") - unixepoch()"
}

// age is an expression: seconds since the time in a column.
func (l *look) age(column string) string {
	i := slices.IndexFunc(l.columns, func(x rowstore.Column) bool { return x.Name == column })
	if i < 0 {
		return "null"
	}
	t, zone := l.quote(column), l.Table.Zone
	switch c := l.columns[i]; {
	case c.Is("number"):
		now := map[outrider.Dialect]string{outrider.Postgres: "extract(epoch from now())", outrider.MySQL: "unix_timestamp()", outrider.SQLite: "unixepoch()"}
		unit := map[string]string{"s": "1", "us": "1000000"}[l.Table.Unit]
		return now[l.dialect] + " - " + t + " / " + cmp.Or(unit, "1000")
	case !c.Is("naive") || zone == "" || zone == "UTC":
	case l.dialect == outrider.Postgres:
		t = "(" + t + " at time zone " + l.zoneText(zone) + ")"
	case l.dialect == outrider.MySQL:
		t = "convert_tz(" + t + ", " + l.text(zone) + ", '+00:00')"
	default:
		t += " || " + l.text(zone)
	}
	return "-(" + l.ahead(t) + ")"
}
