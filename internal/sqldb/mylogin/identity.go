package mylogin

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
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

// errTiDB is a refusal, because TiDB would appear to work.
var errTiDB = outrider.WithHint(errors.New("mystore: TiDB is not supported: its IDs do not follow commit order, and SKIP LOCKED takes no lock, so events could be skipped and tasks run twice"),
	"use MySQL, MariaDB or PostgreSQL")

// clusterSQL returns the name of a cluster in which every member accepts writes, or else "".
func clusterSQL(t sqldb.Topology) string {
	switch {
	case t.IsGalera():
		return `@@wsrep_cluster_name`
	case t.InMultiPrimaryGroup():
		return `@@group_replication_group_name`
	}
	return ""
}

// identify returns the identity of a connection's server. It also returns a statement that fails on
// another server, and after this one has become read-only or writable.
func identify(ctx context.Context, conn driver.QueryerContext, t sqldb.Topology) (_ dbserver.Identity, assertion string, _ error) {
	server, started := serverSQL, startedSQL
	if cluster := clusterSQL(t); cluster != "" { // its members share one history, so they count as one server
		server, started = cluster, `0`
	}
	state := `concat_ws(' ', @@read_only, ` + server + `)`
	// The values are in one row, because UNION can truncate those of variables.
	found, err := queryPairs(ctx, conn, `select concat_ws(' ', `+server+`, `+started+`), `+state)
	for run, value := range found {
		readOnly, _, _ := strings.Cut(value, " ")
		id := dbserver.Identity{Run: run, ReadOnly: readOnly != "0" && readOnly != "OFF" || t["innodb_read_only"] == "ON", MultiPrimary: clusterSQL(t) != ""}
		return id, fmt.Sprintf(`set @outrider_server = %s + 2 * (%s <> _binary x'%x')`, nearOverflow, state, value), nil
	}
	return dbserver.Identity{}, "", cmp.Or(err, errors.New("the server returned no row"))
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
