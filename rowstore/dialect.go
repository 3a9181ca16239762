package rowstore

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
)

// dialect is what databases differ in.
type dialect struct {
	kind outrider.Dialect
	now  string // the server's clock in microseconds since 1970, when the statement began
	here string // the server that a connection leads to
	gone string // whether a relay's connection has ended, as far as this server can tell
	hold string // takes a relay's lock, whose number is both arguments; "": nobody can
	lock string // has a query lock its rows
	skip string // and leave out those that others have locked
	sum  string // of the ids that a query finds, as x
}

// The columns relay and server are those of {relays}. Where there is no relay, as
// beside a free lease, a lock's name has to be one all the same: MySQL refuses to look
// for NULL.
var dialects = map[outrider.Dialect]*dialect{
	outrider.MySQL: {
		kind: outrider.MySQL,
		now:  `timestampdiff(microsecond, '1970-01-01 00:00:00', utc_timestamp(6))`,
		here: mysqlHere,
		gone: `(server = ` + mysqlHere + ` and is_used_lock(concat('outrider.', coalesce(relay, 0))) is null)`,
		hold: `select if(is_used_lock(concat('outrider.', ?)) = connection_id(), 1, get_lock(concat('outrider.', ?), 0))`,
		lock: ` for update`,
		skip: ` for update skip locked`,
		sum:  `cast(coalesce(bit_xor(crc32(x)), 0) as signed)`,
	},
	outrider.Postgres: {
		kind: outrider.Postgres,
		now:  `(extract(epoch from statement_timestamp()) * 1000000)::bigint`,
		here: postgresHere,
		gone: `(server = ` + postgresHere + ` and not exists (select from pg_locks k where ` + postgresLock + ` = relay))`,
		hold: `select case when exists (select from pg_locks k where k.pid = pg_backend_pid() and ` + postgresLock + ` = ?::bigint)
			then true else pg_try_advisory_lock(?::bigint) end`,
		lock: ` for update`,
		skip: ` for update skip locked`,
		sum:  `coalesce(bit_xor(hashtextextended(x::text, 0)), 0)`,
	},
	// The database cannot tell there that a process has ended; see Presence.
	outrider.SQLite: {
		kind: outrider.SQLite,
		now:  `(cast(round((julianday('now') - 2440587.5) * 86400000.0) as integer) * 1000)`,
		here: `''`,
		gone: `(gone_at > 0)`,
		sum:  `coalesce(sum(length(x) + unicode(substr(x, -1))), 0)`,
	},
}

const (
	mysqlHere = `concat(@@hostname, ':', @@port, ':', @@server_id)`
	// A server that was started anew has none of the locks that there were.
	postgresHere = `extract(epoch from pg_postmaster_start_time())::text`
	postgresLock = `k.locktype = 'advisory' and k.objsubid = 1 and k.database = (select oid from pg_database where datname = current_database())
		and (k.classid::bigint << 32 | k.objid::bigint)`
)

// upsert ends an insert: a row that is there is given the new values of these columns.
func (d *dialect) upsert(key string, columns ...string) string {
	head, from, to := ` on conflict (`+key+`) do update set `, `excluded.`, ``
	if d.kind == outrider.MySQL {
		head, from, to = ` on duplicate key update `, `values(`, `)`
	}
	set := make([]string, len(columns))
	for i, c := range columns {
		set[i] = c + ` = ` + from + c + to
	}
	return head + strings.Join(set, `, `)
}

// CutName takes a table's name apart: shop.outbox is outbox in the schema shop. What has a dot of
// its own stands in quotes: "cap.published", or with those of MySQL.
func CutName(name string) (schema, table string) {
	if m := nameForm.FindStringSubmatch(name); m != nil {
		return strings.Trim(m[1], "\"`"), strings.Trim(m[2], "\"`")
	}
	return "", name
}

var nameForm = regexp.MustCompile("^(?:(\"[^\"]+\"|`[^`]+`|[^.\"`]+)\\.)?(\"[^\"]+\"|`[^`]+`|[^.\"`]+)$")

// name quotes an identifier, with its schema if it has one.
func (d *dialect) name(s string) string {
	schema, table := CutName(s)
	if schema == "" {
		return d.quote(table)
	}
	return d.quote(schema) + "." + d.quote(table)
}

func (d *dialect) quote(s string) string {
	q := `"`
	if d.kind == outrider.MySQL {
		q = "`"
	}
	return q + strings.ReplaceAll(s, q, q+q) + q
}

// text is a literal.
func (d *dialect) text(s string) string {
	if d.kind == outrider.MySQL {
		s = strings.ReplaceAll(s, `\`, `\\`)
	}
	return `'` + strings.ReplaceAll(s, `'`, `''`) + `'`
}

// bind puts the names of the outbox's tables, and the database's own marks for
// arguments, into a query. What stands in quotes stays.
func (d *dialect) bind(query, prefix string) string {
	var b strings.Builder
	b.Grow(len(query) + 32)
	args := 0
	for i := 0; i < len(query); i++ {
		switch c := query[i]; {
		case c == '\'' || c == '"' || c == '`':
			end := i + 1
			for end < len(query) && query[end] != c {
				if query[end] == '\\' && d.kind == outrider.MySQL {
					end++
				}
				end++
			}
			b.WriteString(query[i:min(end+1, len(query))])
			i = end
		case c == '{':
			b.WriteString(prefix)
		case c == '}':
		case c == '?' && d.kind == outrider.Postgres:
			args++
			b.WriteByte('$')
			b.WriteString(strconv.Itoa(args))
		default:
			b.WriteByte(c)
		}
	}
	return b.String()
}

// bigint is the type that a number is cast to.
func (d *dialect) bigint() string {
	if d.kind == outrider.MySQL {
		return `signed`
	}
	return `bigint`
}

// liveIndex is the index of {exceptions} on source and live.
const liveIndex = `{exceptions_live_idx}`

// exceptionsBy returns {exceptions} with an index hint for MySQL, which otherwise tends to read
// all rows of the source.
func (d *dialect) exceptionsBy(index string) string {
	if d.kind == outrider.MySQL {
		return `{exceptions} force index (` + index + `)`
	}
	return `{exceptions}`
}
