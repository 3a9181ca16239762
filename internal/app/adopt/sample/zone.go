package sample

import (
	"context"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// ServerZone returns the server's time zone, and how it was determined.
func (d *DB) ServerZone() (zone, why string) {
	var query string
	switch d.Dialect {
	case outrider.Postgres:
		query = `select setting || ' (' || source || ')' from pg_settings where name = 'TimeZone' union all select name from pg_timezone_names where name = current_setting('TimeZone')`
	case outrider.MySQL:
		query = `select concat(@@global.time_zone, if(@@global.time_zone = 'SYSTEM', concat(' (', @@system_time_zone, ')'), '')) union all select @@global.time_zone from dual where @@global.time_zone <> 'SYSTEM'`
	default:
		return "UTC", "SQLite's date functions use UTC"
	}
	found, err := d.Strings(query)
	if err != nil || len(found) == 0 {
		return "UTC", "the server's time zone is unknown, so UTC is assumed"
	}
	why = "the server's time zone is " + found[0]
	switch east := d.UTCOffset(""); {
	case len(found) > 1 && !strings.HasSuffix(found[1], "UTC"):
		return found[1], why
	case east != 0: // the server has no usable name for its zone
		return FormatOffset(east), why
	}
	return "UTC", why
}

// UTCOffset returns the current offset of a zone in seconds east of UTC. "" is the server's zone.
func (d *DB) UTCOffset(zone string) int64 {
	switch d.Dialect {
	case outrider.Postgres:
		if zone == "" {
			return d.Constant(`select extract(epoch from localtimestamp) - extract(epoch from now())`)
		}
		return d.Constant(`select extract(epoch from now() at time zone ` + d.ZoneLiteral(zone) + `) - extract(epoch from now())`)
	case outrider.MySQL:
		to := `@@global.time_zone`
		if zone != "" {
			to = d.Literal(zone)
		}
		return d.Constant(`select timestampdiff(second, t, convert_tz(t, '+00:00', ` + to + `)) from (select utc_timestamp() as t) s`)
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

// LastUpdate returns the seconds since a MySQL table was last changed. It reports false if that is unknown.
func (t *Table) LastUpdate(ctx context.Context) (age int64, known bool) {
	if t.DB.Dialect != outrider.MySQL {
		return 0, false
	}
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(Timeout))
	defer cancel()
	conn, err := t.DB.Pool.Conn(ctx)
	if err != nil {
		return 0, false
	}
	defer func() { _ = conn.Close() }() // nothing was written
	// MySQL caches the time for a day. MariaDB does not, and refuses the setting.
	_, _ = conn.ExecContext(ctx, `set session information_schema_stats_expiry = 0`)
	err = conn.QueryRowContext(ctx, `select timestampdiff(second, update_time, now()) from information_schema.tables
		where table_schema = `+t.Schema+` and table_name = `+t.DB.Literal(t.BareName)).Scan(&age)
	return age, err == nil
}

// ZoneLiteral returns a zone as SQL. PostgreSQL would invert the sign of an offset given as text.
func (d *DB) ZoneLiteral(zone string) string {
	if d.Dialect == outrider.Postgres && strings.ContainsAny(zone[:1], "+-") {
		return "interval " + d.Literal(zone)
	}
	return d.Literal(zone)
}

// FormatOffset formats seconds east of UTC as +HH:MM.
func FormatOffset(east int64) string {
	sign := '+'
	if east < 0 {
		sign, east = '-', -east
	}
	return fmt.Sprintf("%c%02d:%02d", sign, east/3600, east%3600/60)
}

// SecondsAhead returns SQL for the seconds by which a timestamp without a zone is ahead of UTC now.
func (d *DB) SecondsAhead(t string) string {
	switch d.Dialect {
	case outrider.Postgres:
		return "extract(epoch from " + t + ") - extract(epoch from now())"
	case outrider.MySQL:
		return "timestampdiff(second, utc_timestamp(), " + t + ")"
	}
	return "unixepoch(" + t + ") - unixepoch()"
}
