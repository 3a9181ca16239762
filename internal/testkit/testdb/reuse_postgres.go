package testdb

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	// Objects that initdb did not create have an OID of at least 16384.
	postgresTables     = `SELECT oid::regclass::text FROM pg_class WHERE oid >= 16384 AND relkind IN ('r', 'p') AND relpersistence <> 't'`
	postgresUsedTables = postgresTables + ` AND relkind = 'r' AND (reltuples >= 0 OR pg_relation_size(oid) > 0)`

	// postgresCatalog is a fingerprint. A changed row has a new xmin, and almost every kind of object has a row in
	// pg_depend. pg_class is compared by value, because TRUNCATE updates it.
	postgresCatalog = `SELECT sum(hashtextextended(entry, 0))::text FROM (
		SELECT (oid, relname, relowner, relacl, reloptions, relrowsecurity, relforcerowsecurity, relreplident, relpersistence, reltablespace)::text
			FROM pg_class WHERE oid >= 16384 OR relacl IS NOT NULL
		UNION ALL SELECT xmin::text FROM pg_attribute WHERE attrelid >= 16384
		UNION ALL SELECT xmin::text FROM pg_depend WHERE objid >= 16384
		UNION ALL SELECT xmin::text FROM pg_description WHERE objoid >= 16384
		UNION ALL SELECT xmin::text FROM pg_proc WHERE oid >= 16384 OR proacl IS NOT NULL
		UNION ALL SELECT xmin::text FROM pg_type WHERE oid >= 16384
		UNION ALL SELECT xmin::text FROM pg_constraint
		UNION ALL SELECT xmin::text FROM pg_default_acl
		UNION ALL SELECT xmin::text FROM pg_enum
		UNION ALL SELECT xmin::text FROM pg_index
		UNION ALL SELECT xmin::text FROM pg_largeobject_metadata
		UNION ALL SELECT xmin::text FROM pg_namespace
		UNION ALL SELECT xmin::text FROM pg_publication
		UNION ALL SELECT xmin::text FROM pg_sequence
		UNION ALL SELECT xmin::text FROM pg_trigger
		UNION ALL SELECT concat(d.xmin, '/', s.xmin) FROM pg_database d LEFT JOIN pg_db_role_setting s ON s.setdatabase = d.oid
			WHERE datname = current_database()
		UNION ALL SELECT slot_name::text FROM pg_replication_slots WHERE database = current_database()
		UNION ALL SELECT gid FROM pg_prepared_xacts WHERE database = current_database()) AS catalog (entry)`
)

type postgresSnapshot struct {
	database
	catalog   string
	tables    []string
	rows      map[string][]byte // by table, in the format of COPY
	sequences []string          // statements that restore them
}

func snapshotPostgres(t testing.TB, db database) *postgresSnapshot {
	t.Helper()
	ctx := t.Context()
	conn, err := pgx.Connect(ctx, db.dsn)
	check(t, err)
	defer conn.Close(ctx)
	list := func(query string, args ...any) []string {
		values, err := texts(ctx, conn, query, args...)
		check(t, err)
		return values
	}
	s := &postgresSnapshot{database: db, catalog: list(postgresCatalog)[0], tables: list(postgresTables), rows: map[string][]byte{}}
	for _, table := range list(postgresUsedTables) {
		var rows bytes.Buffer
		_, err := conn.PgConn().CopyTo(ctx, &rows, "COPY "+table+" TO STDOUT")
		check(t, err)
		s.rows[table] = rows.Bytes()
	}
	for _, sequence := range list(`SELECT seqrelid::regclass::text FROM pg_sequence`) {
		s.sequences = append(s.sequences, list(`SELECT format('SELECT setval(%L, %s, %L)', $1::text, last_value, is_called) FROM `+sequence, sequence)...)
	}
	return s
}

func (s *postgresSnapshot) restore(ctx context.Context) error {
	// The role replica disables triggers and foreign keys. Only a prepared transaction can cause the lock timeout.
	conn, err := pgx.Connect(ctx, WithParams(s.dsn, "session_replication_role=replica", "lock_timeout=5s", "default_query_exec_mode=exec"))
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	if err := endOtherSessions(ctx, conn); err != nil {
		return err
	}
	if err := s.restoreCatalog(ctx, conn); err != nil {
		return err
	}
	used, err := texts(ctx, conn, postgresUsedTables)
	if err != nil {
		return err
	}
	statements := append([]string{"DELETE FROM pg_statistic WHERE starelid >= 16384", "SELECT pg_stat_reset()"}, s.sequences...)
	if len(used) > 0 {
		statements = append(statements, "TRUNCATE "+strings.Join(used, ", ")+" CASCADE")
	}
	if _, err := conn.Exec(ctx, strings.Join(statements, "; ")); err != nil {
		return err
	}
	for table, rows := range s.rows {
		if _, err := conn.PgConn().CopyFrom(ctx, bytes.NewReader(rows), "COPY "+table+" FROM STDIN"); err != nil {
			return err
		}
	}
	return nil
}

// restoreCatalog drops the added tables, and fails if any other difference remains.
func (s *postgresSnapshot) restoreCatalog(ctx context.Context, conn *pgx.Conn) error {
	tables, err := texts(ctx, conn, postgresTables)
	if err != nil {
		return err
	}
	if added := slices.DeleteFunc(tables, func(name string) bool { return slices.Contains(s.tables, name) }); len(added) > 0 {
		if _, err := conn.Exec(ctx, "DROP TABLE "+strings.Join(added, ", ")+" CASCADE"); err != nil {
			return err
		}
	}
	var catalog string
	if err := conn.QueryRow(ctx, postgresCatalog).Scan(&catalog); err != nil {
		return err
	}
	if catalog != s.catalog {
		return errCatalogChanged
	}
	return nil
}

// endOtherSessions returns when conn is the only session in its database.
func endOtherSessions(ctx context.Context, conn *pgx.Conn) error {
	for ; ; time.Sleep(5 * time.Millisecond) {
		found, err := conn.Exec(ctx, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()`)
		if err != nil || found.RowsAffected() == 0 {
			return err
		}
	}
}
