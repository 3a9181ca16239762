package testdb

import (
	"context"
	"database/sql"
	"errors"
	"net/url"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"
)

// MySQL creates an empty database with a name of its own, in utf8mb4, and returns its URL,
// mysql://root@host:port/name. When the test ends the database is dropped, whoever is still connected
// to it. What a test locks in it from another database, or prepares (XA), it has to end itself.
func MySQL(t testing.TB) string {
	t.Helper()
	return New(t, EnvMySQL)
}

// MariaDB does what MySQL does, on a server of that kind.
func MariaDB(t testing.TB) string {
	t.Helper()
	return New(t, EnvMariaDB)
}

func createMySQL(server, name string) error {
	db, err := openMySQL(server)
	if err != nil {
		return err
	}
	defer db.Close()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	_, err = db.ExecContext(ctx, "CREATE DATABASE "+name+" CHARACTER SET utf8mb4")
	return err
}

// WithParams appends name=value parameters to a DSN that may already have some.
func WithParams(dsn string, params ...string) string {
	separator := "?"
	if strings.Contains(dsn, "?") {
		separator = "&"
	}
	return dsn + separator + strings.Join(params, "&")
}

// MySQLDriverDSN converts a URL from MySQL or MariaDB to the form that sql.Open takes.
func MySQLDriverDSN(t testing.TB, dsn string) string {
	t.Helper()
	config, err := mysqlConfig(dsn)
	if err != nil {
		t.Fatalf("testdb: %v", err)
	}
	return config.FormatDSN()
}

// dropMySQL first ends the connections to the database: a transaction that one of them left open keeps
// the lock that DROP waits for. It may be called again after any failure.
func dropMySQL(server, name string) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	db, err := openMySQL(server)
	if err != nil {
		return err
	}
	defer db.Close()
	if err := endMySQLSessions(ctx, db, name); err != nil {
		return err
	}
	_, err = db.ExecContext(ctx, "DROP DATABASE IF EXISTS "+name)
	return err
}

func mysqlConfig(dsn string) (*mysql.Config, error) {
	u, err := url.Parse(dsn)
	if err != nil {
		return nil, err
	}
	if u.Scheme != "mysql" {
		return nil, errors.New("not a mysql:// URL")
	}
	config := mysql.NewConfig()
	config.Net, config.Addr, config.DBName = "tcp", u.Host, strings.TrimPrefix(u.Path, "/")
	config.User = u.User.Username()
	config.Passwd, _ = u.User.Password()
	config.TLSConfig, err = registerMySQLTLS(u)
	return config, err
}

// openMySQL takes a URL as MySQL returns it. By itself a server waits for a lock for days.
func openMySQL(dsn string) (*sql.DB, error) {
	config, err := mysqlConfig(dsn)
	if err != nil {
		return nil, err
	}
	config.Params = map[string]string{"lock_wait_timeout": "5"}
	connector, err := mysql.NewConnector(config)
	if err != nil {
		return nil, err
	}
	return sql.OpenDB(connector), nil
}
