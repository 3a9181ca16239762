package migrate

import (
	"context"
	"crypto/md5"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// mysql is for MariaDB, too.
type mysql struct{}

// mysqlLockName returns the name of the migration lock as an SQL literal. Lock
// names are server-wide and limited to 64 characters, so it holds a hash of the
// database name. The hash is computed here because MySQL 9.6 has no md5(). It must
// stay MD5, or different releases would not exclude each other.
func mysqlLockName(ctx context.Context, c *sql.Conn) (string, error) {
	var database []byte // binary, so that the connection's character set has no effect
	if err := c.QueryRowContext(ctx, "select cast(database() as binary)").Scan(&database); err != nil {
		return "", err
	}
	return fmt.Sprintf("'outrider %x'", md5.Sum(database)), nil
}

// lock takes a lock of the session, as one of a transaction would end with the
// first table that is made. A runner that dies loses it with its connection. A
// day is as long as it takes.
func (mysql) lock(ctx context.Context, c *sql.Conn) (func(), error) {
	none := func() {}
	name, err := mysqlLockName(ctx, c)
	if err != nil {
		return none, err
	}
	var got sql.NullBool
	if err := c.QueryRowContext(ctx, "select get_lock("+name+", 86400)").Scan(&got); err != nil {
		return none, err
	}
	if !got.Bool {
		return none, errors.New("timed out after 24 hours waiting for another migration")
	}
	return func() { conclude(ctx, c, "do release_lock("+name+")") }, nil
}

func (mysql) exists(tables ...string) string {
	return "select count(*) from information_schema.tables where table_schema = database() and table_name in " + inList(tables)
}

func (mysql) createMigrations() string {
	return `create table if not exists outbox_migrations (
    set_name    varchar(64)  not null,
    version     int          not null,
    name        varchar(255) not null,
    checksum    varchar(64)  not null,
    fingerprint longtext     not null,
    applied_at  timestamp(6) not null default current_timestamp(6),
    primary key (set_name, version)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin`
}

func (mysql) appliedMicros() string { return "cast(unix_timestamp(applied_at) * 1000000 as signed)" }

// lockTable has nothing to offer: a lock of a transaction ends with the first
// table that is dropped, and with LOCK TABLES beside get_lock, MySQL 8.0.12 waits
// for itself.
func (mysql) lockTable(string) string { return "" }

func (mysql) placeholders() string { return "?, ?, ?, ?, ?" }

// fingerprintSQL makes a JSON array of the lines, since the server cuts what
// group_concat gives at 1,024 bytes. MySQL and MariaDB write types alike, but for
// the width of integers, and expressions each in its own way.
func (mysql) fingerprintSQL(tables []string) string {
	return strings.ReplaceAll(mysqlFingerprint, "{{tables}}", inList(tables))
}

const mysqlFingerprint = `(select json_arrayagg(concat_ws(char(9 using utf8mb4), what, def, expr)) from (
    select 'server' as what, concat(if(version() like '%MariaDB%', 'mariadb ', 'mysql '), substring_index(version(), '.', 2)) as def, '' as expr
    union all
    select concat('table ', table_name), lower(engine), ''
      from information_schema.tables where table_schema = database() and table_name in {{tables}}
    union all
    select concat('column ', table_name, '.', column_name),
           concat(if(data_type like '%int', regexp_replace(column_type, '[(][0-9]+[)]', ''), column_type),
                  coalesce(concat(' ', collation_name), ''),
                  if(is_nullable = 'YES', '', ' not null'),
                  if(extra like '%auto_increment%', ' auto_increment', ''),
                  if(coalesce(generation_expression, '') = '', '', ' generated')),
           concat(coalesce(concat('default ', column_default), ''), coalesce(generation_expression, ''))
      from information_schema.columns where table_schema = database() and table_name in {{tables}}
    union all
    select concat('index ', table_name, '.', index_name), if(max(non_unique), 'plain', 'unique'),
           group_concat(coalesce(column_name, 'expression'), coalesce(concat('(', sub_part, ')'), '') order by seq_in_index)
      from information_schema.statistics where table_schema = database() and table_name in {{tables}}
     group by table_name, index_name
    union all
    select concat('constraint ', table_name, '.', constraint_name), lower(constraint_type), ''
      from information_schema.table_constraints
     where table_schema = database() and table_name in {{tables}} and constraint_type in ('CHECK', 'FOREIGN KEY')
    union all
    select concat('trigger ', event_object_table, '.', trigger_name), '', concat_ws(' ', action_timing, event_manipulation, action_statement)
      from information_schema.triggers where event_object_schema = database() and event_object_table in {{tables}}
) x)`

// mysqlServable refuses servers that are older than what is tested, or that have no
// transactions.
func mysqlServable(ctx context.Context, db *sql.DB) error {
	var version string
	var named, innodb bool
	err := db.QueryRowContext(ctx, `select version(), database() is not null,
		exists (select 1 from information_schema.engines where engine = 'InnoDB' and support in ('YES', 'DEFAULT'))`).Scan(&version, &named, &innodb)
	if err != nil {
		return err
	}
	if !named {
		return outrider.WithHint(errors.New("no database is selected"), "add the database name to the DSN: mysql://USER:PASSWORD@HOST:PORT/DATABASE")
	}
	if old := mysqlTooOld(version); old != "" {
		return outrider.WithHint(errors.New(old), "upgrade the database server")
	}
	if !innodb {
		return outrider.WithHint(errors.New("the InnoDB storage engine is required but is not available"), "enable it in the server's configuration")
	}
	return nil
}

// mysqlTooOld says so of a version as the server tells it; "" if it is not.
func mysqlTooOld(version string) string {
	name, least, from := "MySQL", []int{8, 0, 1}, "8.0.1"
	if strings.Contains(version, "MariaDB") {
		name, least, from = "MariaDB", []int{10, 6, 0}, "10.6"
	}
	has := make([]int, 3)
	_, _ = fmt.Sscanf(version, "%d.%d.%d", &has[0], &has[1], &has[2]) // what is no number counts as 0
	if slices.Compare(has, least) >= 0 {
		return ""
	}
	return fmt.Sprintf("the server is %s %s, but %s %s or newer is required", name, version, name, from)
}

// mysqlDenied is an error that tells of a missing right, as the drivers print it.
var mysqlDenied = regexp.MustCompile(`(?i)\berror (1044|1142)\b`)

func explainMySQL(err error) error {
	if sqldb.IsStrictModeRefusal(err) {
		return outrider.WithHint(err, sqldb.StrictModeHint)
	}
	if !mysqlDenied.MatchString(err.Error()) {
		return err
	}
	return outrider.WithHint(err, "to check the schema: grant select on DATABASE.* to USER; to migrate: "+
		"grant create, create view, drop, alter, index, select, insert, update, delete on DATABASE.* to USER")
}
