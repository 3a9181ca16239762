// Package testdb gives tests the real servers that scripts/servers brings up.
//
// Each helper reads the address of its server from the environment. Without it the test is skipped,
// with a line that says how to get the server; it fails instead where CI or OUTRIDER_TEST_REQUIRE is
// set, so that no run is green because a server was missing.
//
// The package is for tests only and must not be linked into the binary.
package testdb

import (
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// The environment variables that scripts/servers env prints.
const (
	EnvPostgres  = "OUTRIDER_TEST_POSTGRES"        // URL, a superuser
	EnvPooler    = "OUTRIDER_TEST_POSTGRES_POOLER" // URL, pgbouncer in transaction mode before the same server
	EnvMySQL     = "OUTRIDER_TEST_MYSQL"           // URL, root
	EnvMariaDB   = "OUTRIDER_TEST_MARIADB"         // URL, root
	EnvKafka     = "OUTRIDER_TEST_KAFKA"           // host:port, PLAINTEXT
	EnvKafkaSASL = "OUTRIDER_TEST_KAFKA_SASL"      // kafka://user:password@host:port, SASL_PLAINTEXT
	EnvKafkaTLS  = "OUTRIDER_TEST_KAFKA_TLS"       // kafka://user:password@host:port?ca=FILE, SASL_SSL
	EnvNATS      = "OUTRIDER_TEST_NATS"            // URL, JetStream enabled
	EnvRabbitMQ  = "OUTRIDER_TEST_RABBITMQ"        // URL of a node that lets guest in
	EnvRedis     = "OUTRIDER_TEST_REDIS"           // host:port
	EnvSQS       = "OUTRIDER_TEST_SQS"             // URL of ElasticMQ
	EnvSNS       = "OUTRIDER_TEST_SNS"             // URL of moto

	// EnvRequire makes a missing server a failure. CI does the same.
	EnvRequire = "OUTRIDER_TEST_REQUIRE"
)

// limit ends a request to a server that hangs.
const limit = 2 * time.Minute

// Postgres creates an empty database with a name of its own and returns its URL, with the rights of
// a superuser. When the test ends the database is dropped, whoever is still connected to it, along
// with its replication slots and prepared transactions.
func Postgres(t testing.TB) string {
	t.Helper()
	return New(t, EnvPostgres)
}

// New is Postgres, MySQL or MariaDB, for the server that EnvPostgres, EnvMySQL or EnvMariaDB names.
func New(t testing.TB, env string) string {
	t.Helper()
	db := create(t, env, t.Name())
	t.Cleanup(func() {
		if err := db.drop(); err != nil {
			t.Errorf("testdb: %v", err)
		}
	})
	return db.dsn
}

// database is a database that this process created.
type database struct{ env, server, name, dsn string }

func create(t testing.TB, env, label string) database {
	t.Helper()
	db := database{env: env, server: lookup(t, env), name: databaseName(label)}
	u, err := url.Parse(db.server)
	if err != nil {
		t.Fatalf("testdb: %s: %v", env, err)
	}
	u.Path = "/" + db.name
	db.dsn = u.String()
	if env == EnvPostgres {
		// Nobody is ever connected to template0, so creation never waits for anybody.
		err = exec(db.server, "CREATE DATABASE "+db.name+" TEMPLATE template0")
	} else {
		err = createMySQL(db.server, db.name)
	}
	if err != nil {
		t.Fatalf("testdb: %s: create database: %v", env, err)
	}
	return db
}

func (db database) drop() error {
	err := insist(func() error {
		if db.env == EnvPostgres {
			return drop(db.server, db.dsn, db.name)
		}
		return dropMySQL(db.server, db.name)
	})
	if err != nil {
		return fmt.Errorf("drop database %s: %w", db.name, err)
	}
	return nil
}

// Pooler returns the URL of a database of the Postgres server by way of pgbouncer in transaction
// mode: LISTEN, session locks and prepared statements do not work on it. dbname is a name as
// DatabaseName gives it.
func Pooler(t testing.TB, dbname string) string {
	t.Helper()
	dsn, err := withDatabase(lookup(t, EnvPooler), dbname)
	if err != nil {
		t.Fatalf("testdb: %s: %v", EnvPooler, err)
	}
	return dsn
}

// DatabaseName returns the database that a URL from Postgres, MySQL or MariaDB names.
func DatabaseName(t testing.TB, dsn string) string {
	t.Helper()
	u, err := url.Parse(dsn)
	if err != nil {
		t.Fatalf("testdb: %v", err)
	}
	return strings.TrimPrefix(u.Path, "/")
}

// Kafka returns the address of a broker, host:port. The broker creates no topics by itself, and its
// topics are shared by all tests: give yours names of their own.
func Kafka(t testing.TB) string {
	t.Helper()
	return lookup(t, EnvKafka)
}

// KafkaSASL returns the same broker's address that asks for a login, by PLAIN, SCRAM-SHA-256 or
// SCRAM-SHA-512 and without TLS, and the user and password that it takes.
func KafkaSASL(t testing.TB) (broker, user, password string) {
	t.Helper()
	u, err := url.Parse(lookup(t, EnvKafkaSASL))
	if err != nil {
		t.Fatalf("testdb: %s: %v", EnvKafkaSASL, err)
	}
	password, _ = u.User.Password()
	return u.Host, u.User.Username(), password
}

// KafkaTLS returns the same broker's address that wants TLS and a login by SCRAM-SHA-256, the user and
// password that it takes, and the file with the certificate of its authority. It is called broker.test.
func KafkaTLS(t testing.TB) (broker, user, password, ca string) {
	t.Helper()
	u, err := url.Parse(lookup(t, EnvKafkaTLS))
	if err != nil {
		t.Fatalf("testdb: %s: %v", EnvKafkaTLS, err)
	}
	password, _ = u.User.Password()
	return u.Host, u.User.Username(), password, u.Query().Get("ca")
}

// NATS returns the URL of a NATS server with JetStream. Its streams are shared by all tests: give
// yours names and subjects of their own.
func NATS(t testing.TB) string {
	t.Helper()
	return lookup(t, EnvNATS)
}

// RabbitMQ returns the URL of a RabbitMQ server. Its exchanges and queues are shared by all tests, as
// NATS's streams are. It takes messages of 2 MiB at most.
func RabbitMQ(t testing.TB) string {
	t.Helper()
	return lookup(t, EnvRabbitMQ)
}

// Redis returns the address of a Redis server. Its keys are shared by all tests.
func Redis(t testing.TB) string {
	t.Helper()
	return lookup(t, EnvRedis)
}

// SQS returns the URL of ElasticMQ, an SQS emulator. Its queues are shared by all tests.
func SQS(t testing.TB) string {
	t.Helper()
	return lookup(t, EnvSQS)
}

// SNS returns the URL of moto, which emulates SNS and SQS. Its topics and queues are shared by all tests.
func SNS(t testing.TB) string {
	t.Helper()
	return lookup(t, EnvSNS)
}

func lookup(t testing.TB, key string) string {
	t.Helper()
	value := os.Getenv(key)
	if value == "" {
		if os.Getenv("CI") != "" || os.Getenv(EnvRequire) != "" {
			t.Fatalf(`testdb: %s is not set, and a missing server is a failure here: scripts/servers up, then eval "$(scripts/servers env)"`, key)
		}
		t.Skipf(`needs a real server, %s is not set: make test, or scripts/servers up and eval "$(scripts/servers env)"`, key)
	}
	return value
}

// databaseName makes a name that tells a person which test a database belongs to: lower case, without
// anything that needs quotes, and within PostgreSQL's 63 bytes and MySQL's 64.
func databaseName(test string) string {
	name := strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= '0' && r <= '9':
			return r
		default:
			return '_'
		}
	}, strings.ToLower(test))
	var random [6]byte
	rand.Read(random[:])
	return "t_" + name[:min(len(name), 48)] + "_" + hex.EncodeToString(random[:])
}

func withDatabase(dsn, name string) (string, error) {
	u, err := url.Parse(dsn)
	if err != nil {
		return "", err
	}
	if u.Scheme != "postgres" && u.Scheme != "postgresql" {
		return "", errors.New("not a postgres:// URL")
	}
	u.Path = "/" + name
	return u.String(), nil
}

// insist retries while the server is away or still busy ending what used the database: a test may
// have restarted the server.
func insist(drop func() error) error {
	deadline := time.Now().Add(limit)
	for {
		err := drop()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// drop first removes what FORCE does not: it ends sessions, but refuses while a replication slot is
// active or a transaction is prepared. It may be called again after any failure.
func drop(server, dsn, name string) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	conn, err := pgx.Connect(ctx, server)
	if err != nil {
		return err
	}
	defer conn.Close(ctx) // nothing depends on how it closes

	prepared, err := texts(ctx, conn, "SELECT gid FROM pg_prepared_xacts WHERE database = $1", name)
	if err != nil {
		return err
	}
	for _, gid := range prepared {
		if err := exec(dsn, "ROLLBACK PREPARED '"+strings.ReplaceAll(gid, "'", "''")+"'"); err != nil {
			return err
		}
	}
	slots, err := texts(ctx, conn, "SELECT slot_name::text FROM pg_replication_slots WHERE database = $1", name)
	if err != nil {
		return err
	}
	for _, slot := range slots {
		if _, err := conn.Exec(ctx, "SELECT pg_terminate_backend(active_pid, 5000) FROM pg_replication_slots WHERE slot_name = $1 AND active", slot); err != nil {
			return err
		}
		if _, err := conn.Exec(ctx, "SELECT pg_drop_replication_slot($1)", slot); err != nil {
			return err
		}
	}
	_, err = conn.Exec(ctx, "DROP DATABASE IF EXISTS "+pgx.Identifier{name}.Sanitize()+" WITH (FORCE)")
	return err
}

func texts(ctx context.Context, conn *pgx.Conn, query string, args ...any) ([]string, error) {
	rows, err := conn.Query(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowTo[string])
}

func exec(dsn, statement string) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	conn, err := pgx.Connect(ctx, dsn)
	if err != nil {
		return err
	}
	defer conn.Close(ctx) // nothing depends on how it closes
	_, err = conn.Exec(ctx, statement)
	return err
}

// Script runs a file of statements, each of which ends a line with a semicolon.
func Script(t testing.TB, db *sql.DB, file string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for q := range strings.SplitSeq(strings.TrimSuffix(strings.TrimSpace(string(text)), ";"), ";\n") {
		if _, err := db.ExecContext(t.Context(), q); err != nil {
			t.Fatalf("%s: %s: %v", file, q, err)
		}
	}
}
