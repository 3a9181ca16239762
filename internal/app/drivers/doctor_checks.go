package drivers

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/sqldb/dbcheck"
	"github.com/outrider-dev/outrider/internal/sqldb/pgschema"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
)

// sourceChecks compare a source's configuration with its database and this host.
type sourceChecks struct {
	config *config.Config
	source config.Source
	db     *sql.DB // nil if it is unreachable
}

// hasFile is false for --db, which does not describe the relays, also with the file of an application.
func (s sourceChecks) hasFile() bool {
	return !s.config.Partial() && (len(s.config.Destinations) > 0 || s.source.TasksOnly() || s.source.InboxOnly())
}

// isRelay reports whether the daemon uses this connection and table. Go workers have their own DSN.
func (s sourceChecks) isRelay() bool {
	return s.hasFile() && (!s.source.IsTasks() || len(s.config.WorkersOf(s.source.Name)) > 0)
}

func (s sourceChecks) list(storeOpen bool) (checks []ops.Check) {
	add := func(applies bool, name string, run func(context.Context) ([]ops.Finding, error)) {
		if applies {
			checks = append(checks, ops.Check{Name: name, Run: run})
		}
	}
	add(s.hasFile() && !s.source.Secondary() && s.source.Copies == nil, "configuration", s.configuration)
	add(s.isRelay() && s.source.Schemas != nil, "event schemas", s.eventSchemas)
	add(len(s.awsBlocks()) > 0, "AWS credentials", s.awsCredentials)
	if s.db == nil {
		return checks
	}
	add(true, "schema", s.schema)
	add(isPostgresStream(s.source) || s.isRelay() && s.source.SQLite == nil, "privileges", s.privileges)
	add(s.source.Postgres != nil, "pooler", s.pooler)
	add(isPostgresStream(s.source) && s.source.Postgres.Doorbell, "doorbell", s.doorbell)
	add(storeOpen && (s.isRelay() || s.config.Partial()) && s.source.Table != nil && s.source.Table != &rowstore.OutboxTasks, "mapping", s.mapping)
	add(storeOpen && (s.source.Table != nil && s.source.Table != &rowstore.OutboxTasks || s.source.Captured != nil), "start", s.start)
	add(storeOpen && slices.ContainsFunc(s.config.WorkersOf(s.source.Name), config.Worker.HasFailureHandlers), "failure handlers", s.failureHandlers)
	add(s.isRelay() && !s.source.IsTasks(), "new destinations", s.newDestinations)
	add(storeOpen, "event IDs", s.eventIDs)
	add(s.source.CanHaveCopies(), "copies", s.unusedCopies)
	add(s.hasFile() && !ReadsOutbox(s.config, s.source), "unread events", s.unreadEvents)
	add(s.source.Captured != nil, "capture setup", s.captureSetup)
	return checks
}

func (s sourceChecks) configuration(ctx context.Context) ([]ops.Finding, error) {
	findings := configFindings(ctx, s.config, s.source.Name)
	if s.isRelay() && !s.source.InboxOnly() && (!s.config.ServesMetrics() || s.config.Metrics.DatabaseEvery < 0) {
		findings = append(findings, ops.Finding{Code: "age-unmonitored",
			Message: "the age of the oldest pending event is not exported, so Prometheus cannot alert on it",
			Fix:     "enable listen and metrics.database_every, or have your monitoring run outrider doctor --format nagios"})
	}
	return findings, nil
}

func (s sourceChecks) start(ctx context.Context) (findings []ops.Finding, _ error) {
	for _, message := range StartRefusals(ctx, s.source) {
		findings = append(findings, ops.Finding{Code: "config-invalid", Message: "the source does not start: " + message,
			Fix: "make this change; see docs/reference/mappings.md"})
	}
	return findings, nil
}

func (s sourceChecks) newDestinations(ctx context.Context) (findings []ops.Finding, _ error) {
	sources := []config.Source{s.source}
	if copies, ok := s.config.CopiesOf(s.source); ok && CheckTables(ctx, copies) != nil { // they cannot be examined by themselves yet
		sources = append(sources, copies)
	}
	for _, source := range sources {
		if err := refuseNewDestinations(ctx, s.config, source); err != nil {
			findings = append(findings, ConfigFinding(fmt.Errorf("the source does not start: %w", err)))
		}
	}
	return findings, nil
}

// ConfigFinding describes an error in a configuration file.
func ConfigFinding(err error) ops.Finding {
	return ops.Finding{Code: "config-invalid", Message: err.Error(),
		Fix: cmp.Or(outrider.Hint(err), "correct the configuration, or the variables and files that it refers to; see docs/reference/configuration.md")}
}

func (s sourceChecks) schema(ctx context.Context) ([]ops.Finding, error) {
	if isPostgresStream(s.source) && checkPrivileges(ctx, s.db, s.source.PostgresSchema(), grant("select", "outbox_migrations")) != nil {
		return nil, errors.New("the role cannot read outbox_migrations")
	}
	findings, err := s.schemaOf(ctx, TableSet(s.source))
	if err != nil {
		return nil, err
	}
	if stream, _ := UsesStreamLayout(ctx, s.db, s.source); stream && len(findings) == 0 { // schemaOf has read the same table
		if findings, err = s.schemaOf(ctx, migrate.Positions); err != nil {
			return nil, err
		}
		if refusal := checkStreamServer(ctx, s.db); len(findings) > 0 && outrider.Hint(refusal) != "" { // migrate up would fail
			findings = []ops.Finding{ops.ErrorFinding("topology-unsupported", refusal)}
		}
	}
	optional, err := s.schemaOf(ctx, migrate.Ops)
	if s.source.InboxOnly() { // its only work needs them
		return append(findings, optional...), err
	}
	for _, f := range optional {
		if f.Code == "schema-missing" {
			f.Code, f.Message = "ops-tables-missing", "the ops tables are missing or not readable, so retention, redrive and the audit log are unavailable"
		}
		f.Severity = ops.SeverityWarning // delivery does not need these tables
		findings = append(findings, f)
	}
	return findings, err
}

func (s sourceChecks) schemaOf(ctx context.Context, set migrate.Set) ([]ops.Finding, error) {
	options := migrate.Options{Dialect: s.source.Dialect(), Schema: s.source.PostgresSchema(), Set: set}
	if err := migrate.Check(ctx, s.db, options); schemaCode(err) != "" {
		return []ops.Finding{ops.ErrorFinding(schemaCode(err), err)}, nil
	} else if err != nil {
		return nil, err
	}
	state, err := migrate.Status(ctx, s.db, options)
	if err != nil || state.Version == state.Newest {
		return nil, err
	}
	fix := "upgrade all relays, then run: outrider migrate up"
	if set != migrate.Stream {
		fix += " --set " + string(set)
	}
	return []ops.Finding{{Code: "schema-outdated", Fix: fix,
		Message: fmt.Sprintf("migration set %s is at version %d; the latest is %d", set, state.Version, state.Newest)}}, nil
}

// streamPrivileges returns an error with a hint if privileges on the PostgreSQL stream are missing.
func (s sourceChecks) streamPrivileges(ctx context.Context) error {
	switch {
	case !isPostgresStream(s.source):
		return nil
	case !s.isRelay() || s.role(ctx) != grants.Relay:
		return checkPrivileges(ctx, s.db, s.source.PostgresSchema(), ToInspect)
	}
	return checkPrivileges(ctx, s.db, s.source.PostgresSchema(), relayPrivileges(s.source))
}

func (s sourceChecks) privileges(ctx context.Context) (findings []ops.Finding, _ error) {
	if err := s.streamPrivileges(ctx); outrider.Hint(err) != "" {
		findings = append(findings, ops.ErrorFinding("privileges-missing", err))
	} else if err != nil {
		return nil, err
	}
	role := s.role(ctx)
	if s.isRelay() && role != grants.Relay {
		findings = append(findings, unverifiedPrivileges(role))
	}
	if s.source.Retention == nil || role == grants.Viewer {
		return findings, nil
	}
	// Without these, a cleanup run cannot even record its failure.
	schema := s.source.PostgresSchema()
	missing, err := dbcheck.CheckWrites([]dbcheck.Writes{
		{Table: pgschema.Qualify(schema, "outbox_cleanup_jobs"), Column: "job", Privileges: []string{"insert", "update"}},
		{Table: pgschema.Qualify(schema, "outbox_cleanup_runs"), Column: "job", Privileges: []string{"insert", "update", "delete"}},
	}, s.executor(ctx))
	for _, f := range missing {
		findings = append(findings, ops.Finding{Code: f.Code, Severity: ops.SeverityWarning, Message: "cleanup cannot run; " + f.Message, Fix: f.Fix})
	}
	return findings, err
}

func (s sourceChecks) doorbell(ctx context.Context) ([]ops.Finding, error) {
	if on, err := migrate.HasDoorbell(ctx, s.db); err != nil || on {
		return nil, err
	}
	return []ops.Finding{{Code: "doorbell-missing", Fix: "as the tables' owner, run: outrider migrate doorbell on",
		Message: "doorbell is set, but its trigger is missing or disabled, so idle relays are not woken"}}, nil
}

// mapping reports the danger signs of outrider adopt that have a code. The others are
// advice on table design, or are covered by another check.
func (s sourceChecks) mapping(ctx context.Context) (findings []ops.Finding, _ error) {
	db, dialect, err := OpenApplicationDB(s.source)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	report, err := adopt.JudgeWithState(ctx, db, dialect, *s.source.Table, s.source.PostgresSchema(), s.config.MaxAttemptsOf(s.source))
	if err != nil {
		return nil, err
	}
	if t := s.source.Table; t.Status != nil && t.Status.Discarded == "" && t.Delivered != "delete" {
		findings = append(findings, ops.Finding{Code: "adopted-no-discarded",
			Message: "the mapping has no status.discarded, so skip and discard are refused without --as-published",
			Fix:     "set status.discarded to a value that the application accepts; with " + t.Status.Published + ", its queries count discarded rows as delivered"})
	}
	for _, sign := range report.Finding {
		f := ops.Finding{Code: "adopted-" + sign.Name, Message: sign.What + " (" + sign.Evidence + ")", Fix: sign.Fix}
		switch {
		case sign.Name == "no-index":
			f.Code = "index-missing"
		case sign.Name == "not-seen":
			err = errors.New(sign.Evidence)
		case sign.Name == adopt.NullPayloads && !s.config.LacksTombstones(s.source.Name):
			continue
		case sign.Name == "no-attempts":
			f.Fix = "to see attempts in the table itself, add an integer column and map it as attempts"
		case sign.Name == "deletes" && sign.Fix == "":
			f.Code, f.Fix = "adopted-external-cleanup", "review the statement, or replace it with retention"
		}
		if ops.FindingSeverity(f.Code) != "" {
			findings = append(findings, f)
		}
	}
	return findings, err
}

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
	if dbcheck.DeniesAll(s.stateWrites(ctx), s.executor(ctx)) {
		return grants.Viewer
	}
	if s.hasStreamLayout(ctx) && s.deniesInsert(ctx, "outbox_samples") && !s.deniesInsert(ctx, "outbox_pauses") {
		return grants.Operator // it does not need PROCESS
	}
	if !isPostgresStream(s.source) { // an operator has all the privileges that are checked
		return grants.Relay
	}
	var relay bool
	if err := s.db.QueryRowContext(ctx, relayOnlySQL).Scan(&relay); err != nil || relay || checkPrivileges(ctx, s.db, s.source.PostgresSchema(), toChangeState) != nil {
		return grants.Relay
	}
	return grants.Operator
}

// deniesInsert checks an ops table.
func (s sourceChecks) deniesInsert(ctx context.Context, table string) bool {
	return dbcheck.DeniesAll([]dbcheck.Writes{{Table: table, Column: "table_name", Privileges: []string{"insert"}}}, s.executor(ctx))
}

// exemptFromRelayPrivileges reports whether the store's findings about a relay's privileges do not apply to the role.
func (s sourceChecks) exemptFromRelayPrivileges(ctx context.Context) bool {
	role := s.role(ctx)
	return role == grants.Viewer || role == grants.Operator && s.source.MySQL != nil
}

// stateWrites lists writes that relays, workers and operators can make, and viewers cannot.
func (s sourceChecks) stateWrites(ctx context.Context) (writes []dbcheck.Writes) {
	prefix, column := "outbox_", "source"
	switch {
	case s.source.InboxOnly():
		return []dbcheck.Writes{{Table: "outbox_cleanup_jobs", Column: "job", Privileges: []string{"insert", "update"}}}
	case s.hasStreamLayout(ctx):
		prefix, column = "outbox_stream_", "destination"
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

// hasStreamLayout is false if the layout cannot be read, which the schema check reports.
func (s sourceChecks) hasStreamLayout(ctx context.Context) bool {
	if !s.source.IsMySQLOutbox() {
		return false
	}
	layout, _ := migrate.ReadLayout(ctx, s.db)
	return layout == migrate.StreamLayout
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
