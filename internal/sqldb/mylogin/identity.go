package mylogin

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
)

const (
	// serverSQL differs between a primary and its replicas. MariaDB has no server_uuid.
	serverSQL = `@@hostname, @@port, @@server_id`
	// startedSQL is the time at which the server started. It also advances after 2^24 calls of the
	// function, which then has the harmless effect of a restart.
	startedSQL = `uuid_short() >> 24`
	// nearOverflow makes an assertion fail, and identifies it in the server's error message.
	nearOverflow = `9223372036854775806`
)

// identify returns the identity of a connection's server. It also returns a statement that fails on
// another server, and after this one has become read-only or writable.
func identify(ctx context.Context, conn driver.QueryerContext) (_ dbserver.Identity, assertion string, _ error) {
	variables, err := queryPairs(ctx, conn, `show global variables where variable_name in
		('innodb_read_only', 'wsrep_on', 'wsrep_provider', 'group_replication_group_name', 'group_replication_single_primary_mode')`)
	if err != nil {
		return dbserver.Identity{}, "", err
	}
	// The members of a multi-primary cluster share one history, so they count as one server.
	server, started := serverSQL, startedSQL
	if provider := variables["wsrep_provider"]; provider != "" && provider != "none" && variables["wsrep_on"] != "OFF" {
		server, started = `@@wsrep_cluster_name`, `0`
	} else if variables["group_replication_group_name"] != "" && variables["group_replication_single_primary_mode"] == "OFF" {
		server, started = `@@group_replication_group_name`, `0`
	}
	state := `concat_ws(' ', @@read_only, ` + server + `)`
	found, err := queryPairs(ctx, conn, `select 'state', `+state+` union all select 'run', concat_ws(' ', `+server+`, `+started+`)`)
	readOnly, _, _ := strings.Cut(found["state"], " ")
	return dbserver.Identity{Run: found["run"], ReadOnly: readOnly != "0" && readOnly != "OFF" || variables["innodb_read_only"] == "ON"},
		fmt.Sprintf(`set @outrider_server = %s + 2 * (%s <> _binary x'%x')`, nearOverflow, state, found["state"]), err
}

// isOtherServer recognizes the error of the assertion from identify.
func isOtherServer(err error) bool {
	return code(err) == codeOutOfRange && strings.Contains(err.Error(), nearOverflow+" + ")
}

// queryPairs runs a query that returns names and values as text.
func queryPairs(ctx context.Context, conn driver.QueryerContext, query string) (map[string]string, error) {
	rows, err := conn.QueryContext(ctx, query, nil)
	if err != nil {
		return nil, err
	}
	defer rows.Close() //nolint:errcheck // Next reports any failure
	pairs, row := map[string]string{}, make([]driver.Value, 2)
	for {
		if err := rows.Next(row); errors.Is(err, io.EOF) {
			return pairs, nil
		} else if err != nil {
			return nil, err
		}
		name, _ := row[0].([]byte)
		value, _ := row[1].([]byte)
		pairs[string(name)] = string(value)
	}
}
