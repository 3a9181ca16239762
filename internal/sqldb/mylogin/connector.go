package mylogin

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
)

// connector opens the connections of a pool, sets up their sessions and has their server admitted.
type connector struct {
	config  *mysql.Config
	tracker *dbserver.Tracker
	// verify makes each statement prove its server. It requires config.MultiStatements.
	verify bool
	// limited makes the server close a connection that is idle for connpool.AbandonedAfter.
	limited bool
}

var settings = []string{
	// The name of the isolation level's variable differs between servers.
	`set session transaction isolation level read committed`,
	`set session time_zone = '+00:00', sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION', innodb_lock_wait_timeout = 10, ` +
		// Other values leave transactions open, or truncate, refuse or alter query results.
		`autocommit = 1, completion_type = 'NO_CHAIN', sql_select_limit = 18446744073709551615, ` +
		`group_concat_max_len = 1048576, sql_big_selects = 1, sql_auto_is_null = 0`,
}

// galeraSettings makes reads and writes wait until their node has applied all earlier commits. Behind a
// balancer, a process could otherwise miss its own writes, and an empty result would prove nothing.
const galeraSettings = `set session wsrep_sync_wait = 7`

// groupSettings does the same on multi-primary Group Replication. It keeps a configured wait after each commit.
const groupSettings = `set session group_replication_consistency = if(@@session.group_replication_consistency like '%AFTER', 'BEFORE_AND_AFTER', 'BEFORE')`

// clusterSettings returns the statement that a session needs on a member of a cluster, or "".
func clusterSettings(t sqldb.Topology) string {
	switch {
	case t.IsGalera():
		return galeraSettings
	case t.InMultiPrimaryGroup() && t.HasConsistencyLevels():
		return groupSettings
	}
	return ""
}

// loginAllowance is added to the driver's timeout, which covers only the dial, to limit a whole login.
const loginAllowance = 5 * time.Second

// Driver implements driver.Connector.
func (connector) Driver() driver.Driver { return &mysql.MySQLDriver{} }

// Connect implements driver.Connector.
func (c connector) Connect(ctx context.Context) (driver.Conn, error) {
	timeout := c.config.Timeout + loginAllowance
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := dbserver.Connect(func(lastAttempt bool) (driver.Conn, error) { return c.login(limited, lastAttempt) })
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		err = outrider.WithHint(fmt.Errorf("the server at %s did not complete the login within %v: %w", c.config.Addr, timeout, err),
			"check the address in the DSN, the server and the network; for a slow server, raise the DSN's timeout parameter")
	}
	if err != nil && (c.tracker.MultiPrimary() || code(err) == codeNodeNotReady) { // the latter precedes the first login
		err = explainNode(c.config.Addr, err)
	}
	return conn, err
}

func (c connector) probe(ctx context.Context) error {
	conn, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	return conn.Close()
}

func (c connector) login(ctx context.Context, lastAttempt bool) (driver.Conn, error) {
	link, config := c.tracker.NewLink(c.probe), c.config.Clone()
	config.DialFunc = link.Dialer(new(net.Dialer).DialContext)
	inner, err := mysql.NewConnector(config)
	if err != nil {
		return nil, err
	}
	opened, err := inner.Connect(ctx)
	if err != nil {
		return nil, explainConnect(cmp.Or(link.Err(), err))
	}
	raw, ok := opened.(driverConn)
	if !ok {
		return nil, errors.Join(fmt.Errorf("mystore: unsupported connection type %T", opened), opened.Close())
	}
	conn := &trackedConn{driverConn: raw, tracker: c.tracker, link: link, address: config.Addr, database: config.DBName}
	if err := c.setUp(ctx, conn, lastAttempt); err != nil {
		_ = opened.Close() // err is the error to report
		return nil, Explain(err)
	}
	return conn, nil
}

func (c connector) setUp(ctx context.Context, conn *trackedConn, lastAttempt bool) error {
	for _, statement := range settings {
		if _, err := conn.ExecContext(ctx, statement, nil); err != nil {
			return err
		}
	}
	if c.limited {
		if err := conn.setIdleTimeout(ctx, connpool.AbandonedAfter); err != nil {
			return err
		}
	}
	// A proxy that sends queries to replicas sends a transaction to the primary. Behind one that does
	// not support multiple statements, only the login is verified.
	verify := c.verify
	if verify {
		_, err := execAll(ctx, conn, []string{`begin`, `do 0`}, nil)
		verify = err == nil
	}
	if !verify {
		if _, err := conn.ExecContext(ctx, `begin`, nil); err != nil {
			return err
		}
	}
	topology, err := queryPairs(ctx, conn, sqldb.TopologySQL)
	if err != nil {
		return fmt.Errorf("identify the server: %w", err)
	}
	if strings.Contains(topology["version"], "TiDB") {
		return errTiDB
	}
	server, assertion, err := identify(ctx, conn, topology)
	if err != nil {
		return fmt.Errorf("identify the server: %w", err)
	}
	if _, err := conn.ExecContext(ctx, `rollback`, nil); err != nil {
		return err
	}
	if statement := clusterSettings(topology); statement != "" {
		if _, err := conn.ExecContext(ctx, statement, nil); err != nil {
			return err
		}
	}
	if c.verify && c.tracker.Demoted(server) { // read_only does not stop a user with SUPER
		if _, err := conn.ExecContext(ctx, `set session transaction read only`, nil); err != nil {
			return err
		}
	}
	if verify {
		conn.assertion = assertion
	}
	return conn.link.Admit(server, lastAttempt)
}
