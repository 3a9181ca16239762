package drivers

import (
	"context"
	"fmt"

	"github.com/outrider-dev/outrider/internal/dbcheck"
	"github.com/outrider-dev/outrider/internal/grants"
	"github.com/outrider-dev/outrider/ops"
)

// relayOnlySQL reports whether a PostgreSQL role has a privilege on the native outbox that
// relays have and operators do not.
const relayOnlySQL = `
	select coalesce(has_table_privilege(to_regclass('outbox_server'), 'insert')
		or has_table_privilege(to_regclass('outbox_leases'), 'truncate')
		or has_table_privilege(to_regclass('outbox_samples'), 'insert')
		or has_table_privilege(to_regclass('outbox_capture'), 'update')
		or has_sequence_privilege(to_regclass('outbox_doorbell'), 'update'), false)`

// role infers the purpose of the connection's role from its privileges, because the database
// does not record which role the relays use. A role that is not clearly a viewer's or an
// operator's is checked as a relay's.
func (s sourceChecks) role(ctx context.Context) grants.Role {
	if s.db == nil || s.source.SQLite != nil {
		return grants.Relay
	}
	if dbcheck.DeniesAll(s.stateWrites(), s.executor(ctx)) {
		return grants.Viewer
	}
	if !isPostgresStream(s.source) { // an operator has all the privileges that are checked
		return grants.Relay
	}
	var relay bool
	if err := s.db.QueryRowContext(ctx, relayOnlySQL).Scan(&relay); err != nil || relay || checkPrivileges(ctx, s.db, toChangeState) != nil {
		return grants.Relay
	}
	return grants.Operator
}

// stateWrites lists writes that relays, workers and operators can make, and viewers cannot.
func (s sourceChecks) stateWrites() (writes []dbcheck.Writes) {
	prefix, column := "outbox_", "source"
	switch {
	case s.source.IsTasks():
		prefix = "outbox_task_"
	case s.source.Table != nil:
		prefix = "outbox_row_"
	case isPostgresStream(s.source):
		column = "destination"
	}
	for _, table := range []string{"leases", "exceptions"} {
		writes = append(writes, dbcheck.Writes{Table: prefix + table, Column: column, Privileges: []string{"insert", "update", "delete"}})
	}
	return writes
}

func (s sourceChecks) executor(ctx context.Context) func(query string) error {
	return func(query string) error {
		_, err := s.db.ExecContext(ctx, query)
		return err
	}
}

func unverifiedPrivileges(role grants.Role) ops.Finding {
	return ops.Finding{Code: "privileges-unverified",
		Message: fmt.Sprintf("the connection has the privileges of the %s role, which cannot run a relay, so the relay's privileges were not checked", role),
		Fix:     "run outrider doctor with the relay's credentials or with --server; if the relay uses this role, apply the output of: outrider migrate grants"}
}
