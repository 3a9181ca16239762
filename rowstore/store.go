// Package rowstore serves an outbox whose rows hold their own delivery status: Outrider's MySQL
// table, its task table, and any existing table on PostgreSQL, MySQL or SQLite.
//
// Such a table has no position that a relay could advance without missing a late commit. Each claim
// therefore starts at the first pending row, and the relay remembers which rows are in flight. The
// state of the few rows that wait or have failed is kept in separate tables. Every claim checks
// them, so an operator's action takes effect at once.
//
// Open a Store with pgstore.OpenTable, mystore.OpenTable or sqlitestore.OpenTable. This package
// declares the public types and forwards each call to a package in rowstore/internal; see
// rowstore/README.md.
package rowstore

import (
	"context"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/rowstore/internal/delivery"
	"github.com/outrider-dev/outrider/rowstore/internal/history"
	"github.com/outrider-dev/outrider/rowstore/internal/maintenance"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/operate"
	"github.com/outrider-dev/outrider/rowstore/internal/partition"
	"github.com/outrider-dev/outrider/rowstore/internal/query"
	"github.com/outrider-dev/outrider/rowstore/internal/retention"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/rowstore/internal/tablecheck"
	"github.com/outrider-dev/outrider/rowstore/internal/watch"
	"github.com/outrider-dev/outrider/store"
)

// Store is an outbox with one destination. It is safe for concurrent use.
type Store struct {
	table     *openTable
	outbox    *state.Outbox
	security  *tablecheck.RowSecurity
	survey    *tablecheck.Survey
	records   *history.Records
	reuse     *history.Reuse
	partition *partition.Manager
	watcher   *watch.Watcher
	delivery  *delivery.Service
	upkeep    *maintenance.Service
	query     *query.Inspector
	operator  *operate.Operator
	retainer  *retention.Retainer
}

var (
	_ store.SQLStore   = (*Store)(nil)
	_ store.RowStore   = (*Store)(nil)
	_ store.Watcher    = (*Store)(nil)
	_ store.Maintainer = (*Store)(nil)
)

// Open checks the mapping against its table and returns a Store. If it fails, the caller must close
// the pools.
func Open(ctx context.Context, cfg Config) (*Store, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	db := sqldb.New(cfg.Pool, cfg.Dialect, sqldb.Options{Prefix: cfg.Prefix, Errors: cfg.Errors, Setup: cfg.InspectSetup, Stateless: cfg.Inspect, Pipeline: cfg.Pipeline})
	background := db.Sibling(cfg.Aside)
	spec := cfg.Table.spec()
	spec.Name = sqldb.WithDefaultSchema(spec.Name, cfg.TableSchema)
	m, err := mapping.Compile(ctx, db, spec)
	if err != nil {
		return nil, err
	}
	if m.NativeTasks && m.Columns[state.FailureColumn] == nil { // The caller has not checked the version of the table.
		if err := migrate.Check(ctx, cfg.Pool, migrate.Options{Dialect: cfg.Dialect, Set: migrate.Tasks}); err != nil {
			return nil, fmt.Errorf("rowstore: %w", err)
		}
	}
	m.ConfiguredName = cfg.Table.Name
	m.FollowIndexes(db)
	if !m.Builtin {
		db.Adopted, background.Adopted = m.Name, m.Name
	}
	o := state.NewOutbox(m, db, background, cfg.Presence, cfg.Logger)
	o.Relays.Pooled = cfg.Pooled
	scans, err := tablecheck.NewScans(ctx, o)
	if err != nil {
		return nil, fmt.Errorf("rowstore: %w", err)
	}
	s := &Store{table: &openTable{cfg.Table.withDefaults()}, outbox: o, security: tablecheck.NewRowSecurity(o), survey: tablecheck.NewSurvey(o, scans), records: history.NewRecords(o),
		partition: partition.New(o), operator: operate.New(o)}
	s.reuse = history.NewReuse(o, s.records)
	requeues := history.NewRequeues(o, s.records)
	s.watcher = watch.New(o, cfg.BusyPoll, cfg.IdlePoll)
	s.delivery = delivery.New(o, cfg.Moved, s.watcher, s.survey, s.records, s.reuse, requeues)
	s.upkeep = maintenance.New(o, s.survey, s.security, s.reuse, requeues)
	s.query = query.New(o, s.survey, s.partition, s.records, s.reuse, requeues)
	s.retainer = retention.New(o, s.security, s.partition)
	if err := s.security.Enforce(ctx, db); err != nil {
		return nil, err
	}
	s.warnOfIgnoredZone(ctx)
	return s, nil
}

// warnOfIgnoredZone reports a zone that has no effect. It also aligns the bounds of partitions.
func (s *Store) warnOfIgnoredZone(ctx context.Context) {
	o := s.outbox
	if !o.Times.IgnoresZone() {
		return
	}
	if partitioned, err := s.partition.Maintained(ctx); partitioned || err != nil {
		return
	}
	fix := "remove it"
	if slices.ContainsFunc(o.TimeColumns(), func(name string) bool { return o.Times.Setting(name) == "timestamp_zone" }) {
		fix += "; if the application writes local time to TIMESTAMP columns, set timestamp_zone"
	}
	o.Log.Warn("zone has no effect, because no mapped column is a timestamp without a time zone", "table", o.Name, "zone", o.Zone, "fix", fix)
}

// Capabilities implements store.Store. A relay sees that another one has disconnected only if both
// use the same server.
func (s *Store) Capabilities() store.Capabilities {
	o, relays := s.outbox, s.outbox.Relays
	return store.Capabilities{LiveTakeOver: relays.Lock != "" && !relays.Pooled || relays.Presence != nil, Mapped: !o.Builtin || o.NativeTasks}
}

// CheckJoin returns the error with which Join would refuse the table or a destination. It writes nothing.
func (s *Store) CheckJoin(ctx context.Context, destinations []string) error {
	return s.delivery.CheckJoin(ctx, destinations)
}

// Join implements store.Store.
func (s *Store) Join(ctx context.Context, p store.JoinParams) (store.Session, error) {
	return s.delivery.Join(ctx, p)
}

// Watch implements store.Watcher. It polls the first pending rows, at an interval between
// BusyPoll and IdlePoll that follows the arrival rate.
func (s *Store) Watch(ctx context.Context, notify func()) error {
	return s.watcher.Watch(dbserver.Trust(ctx, dbserver.TrustWhileWatching), notify)
}

// Maintain implements store.Maintainer. It removes the delivery state of rows that others have
// deleted or finished, so that no key waits for them, and releases the expired claims of other publishers.
func (s *Store) Maintain(ctx context.Context) error {
	if err := s.upkeep.Maintain(ctx); err != nil {
		return err
	}
	return s.TrimDeliveryRecords(ctx)
}

// Close implements store.Store.
func (s *Store) Close() error {
	s.survey.Scans.Close()
	return s.outbox.Close()
}
