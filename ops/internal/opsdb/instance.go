package opsdb

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/outrider-dev/outrider"
)

// Instance is a running database, as opposed to its copies, and the state of a job in it.
type Instance struct {
	// Identity differs between a database and a dump, snapshot or replica of it, so nothing in it is stored data.
	// It also changes when the server restarts, because a copy can have the original's name, address and IDs.
	Identity string
	// Name is for operators.
	Name     string
	PausedAt time.Time
	Now      time.Time
}

// instanceColumns select the name and the identity. On PostgreSQL, the address depends on the client's route, and
// the table's OID distinguishes a copy in another schema. The upper bits of uuid_short are the time at which MySQL started.
var instanceColumns = map[outrider.Dialect]string{
	outrider.Postgres: `concat(current_database(), '.', (select relnamespace::regnamespace from pg_class where oid = 'outbox_cleanup_jobs'::regclass),
			' at ', coalesce(host(inet_server_addr()), 'localhost'), ':', current_setting('port')),
		concat_ws(' ', current_database(), extract(epoch from pg_postmaster_start_time()), 'outbox_cleanup_jobs'::regclass::oid)`,
	outrider.MySQL:  `concat(database(), ' at ', @@hostname, ':', @@port), concat_ws(' ', database(), @@hostname, @@port, @@server_id, uuid_short() >> 24)`,
	outrider.SQLite: `(select file from pragma_database_list where name = 'main'), ''`,
}

// Instance reads the pause and the time in one statement, so that a later time never has an earlier state.
func (d Jobs) Instance(ctx context.Context, job string) (Instance, error) {
	i, err := onlyRow(selectRows(ctx, d.database, func(i *Instance) []any { return []any{&i.Name, &i.Identity, micros{&i.PausedAt}, micros{&i.Now}} },
		`select `+instanceColumns[d.dialect]+`, (select paused_at from outbox_cleanup_jobs where job = ?), {now}`, job))
	if err == nil && d.dialect == outrider.SQLite {
		var host string
		host, err = os.Hostname()
		i.Name += " at " + host
		i.Identity = i.Name
	}
	return i, err
}

// installationQueries return pairs of strings. MariaDB has no server_uuid.
var installationQueries = map[outrider.Dialect]string{
	outrider.Postgres: `select system_identifier::text, 'outbox_cleanup_jobs'::regclass::oid::text from pg_control_system()`,
	outrider.MySQL:    `show variables where variable_name in ('datadir', 'server_id', 'server_uuid')`,
	outrider.SQLite:   `select '', ''`,
}

// Installation identifies the server's files and this host. Unlike Instance.Identity, it survives
// a restart. It differs on a server that has restored a dump, but can be equal for a snapshot.
func (d Jobs) Installation(ctx context.Context) (string, error) {
	values, err := selectRows(ctx, d.database, func(v *[2]string) []any { return []any{&v[0], &v[1]} }, installationQueries[d.dialect])
	if err != nil {
		return "", err
	}
	host, err := os.Hostname()
	return fmt.Sprint(host, values), err
}
