package pgcdc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// connect opens a dedicated connection with the address and current credentials of the pool.
func connect(ctx context.Context, db capture.DB, settings map[string]string) (*pgconn.PgConn, error) {
	pooled, err := db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	var config *pgconn.Config
	var major int
	err = pooled.Raw(func(driverConn any) error {
		conn, err := pglogin.Underlying(driverConn)
		if err != nil {
			return err
		}
		major = majorVersion(conn.PgConn())
		config, err = pglogin.CurrentConfig(ctx, conn)
		return err
	})
	if err = errors.Join(err, pooled.Close()); err != nil {
		return nil, err
	}
	settings["application_name"], settings["client_encoding"] = "outrider-capture", "UTF8"
	// Creating a slot waits for locks, and a large source transaction takes any time to copy.
	for _, name := range []string{"statement_timeout", "lock_timeout", "idle_in_transaction_session_timeout", "idle_session_timeout"} {
		settings[name] = cmp.Or(settings[name], "0")
	}
	if major >= 17 {
		settings["transaction_timeout"] = "0"
	}
	maps.DeleteFunc(config.RuntimeParams, func(name, _ string) bool { return settings[strings.ToLower(name)] != "" })
	maps.Copy(config.RuntimeParams, settings)
	return pgconn.ConnectConfig(ctx, config)
}

// copySearchPath gives a dedicated connection the schema setting of the pool, which is not part of its DSN.
func copySearchPath(ctx context.Context, db capture.DB, conn *pgconn.PgConn) error {
	var path []byte
	if err := db.QueryRowContext(ctx, `show search_path`).Scan(&path); err != nil {
		return err
	}
	return conn.ExecParams(ctx, `select pg_catalog.set_config('search_path', $1, false)`, [][]byte{path}, nil, nil, nil).Read().Err
}

// majorVersion returns 0 if the version is unknown.
func majorVersion(conn *pgconn.PgConn) (major int) {
	_, _ = fmt.Sscanf(conn.ParameterStatus("server_version"), "%d", &major) // major stays 0 on failure
	return major
}

// connectReplication opens a connection that the server closes after timeout without a status update.
func connectReplication(ctx context.Context, db capture.DB, timeout time.Duration) (*pgconn.PgConn, error) {
	settings := map[string]string{"replication": "database", "wal_sender_timeout": fmt.Sprint(timeout.Milliseconds())}
	for _, s := range capture.OutputSettings {
		settings[s[0]] = s[1]
	}
	conn, err := connect(ctx, db, settings)
	if err == nil {
		return conn, nil
	}
	err = fmt.Errorf("open a replication connection: %w", err)
	switch sqldb.SQLState(err) {
	case codeDenied:
		var role string
		if db.QueryRowContext(ctx, `select pg_catalog.quote_ident(session_user)`).Scan(&role) == nil {
			err = outrider.WithHint(err, fmt.Sprintf("as a superuser, run: ALTER ROLE %[1]s REPLICATION; on Amazon RDS: GRANT rds_replication TO %[1]s;", role))
		}
	case codeNotAuthorized, codeInvalidPassword:
		err = outrider.WithHint(err, "allow this login for replication; on Amazon RDS with IAM authentication, set rds.iam_auth_for_replication = 1")
	case codeTooManyConnections:
		err = outrider.WithHint(err, "raise max_wal_senders and restart PostgreSQL")
	case codeProtocolViolation:
		err = outrider.WithHint(err, "connect directly to PostgreSQL instead of through a pooler, or use capture: trigger")
	}
	return nil, err
}

// SQLSTATE codes.
const (
	codeProtocolViolation  = "08P01"
	codeNotAuthorized      = "28000"
	codeInvalidPassword    = "28P01"
	codeDenied             = "42501"
	codeUndefinedObject    = "42704"
	codeTooManyConnections = "53300"
	codeLimitExceeded      = "53400"
	codeInUse              = "55006"
)

// disconnect also works after ctx has ended. The server rolls back what is unfinished.
func disconnect(ctx context.Context, conn *pgconn.PgConn) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ctxtime.Limit(time.Second))
	defer cancel()
	_ = conn.Close(ctx) // the socket is closed in any case
}

// CheckServer returns an error with the fix if the server or the role cannot use logical replication.
func CheckServer(ctx context.Context, db capture.DB) error {
	var level string
	if err := db.QueryRowContext(ctx, `show wal_level`).Scan(&level); err != nil {
		return err
	}
	if level != "logical" {
		return outrider.WithHint(fmt.Errorf("wal_level is %s, but log capture requires logical", level),
			"run ALTER SYSTEM SET wal_level = logical; and restart PostgreSQL (on Amazon RDS, set rds.logical_replication = 1), or use capture: trigger")
	}
	conn, err := connectReplication(ctx, db, defaultTimeout)
	if err == nil {
		disconnect(ctx, conn)
	}
	return err
}

// CheckPrivileges returns an error with the fix if the role cannot store captured events.
func CheckPrivileges(ctx context.Context, db capture.DB) error {
	var grants string
	err := db.QueryRowContext(ctx, `
		select coalesce(string_agg(pg_catalog.format('GRANT %s TO %I;', privilege, current_user), ' '), '') from (values
			('INSERT ON outbox_events', has_table_privilege('outbox_events', 'insert')),
			('USAGE ON SEQUENCE outbox_events_id_seq', has_sequence_privilege('outbox_events_id_seq', 'usage, update')),
			('UPDATE ON outbox_capture', has_table_privilege('outbox_capture', 'update')),
			('SELECT ON outbox_capture_namespaces', has_table_privilege('outbox_capture_namespaces', 'select'))
		) required (privilege, granted) where not granted`).Scan(&grants)
	if err != nil || grants == "" {
		return err
	}
	return outrider.WithHint(errors.New("the role lacks privileges that log capture requires"), "as the tables' owner, run: "+grants)
}
