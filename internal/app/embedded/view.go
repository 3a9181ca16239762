package embedded

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
)

const observeTimeout = 15 * time.Second

// viewStatements return names and values, and need no privilege. Observation.java has the same statements.
var viewStatements = map[outrider.Dialect][]string{
	outrider.Postgres: {
		`select 'database', current_database()::text
		union all select 'started', extract(epoch from pg_postmaster_start_time())::text
		union all select 'read_only', case when pg_is_in_recovery() then 'ON' else 'OFF' end
		union all select 'schema ' || n, s from unnest(current_schemas(false)) with ordinality p (s, n)
		union all (select 'table ' || nspname || '.' || relname, case when relkind in ('r', 'p') then 'BASE TABLE' else 'VIEW' end
			from pg_class c join pg_namespace n on n.oid = relnamespace
			where relkind in ('r', 'p', 'v', 'f') and not relispartition
			and (nspname = any (current_schemas(false)) or relname in ('outbox_events', 'outbox_tasks'))
			order by relname not like 'outbox%', 1 limit 20000)`,
		`select 'ssl_cipher', coalesce(cipher, '') from pg_stat_ssl where pid = pg_backend_pid() and ssl is not null`,
		`select 'cluster', system_identifier::text from pg_control_system()`,
	},
	outrider.MySQL: {
		`show variables where variable_name in ('hostname', 'port', 'server_id', 'server_uuid',
			'read_only', 'innodb_read_only', 'log_bin', 'wsrep_on', 'lower_case_table_names')`,
		`show session status like 'Ssl_cipher'`,
		`select 'schema 1', database()`,
		`select concat('table ', table_schema, '.', table_name), table_type from information_schema.tables
			where table_schema = database() order by 1 limit 20000`,
		`select concat('table ', table_schema, '.', table_name), table_type from information_schema.tables
			where table_name in ('outbox_events', 'outbox_tasks') limit 20000`,
	},
}

// View is what one connection sees: the results of viewStatements. It lacks those of a statement that has failed.
type View map[string]string

// observe returns the view of a source without its schema setting. It adds "pooled" behind a PostgreSQL pooler.
func observe(ctx context.Context, source config.Source) (View, error) {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	db, dialect, err := drivers.OpenApplicationDB(source)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	conn, err := db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }() // nothing was written
	v := View{}
	for _, statement := range viewStatements[dialect] {
		err = errors.Join(err, v.read(ctx, conn, statement))
	}
	if !v.known() {
		return nil, errors.Join(errors.New("the server does not identify itself"), err)
	}
	return v, conn.Raw(func(driverConn any) error {
		if pg, err := pglogin.Underlying(driverConn); err == nil && pglogin.Pooled(pg.PgConn()) {
			v["pooled"] = "ON"
		}
		return nil
	})
}

func (v View) read(ctx context.Context, conn *sql.Conn, statement string) error {
	rows, err := conn.QueryContext(ctx, statement)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		var name, value sql.NullString
		if err := rows.Scan(&name, &value); err != nil {
			return err
		}
		v[strings.Replace(name.String, "Ssl_", "ssl_", 1)] = value.String
	}
	return rows.Err()
}

func (v View) known() bool { return v["database"] != "" || v["server_id"] != "" }

func (v View) readOnly() bool { return v["read_only"] != "OFF" || v["innodb_read_only"] == "ON" }

// server identifies one server process on PostgreSQL, and one server on MySQL.
func (v View) server() [5]string {
	return [...]string{v["started"], v["hostname"], v["port"], v["server_id"], v["server_uuid"]}
}

// path returns the search path, or the default database of MySQL.
func (v View) path() (schemas []string) {
	for n := 1; v["schema "+strconv.Itoa(n)] != ""; n++ {
		schemas = append(schemas, v["schema "+strconv.Itoa(n)])
	}
	return schemas
}

func (v View) sameName(a, b string) bool {
	return a == b || cmp.Or(v["lower_case_table_names"], "0") != "0" && strings.EqualFold(a, b)
}

// find returns the schema and the kind of a table. If the table is missing, it returns the schema
// in which it would be created, and no kind. An empty schema selects the search path.
func (v View) find(schema, table string) (foundIn, kind string) {
	path := v.path()
	if schema != "" {
		path = []string{schema}
	}
	for _, schema := range path {
		wanted := "table " + schema + "." + table
		for name, kind := range v {
			if v.sameName(name, wanted) {
				return schema, kind
			}
		}
	}
	return cmp.Or(path...), ""
}

// verdict is the result of a comparison. A higher value is worse.
type verdict int

const (
	same verdict = iota
	inconclusive
	different
)

// side is the connection of the application or of the child.
type side struct {
	View
	address string
	schema  string // of Outrider's tables, if a setting names it
}

// table is a table that the application writes to.
type table struct {
	schema, name string // schema is set if the mapping of an adopted table names it
	adopted      bool
}

func (s side) locate(t table) (schema, kind string) {
	if t.adopted {
		return s.find(t.schema, t.name)
	}
	return s.find(s.schema, t.name)
}

// compareServers treats a primary and its replicas as one server, as far as their views show that.
func compareServers(app, own side) verdict {
	a, b := app.View, own.View
	var unrelated bool
	switch {
	case a["database"] != b["database"]:
		return different
	case a.server() == b.server():
		return same
	case a["database"] != "": // PostgreSQL; a restored copy also has the identifier of its origin
		if a["cluster"] != "" && a["cluster"] == b["cluster"] && (a.readOnly() || b.readOnly()) {
			return same
		}
		unrelated = a["cluster"] != "" && b["cluster"] != "" && a["cluster"] != b["cluster"]
	default: // replication needs a binary log and distinct IDs, except in Galera and Aurora
		unrelated = (a["server_id"] == b["server_id"] || a["log_bin"] == "OFF" && b["log_bin"] == "OFF") &&
			a["wsrep_on"] != "ON" && b["wsrep_on"] != "ON" && !a.readOnly() && !b.readOnly()
	}
	if unrelated && app.address != own.address { // one address can stand for the nodes of a cluster
		return different
	}
	return inconclusive
}

// compareTable reports whether a name leads to the same table on both sides, or will once the child has created it.
func compareTable(app, own side, t table) verdict {
	appSchema, appKind := app.locate(t)
	ownSchema, ownKind := own.locate(t)
	result := compareServers(app, own)
	willBeFound := appKind == "" && ownKind == "" && app.schema == "" && slices.Contains(app.path(), ownSchema)
	if !app.sameName(appSchema, ownSchema) && !willBeFound {
		result = different
	}
	switch {
	case appKind == "" && (ownKind != "" || t.adopted), // the application can use another name or data source for it
		appKind == "VIEW", ownKind == "VIEW", appSchema == "", ownSchema == "":
		return min(result, inconclusive)
	}
	return result
}
