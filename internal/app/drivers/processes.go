package drivers

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/opskit/pauses"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/migrate"
)

// Process is a relay or worker whose record in the database has not expired.
type Process struct {
	Kind, Name string
	// Release is empty for migrate.RequiredRelease, which does not record it.
	Release string

	age time.Duration // of its last sign of life
}

func (p Process) String() string { return p.Kind + " " + p.Name }

// IsOlder reports whether the process could not start on this release's newest tables.
func (p Process) IsOlder() bool { return p.Release == "" }

// FindRunning returns a running process that matches, or nil if there is none in the databases of some sources.
//
// A process that was killed leaves its record behind, so a record proves nothing until it is renewed. A relay does
// that within seconds, and a worker within a minute. FindRunning therefore waits until one of the records is
// renewed or all have expired, which takes up to 150 seconds, or a relay's lease_ttl if that is longer.
// It calls waiting once before it does so.
func FindRunning(ctx context.Context, sources []config.Source, matches func(Process) bool, waiting func([]Process)) (*Process, error) {
	var began time.Time
	for {
		asked := time.Now()
		found, err := readProcesses(ctx, sources)
		if err != nil {
			return nil, fmt.Errorf("find the running relays and workers: %w", err)
		}
		found = slices.DeleteFunc(found, func(p Process) bool { return !matches(p) })
		if len(found) == 0 {
			return nil, nil //nolint:nilnil // no process is a valid result
		}
		if began.IsZero() {
			began = time.Now()
			waiting(found)
		}
		if i := slices.IndexFunc(found, func(p Process) bool { return p.age < asked.Sub(began) }); i >= 0 {
			return &found[i], nil
		}
		if !ctxtime.Sleep(ctx, time.Second) {
			return nil, ctx.Err()
		}
	}
}

func readProcesses(ctx context.Context, sources []config.Source) (all []Process, _ error) {
	for _, src := range sources {
		found, err := readProcessesOf(ctx, src)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// readProcessesOf covers all tables of the source's schema, because they share their sets.
func readProcessesOf(ctx context.Context, src config.Source) (all []Process, _ error) {
	db, dialect, err := OpenExistingDB(src)
	if err != nil {
		return nil, err
	}
	defer db.Close() // nothing was written
	for _, set := range []migrate.Set{migrate.Stream, migrate.Positions, migrate.Rows, migrate.Ops} {
		if !hasSet(dialect, set) {
			continue
		}
		state, err := migrate.Versions(ctx, db, SetOptions(src, set))
		var found []Process
		switch {
		case err != nil, state.Version == 0:
		case set != migrate.Ops:
			found, err = readRelays(ctx, db, dialect, set, state)
		case state.TooOld == nil:
			found, err = readWorkers(ctx, db, dialect)
		}
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// readRelays also reads the tables that are too old for this program, because relays of RequiredRelease run on them.
func readRelays(ctx context.Context, db *sql.DB, dialect outrider.Dialect, set migrate.Set, state migrate.State) (all []Process, _ error) {
	table, name, matches := "outbox_relays", "relay", "matches"
	now := sqldb.For(dialect).Now()
	age := now + " - seen_at"
	switch {
	case set == migrate.Positions:
		table = "outbox_stream_relays"
	case set == migrate.Rows:
		table, name = "outbox_row_relays", "name"
	case dialect == outrider.MySQL:
		name = "name"
	case dialect == outrider.Postgres:
		now = "clock_timestamp()"
		age = "(extract(epoch from clock_timestamp() - seen_at) * 1000000)::bigint"
	}
	if state.TooOld != nil {
		matches = "''"
	}
	rows, err := db.QueryContext(ctx, "select "+name+", "+age+", "+matches+" from "+table+" where expires_at > "+now) //nolint:gosec // all parts are constants
	if err != nil {
		return nil, err
	}
	type relayRow struct {
		name    string
		micros  int64
		matches sql.NullString
	}
	found, err := sqldb.Collect(rows, func(r *relayRow) []any { return []any{&r.name, &r.micros, &r.matches} })
	for _, r := range found {
		all = append(all, Process{Kind: "relay", Name: r.name, Release: storekit.ReleaseOf(r.matches.String), age: time.Duration(r.micros) * time.Microsecond})
	}
	return all, err
}

func readWorkers(ctx context.Context, db *sql.DB, dialect outrider.Dialect) (all []Process, _ error) {
	tables, err := pauses.ReportingTables(ctx, db, dialect)
	if err != nil {
		return nil, err
	}
	for _, table := range tables {
		reports, err := table.Reports(ctx)
		if err != nil {
			return nil, err
		}
		for _, r := range reports {
			if r.Worker {
				all = append(all, Process{Kind: "worker", Name: r.Name, Release: r.Release, age: r.Age})
			}
		}
	}
	return all, nil
}
